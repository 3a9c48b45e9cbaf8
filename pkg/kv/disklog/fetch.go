package disklog

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/memory"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// This file schedules the reads of values: their order and their concurrency.

const (
	// valueConnections limits the number of concurrent value reads. A disk can serve many reads in parallel.
	valueConnections = 32
	// A request returns its reader to the pool, and a list is paced, after this many values or bytes.
	valuesPerBatch, bytesPerBatch = 64, 256 << 10
	// valuesInRound is the number of values that a list reads between checks for page cache misses.
	valuesInRound = 16 << 10

	// The number of values that justifies an additional reader, for disk-bound and for CPU-bound reads.
	worthAColdReader = 8
	worthAReader     = 128
)

// valueFetcher reads values by their records' positions, from the journal's records or from SQLite.
type valueFetcher struct {
	db        *database
	shared    *valueReaders
	sequenced *valueReaders // reserved for sequenced reads, so that writes never wait behind lists
	cold      atomic.Bool   // true if the last list read its values from disk rather than the page cache
	readAhead readAhead

	unreadable atomic.Pointer[[]kvbase.Pos] // positions of the last failed read, for CheckDisk
}

func newValueFetcher(db *database) *valueFetcher {
	return &valueFetcher{
		db:        db,
		shared:    newValueReaders(db.file.Name(), valueConnections),
		sequenced: newValueReaders(db.file.Name(), 1),
		readAhead: readAhead{ctx: db.ctx, file: db.file, memory: memory.Physical().Bytes, size: func() int64 { return db.size.Load().total }},
	}
}

// read implements KeyReader.ReadValues.
func (v *valueFetcher) read(ctx context.Context, wanted []kvbase.WantedValue, how kvbase.Reading) error {
	f := fetch{fetcher: v, from: v.shared, single: len(wanted) == 1, pace: how.Pace}
	if !how.Sequenced {
		return f.read(ctx, wanted)
	}
	f.from = v.sequenced
	err := f.read(ctx, wanted)
	if missing, ok := errors.AsType[*kvbase.MissingError](err); ok { // the sequencer's state is current, so its values must exist
		v.reportUnreadable(err, []kvbase.Pos{missing.Pos})
	}
	return err
}

// close waits for running reads. The database's context must be done.
func (v *valueFetcher) close() error {
	v.readAhead.wait()
	return errors.Join(v.shared.close(), v.sequenced.close())
}

// fetch reads the values of one request.
type fetch struct {
	fetcher *valueFetcher
	from    *valueReaders
	single  bool                                         // the request needs only one value
	pace    func(ctx context.Context, bytes int64) error // see kvbase.Reading
}

// read reads the values of distinct records, in file order.
func (f fetch) read(ctx context.Context, values []kvbase.WantedValue) error {
	v := f.fetcher
	slices.SortFunc(values, func(a, b kvbase.WantedValue) int { return cmp.Compare(a.Pos, b.Pos) })
	values = fillRecent(values, v.db.unfolded.Load().Recent)
	if len(values) < 2*worthAColdReader {
		return f.readBatches(ctx, values)
	}
	for round := range slices.Chunk(values, valuesInRound) {
		n := min(len(round)/worthAReader, runtime.GOMAXPROCS(0))
		if v.cold.Load() {
			n = len(round) / worthAColdReader
		}
		before := bytesFromDisk()
		if err := f.readParallel(ctx, round, min(n, cap(f.from.lists))); err != nil {
			return err
		}
		missed := bytesFromDisk() - before
		v.cold.Store(missed >= int64(len(round))*coldBytes)
		v.readAhead.missed(missed)
	}
	return nil
}

// fillRecent fills in the last of the sorted values from the journal's records, and returns those that are in SQLite.
func fillRecent(values []kvbase.WantedValue, recent block.Recent) []kvbase.WantedValue {
	for ; len(values) > 0; values = values[:len(values)-1] {
		c := values[len(values)-1]
		value, found := recent.Value(c.Pos)
		if !found {
			break
		}
		*c.Into = append([]byte(nil), value...) // a copy, or the caller's cache would keep the value's whole batch
	}
	return values
}

// coldBytes is the average disk read per value at which a list counts as cold: one page for every sixteen values.
const coldBytes = 256

