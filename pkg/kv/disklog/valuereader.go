package disklog

import (
	"context"
	"errors"
	"sync"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/inplace"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// valueReader reads values by their record's position, on a connection of its own. It verifies each block in SQLite's
// memory, and copies only the value. BenchmarkMicroValue measures the reads.
type valueReader struct {
	conn             *inplace.Conn
	begin, from, end *inplace.Stmt

	fd    int // the connection's file descriptor, if hasFD
	hasFD bool
}

func newValueReader(path string) (r *valueReader, err error) {
	r = new(valueReader)
	// Every commit empties the connection's page cache, so the cache only has to hold about one root-to-leaf path of
	// the B-tree.
	r.conn, err = inplace.Open(sqlfile.DSN(path, false), "PRAGMA busy_timeout = "+sqlfile.BusyMillis, "PRAGMA query_only = true", "PRAGMA cache_size = 16")
	if err != nil {
		return nil, err
	}
	for stmt, text := range map[**inplace.Stmt]string{&r.begin: "BEGIN", &r.from: block.Live.Values.SelectFrom, &r.end: "ROLLBACK"} {
		if *stmt, err = r.conn.Prepare(text); err != nil {
			return nil, errors.Join(err, r.close())
		}
	}
	r.fd, r.hasFD = r.conn.Descriptor(path)
	return r, nil
}

func (r *valueReader) close() error { return r.conn.Close() }

// scattered reports whether many other records lie between the sorted positions. The kernel takes
// the two or three pages of a value for the start of a sequential read, and would read those records too.
func scattered(positions []kvbase.Pos) bool {
	const spread = 4
	n := len(positions)
	return n > 1 && int(positions[n-1].Revision()-positions[0].Revision()) > spread*n
}

// read calls fn with the value at each of the given positions, and skips values that are not stored. If the positions
// are sorted, values in the same block need only one read of that block.
func (r *valueReader) read(positions []kvbase.Pos, fn func(kvbase.Pos, []byte)) (err error) {
	if len(positions) > 1 { // use one transaction, because after any write, each new transaction empties SQLite's page cache
		if err := r.begin.Run(); err != nil {
			return sqlfile.Wrap("read values", err)
		}
		defer func() {
			if failed := r.end.Run(); err == nil && failed != nil {
				err = sqlfile.Wrap("read values", failed)
			}
		}()
	}
	if r.hasFD && scattered(positions) {
		fsutil.SetReadAhead(r.fd, false)
		defer fsutil.SetReadAhead(r.fd, true)
	}
	c := block.NewCursorOver(block.Live.Values, r.blocksFrom)
	defer c.Close()
	for _, pos := range positions {
		value, found, err := c.Value(nil, pos)
		if err != nil {
			return err
		}
		if found {
			fn(pos, value)
		}
	}
	return nil
}

// blocksFrom runs the block query for a cursor. It is the argument of block.NewCursorOver.
func (r *valueReader) blocksFrom(id int64) (block.Rows, error) {
	return borrowedBlocks{r.from}, r.from.Bind(1, id)
}

// borrowedBlocks are block.Rows whose data is SQLite's memory, and is valid only until the cursor moves.
type borrowedBlocks struct{ stmt *inplace.Stmt }

func (r borrowedBlocks) Next(b *block.Block, checksum *int64) (bool, error) {
	row, found, err := r.stmt.Step()
	*b = block.Block{ID: row.Ints[0], Last: kvbase.Pos(row.Ints[1]), Epoch: record.Epoch(row.Ints[2]), Kinds: block.Kinds(row.Ints[3]), Data: row.Blob}
	*checksum = row.Ints[4]
	return found, err
}

func (r borrowedBlocks) Close() error {
	r.stmt.Reset()
	return nil
}

// valueReaders is a bounded pool of readers, which are created on demand. The most recently used reader is reused
// first, so the pool only grows to the peak number of concurrent reads.
type valueReaders struct {
	path  string
	turns chan struct{} // holds a token for each available reader; closed when the pool is closed
	lists chan struct{} // a token for each reader that a list uses or waits for

	mu   sync.Mutex
	idle []*valueReader
}

func newValueReaders(path string, n int) *valueReaders {
	v := &valueReaders{path: path, turns: make(chan struct{}, n), lists: make(chan struct{}, n-n/4)}
	for range n {
		v.turns <- struct{}{}
	}
	return v
}

// read waits for a free reader, and reads the values with it.
func (v *valueReaders) read(ctx context.Context, positions []kvbase.Pos, fn func(kvbase.Pos, []byte)) error {
	return v.use(ctx, func(r *valueReader) error { return r.read(positions, fn) })
}

// readForList is like read, but leaves a quarter of the readers to requests for a single value.
func (v *valueReaders) readForList(ctx context.Context, positions []kvbase.Pos, fn func(kvbase.Pos, []byte)) error {
	select {
	case v.lists <- struct{}{}:
		defer func() { <-v.lists }()
		return v.read(ctx, positions, fn)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// use runs fn with a reader. A reader that failed isn't used again.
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
	r, err := v.take()
	if err != nil {
		return sqlfile.Wrap("prepare to read values", err)
	}
	if err := fn(r); err != nil {
		return errors.Join(err, r.close())
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.idle = append(v.idle, r)
	return nil
}

func (v *valueReaders) take() (*valueReader, error) {
	v.mu.Lock()
	last := len(v.idle) - 1
	if last < 0 {
		v.mu.Unlock()
		return newValueReader(v.path)
	}
	defer v.mu.Unlock()
	r := v.idle[last]
	v.idle = v.idle[:last]
	return r, nil
}

// close waits for running reads. Later reads return ErrClosed.
func (v *valueReaders) close() error {
	for range cap(v.turns) {
		<-v.turns
	}
	close(v.turns)
	var errs []error
	for _, r := range v.idle {
		errs = append(errs, r.close())
	}
	return errors.Join(errs...)
}
