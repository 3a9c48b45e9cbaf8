package mvcc

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/kv/limit"
)

// found are the keys that an answer is made of. absent are those whose value is in SQLite
// only: they are the answer's own, and lack it until fill reads it.
type found struct {
	kvs    []*mvccpb.KeyValue
	absent map[*mvccpb.KeyValue]*cached
	bare   bool // values that memory lacks aren't wanted
	keep   bool // those that are read come into the cache

	bytes int64 // that kvs take in an answer
	most  int64 // f is full once it has more bytes than this; 0: never
}

// full reports whether f has enough keys: limit of them, unless that is 0, or more bytes than f.most.
func (f *found) full(limit int) bool {
	return limit != 0 && len(f.kvs) >= limit || f.most != 0 && f.bytes > f.most
}

// push adds a key whose value has, or will have, the given size.
func (f *found) push(kv *mvccpb.KeyValue, valueSize int64) {
	if f.bare {
		valueSize = 0
	}
	f.kvs = append(f.kvs, kv)
	f.bytes += limit.KeyValueSize(int64(len(kv.Key)), valueSize)
}

func (f *found) add(it *item) {
	if kv := it.inMemory(); kv != nil {
		f.push(kv, it.valueSize())
		return
	}
	c := &cached{kv: it.bare(), item: it}
	f.push(&c.kv, it.valueSize())
	if f.bare {
		return
	}
	if f.absent == nil {
		f.absent = map[*mvccpb.KeyValue]*cached{}
	}
	f.absent[&c.kv] = c
}

// lacking are the absent ones among kvs.
func (f found) lacking(kvs []*mvccpb.KeyValue) []*cached {
	if len(f.absent) == 0 {
		return nil
	}
	var lacking []*cached
	for _, kv := range kvs {
		if c := f.absent[kv]; c != nil {
			lacking = append(lacking, c)
		}
	}
	return lacking
}

// fill reads the values that some of f's keys lack. What a list reads isn't kept in memory: it
// is rarely read again soon, and would drive out what is.
func (s *Store) fill(ctx context.Context, f found, kvs []*mvccpb.KeyValue) error {
	return s.fillFrom(ctx, s.values, f, kvs)
}

func (s *Store) fillFrom(ctx context.Context, from *valueReaders, f found, kvs []*mvccpb.KeyValue) error {
	lacking := f.lacking(kvs)
	if len(lacking) == 0 {
		return nil
	}
	if err := s.readValues(ctx, from, lacking); err != nil {
		return err
	}
	if f.keep {
		s.keep(lacking)
	}
	return nil
}

// get returns the key with its value, which then is in memory, or nil for no item.
func (s *Store) get(ctx context.Context, from *valueReaders, it *item) (*mvccpb.KeyValue, error) {
	if it == nil {
		return nil, nil
	}
	if kv := it.inMemory(); kv != nil {
		return kv, nil
	}
	f := found{keep: true}
	f.add(it)
	return f.kvs[0], s.fillFrom(ctx, from, f, f.kvs)
}

// keep offers values to the cache.
func (s *Store) keep(values []*cached) {
	for _, c := range values {
		if c.item.value.CompareAndSwap(nil, c) {
			s.cache.add(c)
		}
	}
}

// Warm brings the present values of keys into memory, all at once: of each key that is about to be written the
// value is needed, and writes are evaluated one by one. It does nothing while all values are in memory.
// An error here will show in the write.
func (s *Store) Warm(ctx context.Context, keys iter.Seq[[]byte]) {
	if !s.cache.lossy.Load() {
		return
	}
	var (
		items []*item
		t     = s.Snapshot().tree
	)
	for key := range keys {
		if it := find(t, key); it != nil && it.value.Load() == nil {
			items = append(items, it)
		}
	}
	slices.SortFunc(items, func(a, b *item) int { return cmp.Compare(a.pos, b.pos) })
	f := found{keep: true}
	for _, it := range slices.Compact(items) {
		f.add(it)
	}
	_ = s.fill(ctx, f, f.kvs)
}

// worthAReader is how many values a further reader must have to read: more than kube-apiserver's usual page.
const worthAReader = 1024

