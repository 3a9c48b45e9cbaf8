// Package inplace reads and writes rows of an SQLite database without copying their blobs.
//
// The driver copies each blob to Go's heap. For a caller that wants only a part of the blob, collecting that garbage
// costs more than the read (BenchmarkMicroValue in package mvcc). To write a row, the driver copies the blob, too, and
// calls into C once for each column (BenchmarkLoadSnapshot). This package calls the SQLite library that the driver has
// linked into the program, so its connections share their locks with the driver's.
package inplace

/*
#include <stdlib.h>

// The driver's header is not on the include path. These declarations are part of SQLite's stable interface:
// https://www.sqlite.org/c3ref/funclist.html.
typedef struct sqlite3 sqlite3;
typedef struct sqlite3_stmt sqlite3_stmt;
int sqlite3_open_v2(const char *, sqlite3 **, int, const char *);
int sqlite3_close(sqlite3 *);
int sqlite3_extended_errcode(sqlite3 *);
int sqlite3_system_errno(sqlite3 *);
const char *sqlite3_errmsg(sqlite3 *);
int sqlite3_prepare_v2(sqlite3 *, const char *, int, sqlite3_stmt **, const char **);
int sqlite3_bind_int64(sqlite3_stmt *, int, long long);
int sqlite3_bind_blob(sqlite3_stmt *, int, const void *, int, void (*)(void *));
int sqlite3_clear_bindings(sqlite3_stmt *);
int sqlite3_exec(sqlite3 *, const char *, int (*)(void *, int, char **, char **), void *, char **);
int sqlite3_step(sqlite3_stmt *);
int sqlite3_reset(sqlite3_stmt *);
int sqlite3_finalize(sqlite3_stmt *);
long long sqlite3_column_int64(sqlite3_stmt *, int);
const void *sqlite3_column_blob(sqlite3_stmt *, int);
int sqlite3_column_bytes(sqlite3_stmt *, int);
int sqlite3_file_control(sqlite3 *, const char *, int, void *);

enum { FILE_POINTER = 7 };
enum { OK = 0, ROW = 100, DONE = 101, OPEN_READWRITE = 0x2, OPEN_URI = 0x40, OPEN_NOMUTEX = 0x8000, INTS = 5 };

typedef struct {
	int status, size;
	const void *blob;
	long long ints[INTS];
} row;

// step returns the whole row, because each call from Go has a cost.
static row step(sqlite3_stmt *s) {
	row r = {.status = sqlite3_step(s)};
	if (r.status == ROW) {
		for (int i = 0; i < INTS; i++) r.ints[i] = sqlite3_column_int64(s, i);
		r.blob = sqlite3_column_blob(s, INTS);
		r.size = r.blob ? sqlite3_column_bytes(s, INTS) : 0;
	}
	return r;
}

// put runs s with r as its parameters. The blob is Go's memory, so SQLite must forget it before put returns.
static int put(sqlite3_stmt *s, row r) {
	int status = sqlite3_bind_blob(s, INTS + 1, r.size ? r.blob : "", r.size, NULL);
	for (int i = 0; i < INTS && status == OK; i++) status = sqlite3_bind_int64(s, i + 1, r.ints[i]);
	if (status == OK) {
		status = sqlite3_step(s);
		sqlite3_reset(s);
	}
	sqlite3_clear_bindings(s);
	return status;
}

// descriptor reads the file descriptor from the head of unixFile in SQLite's os_unix.c.
static int descriptor(sqlite3 *db) {
	struct { void *methods, *vfs, *inode; int fd; } *file = NULL;
	return sqlite3_file_control(db, "main", FILE_POINTER, &file) == OK && file ? file->fd : -1;
}
*/
import "C"

import (
	"errors"
	"fmt"
	"syscall"
	"unsafe"

	"github.com/mattn/go-sqlite3"
)

// Conn is a connection. One goroutine at a time may use it and its statements. Its errors wrap a sqlite3.Error.
type Conn struct {
	db    *C.sqlite3
	stmts []*Stmt
}

