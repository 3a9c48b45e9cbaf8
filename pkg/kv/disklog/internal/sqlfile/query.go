package sqlfile

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"strings"
)

// Querier is a database, a connection or a transaction.
type Querier interface {
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

// Execer is a connection or a transaction.
type Execer interface {
	Querier
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}

// Transaction runs fn in a transaction of a file that isn't open as a Store yet.
func Transaction(c *sql.Conn, op string, fn func(*sql.Tx) error) error {
	tx, err := c.BeginTx(context.Background(), nil)
	if err == nil {
		defer tx.Rollback() // no effect after Commit
		if err = fn(tx); err == nil {
			err = tx.Commit()
		}
	}
	if err != nil && IsFromSQLite(err) {
		return Wrap(op, err)
	}
	return err
}

// HasTable reports whether the file has a table of this name.
func HasTable(ctx context.Context, q Querier, name string) (there bool, err error) {
	err = q.QueryRowContext(ctx, "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = ?", name).Scan(&there)
	if err != nil {
		return false, Wrap("read the schema", err)
	}
	return there, nil
}

// UnusedNumber returns a number that no name in the schema has as its suffix.
func UnusedNumber(c Execer) (int, error) {
	rows, err := c.QueryContext(context.Background(), "SELECT name FROM sqlite_schema")
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	unused := 1
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return 0, err
		}
		if n, err := strconv.Atoi(name[strings.LastIndexByte(name, '_')+1:]); err == nil && n >= unused {
			unused = n + 1
		}
	}
	return unused, rows.Err()
}

// Uncopied is a scan target that keeps database/sql from copying a blob. Skipping the copy is safe because the driver
// allocates a new slice for each blob.
type Uncopied []byte

func (u *Uncopied) Scan(src any) error {
	b, ok := src.([]byte)
	if !ok {
		return errors.New("not a blob")
	}
	*u = b
	return nil
}