// readValues reads the values of different records in the order of the table. Very many are shared among all
// readers but one, which is left to others: a disk answers several reads in the time of one.
func (s *Store) readValues(ctx context.Context, from *valueReaders, values []*cached) error {
	slices.SortFunc(values, func(a, b *cached) int { return cmp.Compare(a.item.pos, b.item.pos) })
	n := min(len(values)/worthAReader, cap(from.free)-1)
	if n < 2 {
		return s.readInTurn(ctx, from, values)
	}
	var g errgroup.Group
	for share := range slices.Chunk(values, (len(values)+n-1)/n) {
		g.Go(func() error { return s.readInTurn(ctx, from, share) })
	}
	return g.Wait()
}

// readInTurn reads some values at a time, so that nobody waits long for a reader.
func (s *Store) readInTurn(ctx context.Context, from *valueReaders, values []*cached) error {
	for some := range slices.Chunk(values, valuesAtOnce) {
		if err := s.readSome(ctx, from, some); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) readSome(ctx context.Context, from *valueReaders, values []*cached) error {
	var read [valuesAtOnce]bool
	positions := make([]rowPos, len(values))
	for i, c := range values {
		positions[i] = c.item.pos
	}
	err := from.read(ctx, positions, func(pos rowPos, value []byte) {
		if i, wanted := slices.BinarySearch(positions, pos); wanted {
			values[i].kv.Value, read[i] = value, true
		}
	})
	s.metrics.valueReads.Add(float64(len(values)))
	if err != nil {
		s.blame(err, positions)
		return err
	}
	if first := slices.Index(read[:len(values)], false); first >= 0 {
		return &missingError{positions[first]} // whoever asked knows what that means
	}
	return nil
}

// missingError: there is no record where the state says that one is. It has been compacted, or
// else the file is corrupt (which it counts as).
type missingError struct{ pos rowPos }

func (e *missingError) Error() string {
	return fmt.Sprintf("%v: there is no record at revision %d", ErrCorrupt, e.pos.revision())
}

func (e *missingError) Unwrap() error { return ErrCorrupt }

// valueCache bounds the memory that the values of live keys take. It is SIEVE (Zhang et al.,
// NSDI 2024): a queue in the order in which values came, and a hand that goes from the oldest to
// the newest, lets go what hasn't been read since it passed by last, and begins anew at the
// end. A read marks a value and takes no lock.
//
// Only values that are stored in SQLite may be in it. The item in the tree is its index.
type valueCache struct {
	bound   int64 // bytes; 0: none
	metrics *Metrics
	lossy   atomic.Bool // some present value has been let go

	mu             sync.Mutex
	bytes          int64
	newest, oldest *cached
	hand           *cached // where to go on; nil: at the oldest
}

// whereabouts says whether the cache has a value.
type whereabouts uint8

const (
	notYet whereabouts = iota
	queued
	dropped // it won't be taken in any more
)

// cachedOverhead is what a value in memory takes beside its bytes.
const cachedOverhead = int64(unsafe.Sizeof(cached{}))

func (c *cached) size() int64 { return int64(len(c.kv.Value)) + cachedOverhead }

// add takes a value in, and lets others go for it if need be.
func (v *valueCache) add(c *cached) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.push(c)
	v.observe()
}

// turn takes in what was written, in order, and forgets what that took the place of.
func (v *valueCache) turn(entries []turn) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, t := range entries {
		if t.old != nil {
			v.forget(t.old)
		}
		for _, it := range t.gone {
			v.forget(it)
		}
		if t.new != nil {
			v.push(t.new.value.Load())
		}
	}
	v.observe()
}

// clear forgets all, for a tree that shares no item with those before it.
func (v *valueCache) clear() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for v.oldest != nil {
		v.unlink(v.oldest)
	}
	v.observe()
}

func (v *valueCache) push(c *cached) {
	if c == nil || c.where != notYet {
		return
	}
	if v.bound > 0 && c.size() > v.bound {
		v.letGo(c)
		return
	}
	v.makeRoom(c.size())
	c.where = queued
	c.older = v.newest
	if c.older != nil {
		c.older.newer = c
	} else {
		v.oldest = c
	}
	v.newest = c
	v.bytes += c.size()
}

