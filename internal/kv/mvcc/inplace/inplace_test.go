package inplace_test

import (
	"database/sql"
	"errors"
	"path/filepath"
	"testing"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/internal/kv/mvcc/inplace"
)

func TestRowsAndErrors(t *testing.T) {
	uri := "file:" + filepath.Join(t.TempDir(), "db")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	failsWith := func(err error, want sqlite3.ErrNo) {
		t.Helper()
		var got sqlite3.Error
		if !errors.As(err, &got) || got.Code != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	_, err := inplace.Open(uri)
	failsWith(err, sqlite3.ErrCantOpen)

	db, err := sql.Open("sqlite3", uri)
	must(err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE t (data); INSERT INTO t VALUES (X'610062'), (X''), (NULL), (12)")
	must(err)
	c, err := inplace.Open(uri, "PRAGMA query_only = true")
	must(err)
	s, err := c.Prepare("SELECT rowid, ?, -3, NULL, 'text', data FROM t")
	must(err)
	must(s.Bind(1, 1<<62))
	for i, want := range []string{"a\x00b", "", "", "12"} {
		row, found, err := s.Step()
		if err != nil || !found || row.Ints != [5]int64{int64(i + 1), 1 << 62, -3} || string(row.Blob) != want {
			t.Errorf("row %d: %v, %v, %v", i+1, row, found, err)
		}
	}
	if _, found, err := s.Step(); found || err != nil {
		t.Errorf("after the last row: %v, %v", found, err)
	}
	_, err = c.Prepare("SELECT * FROM missing")
	failsWith(err, sqlite3.ErrError)
	write, err := c.Prepare("DELETE FROM t")
	must(err)
	failsWith(write.Run(), sqlite3.ErrReadonly)
	must(c.Close())
	failsWith(s.Run(), sqlite3.ErrMisuse)
}