// bytesFromDisk returns the number of bytes that the process has read from disk rather than from the page cache.
func bytesFromDisk() int64 {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return int64(usage.Inblock) * 512
}

// readParallel divides values among n readers.
func (f fetch) readParallel(ctx context.Context, values []kvbase.WantedValue, n int) error {
	if n < 2 {
		return f.readBatches(ctx, values)
	}
	var g errgroup.Group
	for share := range slices.Chunk(values, (len(values)+n-1)/n) {
		g.Go(func() error { return f.readBatches(ctx, share) })
	}
	return g.Wait()
}

// readBatches reads values in batches, so that other requests don't wait long for a reader.
func (f fetch) readBatches(ctx context.Context, values []kvbase.WantedValue) error {
	for len(values) > 0 {
		n, bytes := firstBatch(values)
		if f.pace != nil {
			if err := f.pace(ctx, bytes); err != nil {
				return err
			}
		}
		if err := f.readBatch(ctx, values[:n]); err != nil {
			return err
		}
		values = values[n:]
	}
	return nil
}

// firstBatch returns the number and the size of the values that make the first batch.
func firstBatch(values []kvbase.WantedValue) (n int, bytes int64) {
	for ; n < min(len(values), valuesPerBatch) && bytes < bytesPerBatch; n++ {
		bytes += values[n].Size
	}
	return n, bytes
}

func (f fetch) readBatch(ctx context.Context, values []kvbase.WantedValue) error {
	v, readValues := f.fetcher, f.from.readForList
	if f.single {
		readValues = f.from.read
	}
	var read [valuesPerBatch]bool
	positions := make([]kvbase.Pos, len(values))
	for i, c := range values {
		positions[i] = c.Pos
	}
	err := readValues(ctx, positions, func(pos kvbase.Pos, value []byte) {
		if i, wanted := slices.BinarySearch(positions, pos); wanted {
			*values[i].Into, read[i] = value, true
		}
	})
	v.db.metrics.valueReads.Add(float64(len(values)))
	if err != nil {
		v.reportUnreadable(err, positions)
		return err
	}
	if first := slices.Index(read[:len(values)], false); first >= 0 {
		return &kvbase.MissingError{Pos: positions[first]} // the caller determines whether the value was compacted or the file is damaged
	}
	return nil
}

// readAhead reads the whole file into the page cache when lists keep missing that cache. Lists run in key order, but
// values are stored in write order. So each page of a list needs values from all over the file, and one sequential pass
// is many times faster than those random reads (BenchmarkColdList).
type readAhead struct {
	ctx    context.Context
	file   io.ReaderAt
	size   func() int64 // returns the file size
	memory int64        // the process's memory limit

	mu      sync.Mutex
	misses  int64     // bytes that lists have read from the disk since the last pass
	next    time.Time // earliest start of the next pass
	running bool
	done    sync.WaitGroup
}

// worthAPass reports whether to read the file ahead, given the bytes that lists have read from disk. The file must fit
// in the page cache alongside the process's own memory, and a few pages of a list don't justify a pass.
func worthAPass(misses, size, memory int64) bool {
	return size <= memory/4*3 && misses >= max(size/256, 1<<20)
}

// missed records that a list had to read the given number of bytes from disk, and starts a read-ahead pass if a pass is
// due.
func (r *readAhead) missed(bytes int64) {
	if bytes == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running || r.ctx.Err() != nil {
		return
	}
	if r.misses += bytes; worthAPass(r.misses, r.size(), r.memory) && !time.Now().Before(r.next) {
		r.running = true
		r.done.Go(r.pass)
	}
}

// pass reads the file once. It ignores errors: a read that needs the data will report them.
func (r *readAhead) pass() {
	began, buffer := time.Now(), make([]byte, prefetchBlock)
	for at, size := int64(0), r.size(); at < size && r.ctx.Err() == nil; at += prefetchBlock {
		if _, err := r.file.ReadAt(buffer, at); err != nil {
			break
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// Other programs may keep evicting the file, so limit passes to a quarter of the disk's time.
	r.running, r.misses, r.next = false, 0, time.Now().Add(3*time.Since(began))
}

// wait blocks until no pass is running. r.ctx must already be done.
func (r *readAhead) wait() {
	r.mu.Lock()
	running := r.running
	r.mu.Unlock()
	if running {
		r.done.Wait()
	}
}