// forget: the value is of no use for the present state any more. States before it are there for a while
// yet, as pages of a list need them: what they still want is read from SQLite.
func (v *valueCache) forget(it *item) {
	c := it.value.Load()
	switch {
	case c == nil:
		return
	case c.where == queued:
		v.unlink(c)
	default:
		c.where = dropped // a read has just brought it, and will offer it
	}
	if v.bound > 0 {
		it.value.CompareAndSwap(c, nil)
	}
}

func (v *valueCache) makeRoom(size int64) {
	for v.bound > 0 && v.bytes+size > v.bound {
		c := v.hand
		if c == nil {
			c = v.oldest
		}
		for c.used.Swap(false) {
			if c = c.newer; c == nil {
				c = v.oldest
			}
		}
		v.hand = c.newer
		v.unlink(c)
		v.letGo(c)
	}
}

// letGo: from here on the value is in SQLite only.
func (v *valueCache) letGo(c *cached) {
	c.where = dropped
	c.item.value.CompareAndSwap(c, nil)
	v.lossy.Store(true)
	v.metrics.valueEvictions.Inc()
}

func (v *valueCache) unlink(c *cached) {
	if v.hand == c {
		v.hand = c.newer
	}
	if c.newer != nil {
		c.newer.older = c.older
	} else {
		v.newest = c.older
	}
	if c.older != nil {
		c.older.newer = c.newer
	} else {
		v.oldest = c.newer
	}
	c.newer, c.older, c.where = nil, nil, dropped
	v.bytes -= c.size()
}

func (v *valueCache) observe() { v.metrics.valueBytes.Set(float64(v.bytes)) }

// valuesAtOnce is how many values a reader reads before others get their turn.
const valuesAtOnce = 64

// valueReader reads values by their record's position, on a connection of its own.
type valueReader struct{ conn *sql.Conn }

func newValueReader(ctx context.Context, db *sql.DB) (*valueReader, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	return &valueReader{conn}, nil
}

func (r *valueReader) close() error { return r.conn.Close() }

// read calls fn with the value of each of positions that is stored. Ascending positions share the reading of blocks.
func (r *valueReader) read(positions []rowPos, fn func(rowPos, []byte)) error {
	c := blockCursor{ctx: context.Background(), q: r.conn, table: liveTables.values}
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

// valueReaders are a few readers of one file, made when they are needed first.
type valueReaders struct {
	db   *sql.DB
	free chan *valueReader // nil: not made yet
}

func newValueReaders(path string, n int) (*valueReaders, error) {
	db, err := sql.Open("sqlite3", dsn(path, false))
	if err != nil {
		return nil, sqlError("open for reading values", err)
	}
	v := &valueReaders{db: db, free: make(chan *valueReader, n)}
	for range n {
		v.free <- nil
	}
	return v, nil
}

// read is valueReader.read, with one that is free.
func (v *valueReaders) read(ctx context.Context, positions []rowPos, fn func(rowPos, []byte)) error {
	return v.use(ctx, func(r *valueReader) error { return r.read(positions, fn) })
}

// use runs fn with a reader. One that failed isn't used again.
func (v *valueReaders) use(ctx context.Context, fn func(*valueReader) error) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	var (
		r    *valueReader
		open bool
	)
	select {
	case r, open = <-v.free:
	case <-ctx.Done():
		return ctx.Err()
	}
	if !open {
		return ErrClosed
	}
	defer func() { v.free <- r }()
	if r == nil {
		if r, err = newValueReader(ctx, v.db); err != nil {
			return sqlError("prepare to read values", err)
		}
	}
	if err = fn(r); err != nil {
		err = errors.Join(err, r.close())
		r = nil
	}
	return err
}

// close waits for the reads under way; later ones are ErrClosed.
func (v *valueReaders) close() error {
	var errs []error
	for range cap(v.free) {
		if r := <-v.free; r != nil {
			errs = append(errs, r.close())
		}
	}
	close(v.free)
	return errors.Join(append(errs, v.db.Close())...)
}
