package sqlfile

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// Package mvcc exports these errors under the same names, and documents them.
var (
	ErrCorrupt     = kvbase.ErrCorrupt
	ErrNewerSchema = errors.New("mvcc: database file was written by a newer version")
	ErrDisk        = errors.New("mvcc: disk failure")
)

// Wrap adds the operation to a driver error, and classifies it as ErrDisk or ErrCorrupt. The statements are
// constants, so invalid SQL, a column of the wrong type or a missing row all mean that the file is corrupt.
func Wrap(op string, err error) error {
	var se sqlite3.Error
	if !errors.As(err, &se) {
		if misread(err) {
			return fmt.Errorf("%w: %s: %w", ErrCorrupt, op, err)
		}
		return fmt.Errorf("mvcc: %s: %w", op, err)
	}
	switch se.Code {
	case sqlite3.ErrFull, sqlite3.ErrIoErr, sqlite3.ErrReadonly, sqlite3.ErrCantOpen, sqlite3.ErrPerm, sqlite3.ErrNomem:
		return fmt.Errorf("%w: %s: %w", ErrDisk, op, err)
	case sqlite3.ErrCorrupt, sqlite3.ErrNotADB, sqlite3.ErrError, sqlite3.ErrSchema, sqlite3.ErrMismatch:
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, op, err)
	}
	return fmt.Errorf("mvcc: %s: %w", op, err)
}

// IsMalformed reports whether SQLite itself has found the file damaged.
func IsMalformed(err error) bool {
	var se sqlite3.Error
	return errors.As(err, &se) && (se.Code == sqlite3.ErrCorrupt || se.Code == sqlite3.ErrNotADB)
}

// misread reports whether a row was missing or failed to scan. database/sql has no error type for the latter.
func misread(err error) bool {
	return errors.Is(err, sql.ErrNoRows) || strings.HasPrefix(err.Error(), "sql: Scan error")
}

// IsFromSQLite reports whether err comes from the database. Netsy's own errors need no wrapping by Wrap.
func IsFromSQLite(err error) bool {
	return errors.As(err, new(sqlite3.Error)) || misread(err)
}
