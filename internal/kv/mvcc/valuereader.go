package mvcc

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/mattn/go-sqlite3"
)

// valueReader reads values by their record's position, on a connection of its own. Its statements are the driver's:
// through database/sql a value takes 15 to 20 % more processor time. BenchmarkMicroValue measures the reads.
type valueReader struct {
	conn             *sql.Conn
	begin, from, end driver.Stmt
	args             [2]driver.NamedValue
	blocks           driverBlocks
}

func newValueReader(ctx context.Context, db *sql.DB) (r *valueReader, err error) {
	r = &valueReader{args: [...]driver.NamedValue{{Ordinal: 1}, {Ordinal: 2, Value: int64(math.MaxInt64)}}}
	if r.conn, err = db.Conn(ctx); err != nil {
		return nil, err
	}
	err = r.conn.Raw(func(c any) (err error) {
		for stmt, text := range map[*driver.Stmt]string{&r.begin: "BEGIN", &r.from: liveTables.values.selectFrom, &r.end: "ROLLBACK"} {
			if *stmt, err = c.(*sqlite3.SQLiteConn).Prepare(text); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, r.close())
	}
	return r, nil
}

func (r *valueReader) close() error {
	var errs []error
	for _, stmt := range []driver.Stmt{r.begin, r.from, r.end} {
		if stmt != nil {
			errs = append(errs, stmt.Close())
		}
	}
	return errors.Join(append(errs, r.conn.Close())...)
}

// read calls fn with the value of each of positions that is stored. Ascending positions share the reading of blocks.
func (r *valueReader) read(positions []rowPos, fn func(rowPos, []byte)) (err error) {
	if len(positions) > 1 { // SQLite empties its cache at the start of a transaction if anything was written since the last
		if err := run(r.begin, nil); err != nil {
			return sqlError("read values", err)
		}
		defer func() {
			if failed := run(r.end, nil); err == nil && failed != nil {
				err = sqlError("read values", failed)
			}
		}()
	}
	c := blockCursor{ctx: context.Background(), table: liveTables.values, from: r.blocksFrom}
	defer c.close()
	for _, pos := range positions {
		value, found, err := c.value(pos)
		if err != nil {
			return err
		}
		if found {
			fn(pos, value)
		}
	}
	return nil
}

// blocksFrom is blockCursor.from.
func (r *valueReader) blocksFrom(id int64) (_ blockRows, err error) {
	r.args[0].Value = id
	if r.blocks.Rows, err = query(r.from, r.args[:]); err != nil {
		return nil, err
	}
	return &r.blocks, nil
}

// driverBlocks are the driver's rows as blockRows.
type driverBlocks struct {
	driver.Rows
	row [6]driver.Value
}

func (d *driverBlocks) next(b *block, checksum *int64) (bool, error) {
	if err := d.Next(d.row[:]); errors.Is(err, io.EOF) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	var ok bool
	for i, to := range [...]*int64{&b.id, (*int64)(&b.last), (*int64)(&b.epoch), (*int64)(&b.kinds), checksum} {
		if *to, ok = d.row[i].(int64); !ok {
			break
		}
	}
	if ok {
		b.data, ok = d.row[5].([]byte)
	}
	if !ok {
		return false, fmt.Errorf("%w: a row has columns of the wrong types", ErrCorrupt)
	}
	return true, nil
}

// valueReaders are a bounded number of readers of one file, made when they are needed first. The reader that was used
// last is used next, so there are only as many as have had to wait for the disk at the same time.
type valueReaders struct {
	db    *sql.DB
	turns chan struct{} // a token for each reader that may be used; closed at the end
	lists chan struct{} // a token for each reader that a list uses or waits for

	mu   sync.Mutex
	idle []*valueReader
}

func newValueReaders(path string, n int) (*valueReaders, error) {
	db, err := sql.Open("sqlite3", dsn(path, false))
	if err != nil {
		return nil, sqlError("open for reading values", err)
	}
	v := &valueReaders{db: db, turns: make(chan struct{}, n), lists: make(chan struct{}, n-n/4)}
	for range n {
		v.turns <- struct{}{}
	}
	return v, nil
}

// read is valueReader.read, with one that is free. Reads of several values leave a quarter of the readers to gets.
func (v *valueReaders) read(ctx context.Context, positions []rowPos, fn func(rowPos, []byte)) error {
	if len(positions) > 1 {
		select {
		case v.lists <- struct{}{}:
			defer func() { <-v.lists }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return v.use(ctx, func(r *valueReader) error { return r.read(positions, fn) })
}

// use runs fn with a reader. One that failed isn't used again.
func (v *valueReaders) use(ctx context.Context, fn func(*valueReader) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case _, open := <-v.turns:
		if !open {
			return ErrClosed
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { v.turns <- struct{}{} }()
	r, err := v.take(ctx)
	if err != nil {
		return sqlError("prepare to read values", err)
	}
	if err := fn(r); err != nil {
		return errors.Join(err, r.close())
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.idle = append(v.idle, r)
	return nil
}

func (v *valueReaders) take(ctx context.Context) (*valueReader, error) {
	v.mu.Lock()
	last := len(v.idle) - 1
	if last < 0 {
		v.mu.Unlock()
		return newValueReader(ctx, v.db)
	}
	defer v.mu.Unlock()
	r := v.idle[last]
	v.idle = v.idle[:last]
	return r, nil
}

// close waits for the reads under way; later ones are ErrClosed.
func (v *valueReaders) close() error {
	for range cap(v.turns) {
		<-v.turns
	}
	close(v.turns)
	var errs []error
	for _, r := range v.idle {
		errs = append(errs, r.close())
	}
	return errors.Join(append(errs, v.db.Close())...)
}
