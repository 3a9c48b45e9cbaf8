package sqlfile

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
)

// query executes a prepared driver statement. It passes no cancellable context, because the driver would start a
// goroutine for each query to watch it.
func query(stmt driver.Stmt, args []driver.NamedValue) (driver.Rows, error) {
	return stmt.(driver.StmtQueryContext).QueryContext(context.Background(), args)
}

// Run executes a statement that returns no rows. It uses Query because the driver binds all arguments of Query in one
// call, whereas Exec binds them one by one. Both methods execute the statement immediately.
func Run(stmt driver.Stmt, args []driver.NamedValue) error {
	rows, err := query(stmt, args)
	if err != nil {
		return err
	}
	return rows.Close()
}

// QueryInts reads the one row of integers that a statement without arguments returns.
func QueryInts(stmt driver.Stmt, to []int64) error {
	rows, err := query(stmt, nil)
	if err != nil {
		return err
	}
	row := make([]driver.Value, len(to))
	if err := rows.Next(row); err != nil {
		if err == io.EOF {
			err = fmt.Errorf("%w: a row is missing", ErrCorrupt)
		}
		return errors.Join(err, rows.Close())
	}
	for i, v := range row {
		n, ok := v.(int64)
		if !ok {
			return errors.Join(fmt.Errorf("%w: column %d is a %T", ErrCorrupt, i, v), rows.Close())
		}
		to[i] = n
	}
	return rows.Close()
}