// Open opens the existing database that a file: URI names, and runs the given statements.
func Open(uri string, pragmas ...string) (*Conn, error) {
	name := C.CString(uri)
	defer C.free(unsafe.Pointer(name))
	var db *C.sqlite3
	status := C.sqlite3_open_v2(name, &db, C.OPEN_READWRITE|C.OPEN_URI|C.OPEN_NOMUTEX, nil)
	c := &Conn{db: db}
	if err := c.check(status); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	for _, pragma := range pragmas {
		if err := c.Exec(pragma); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// Descriptor returns the connection's file descriptor for the database at path, for advice to the
// kernel. SQLite has no stable interface for it, so ok is false unless it really refers to that file.
func (c *Conn) Descriptor(path string) (fd int, ok bool) {
	var got, want syscall.Stat_t
	fd = int(C.descriptor(c.db))
	if syscall.Fstat(fd, &got) != nil || syscall.Stat(path, &want) != nil {
		return 0, false
	}
	return fd, got.Dev == want.Dev && got.Ino == want.Ino
}

// Exec runs statements that have no parameters, and ignores their rows.
func (c *Conn) Exec(statements string) error {
	text := C.CString(statements)
	defer C.free(unsafe.Pointer(text))
	return c.check(C.sqlite3_exec(c.db, text, nil, nil, nil))
}

// Close closes the connection and its statements.
func (c *Conn) Close() error {
	for _, s := range c.stmts {
		C.sqlite3_finalize(s.stmt) // the result is ignored, because it only repeats the error of the last step
		s.stmt = nil
	}
	err := c.check(C.sqlite3_close(c.db))
	*c = Conn{}
	return err
}

func (c *Conn) check(status C.int) error {
	if status == C.OK || status == C.ROW || status == C.DONE {
		return nil
	}
	code := sqlite3.Error{Code: sqlite3.ErrNo(status), ExtendedCode: sqlite3.ErrNoExtended(C.sqlite3_extended_errcode(c.db))}
	if code.Code == sqlite3.ErrIoErr || code.Code == sqlite3.ErrCantOpen { // after other errors, errno is stale
		code.SystemErrno = syscall.Errno(C.sqlite3_system_errno(c.db))
	}
	if detail := C.GoString(C.sqlite3_errmsg(c.db)); detail != code.Code.Error() {
		return fmt.Errorf("%w: %s", code, detail)
	}
	return code
}

// Stmt is a prepared statement. It lasts until its connection is closed.
type Stmt struct {
	conn *Conn
	stmt *C.sqlite3_stmt
}

// Prepare prepares one statement.
func (c *Conn) Prepare(query string) (*Stmt, error) {
	text := C.CString(query)
	defer C.free(unsafe.Pointer(text))
	var stmt *C.sqlite3_stmt
	if err := c.check(C.sqlite3_prepare_v2(c.db, text, -1, &stmt, nil)); err != nil {
		return nil, err
	}
	s := &Stmt{c, stmt}
	c.stmts = append(c.stmts, s)
	return s, nil
}

// Bind sets parameter n, counted from 1, of a statement that is new or has been reset. The value outlasts Reset.
func (s *Stmt) Bind(n int, value int64) error {
	return s.conn.check(C.sqlite3_bind_int64(s.stmt, C.int(n), C.longlong(value)))
}

// Row is a row of five integers and a blob. SQLite converts columns of other types.
type Row struct {
	Ints [5]int64
	// A Blob returned by Step points into SQLite's memory. It must not be modified, or used after the next Step or
	// Reset.
	Blob []byte
}

// Step returns the statement's next row. found is false after the last row.
func (s *Stmt) Step() (row Row, found bool, err error) {
	r := C.step(s.stmt)
	for i, n := range r.ints {
		row.Ints[i] = int64(n)
	}
	row.Blob = unsafe.Slice((*byte)(r.blob), r.size)
	return row, r.status == C.ROW, s.conn.check(r.status)
}

// Reset ends the statement's run, so that the next Step returns the first row.
func (s *Stmt) Reset() {
	C.sqlite3_reset(s.stmt) // the result is ignored, because it only repeats the error of the last step
}

// Run executes the statement and discards its rows.
func (s *Stmt) Run() error {
	defer s.Reset()
	return s.conn.check(C.sqlite3_step(s.stmt))
}

// Put runs a statement whose six parameters are the columns of row. It doesn't keep the blob.
func (s *Stmt) Put(row Row) error {
	r := C.row{blob: unsafe.Pointer(unsafe.SliceData(row.Blob)), size: C.int(len(row.Blob))}
	for i, n := range row.Ints {
		r.ints[i] = C.longlong(n)
	}
	return s.conn.check(C.put(s.stmt, r))
}
