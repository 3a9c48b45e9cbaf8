package inplace_test

import (
	"database/sql"
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/inplace"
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
	if got, _ := errors.AsType[sqlite3.Error](err); got.SystemErrno != syscall.ENOENT {
		t.Errorf("%v lacks the system's error", err)
	}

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

	must(c.Exec("PRAGMA query_only = false; CREATE TABLE u (a PRIMARY KEY, b, c, d, e, data NOT NULL)"))
	insert, err := c.Prepare("INSERT INTO u VALUES (?, ?, ?, ?, ?, ?)")
	must(err)
	must(insert.Put(inplace.Row{Ints: [5]int64{1, 2, -3, 4, 1 << 32}, Blob: []byte("a\x00b")}))
	failsWith(insert.Put(inplace.Row{Ints: [5]int64{1}}), sqlite3.ErrConstraint)
	must(insert.Put(inplace.Row{Ints: [5]int64{2}}))
	var stored string
	must(db.QueryRow("SELECT group_concat(concat_ws(' ', a, b, c, d, e, quote(data))) FROM u").Scan(&stored))
	if want := "1 2 -3 4 4294967296 X'610062',2 0 0 0 0 X''"; stored != want {
		t.Errorf("the driver reads %s, want %s", stored, want)
	}
	must(c.Close())
	failsWith(s.Run(), sqlite3.ErrMisuse)
}
