package mvcc

import (
	"cmp"
	"context"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// This file decides in which order, and how many at a time, the values that memory lacks are read.

const (
	// valueConnections bounds the values that are read at the same time. A disk answers many reads in the time of one.
	valueConnections = 32
	// valuesAtOnce is how many values a reader reads before others get their turn.
	valuesAtOnce = 64
	// valuesInRound is how many values a list reads before it looks again whether they come from the disk.
	valuesInRound = 16 << 10

	// How many values a further reader must have to read: if it waits for the disk, and if it only keeps a processor busy.
	worthAColdReader = 8
	worthAReader     = 128
)

// readValues reads the values of different records, in the order of the file.
func (s *Store) readValues(ctx context.Context, from *valueReaders, values []*cached) error {
	slices.SortFunc(values, func(a, b *cached) int { return cmp.Compare(a.item.pos, b.item.pos) })
	if len(values) < 2*worthAColdReader {
		return s.readSome(ctx, from, values)
	}
	for round := range slices.Chunk(values, valuesInRound) {
		n := min(len(round)/worthAReader, runtime.GOMAXPROCS(0))
		if s.cold.Load() {
			n = len(round) / worthAColdReader
		}
		before := bytesFromDisk()
		if err := s.readAtOnce(ctx, from, round, min(n, cap(from.lists))); err != nil {
			return err
		}
		missed := bytesFromDisk() - before
		s.cold.Store(missed >= int64(len(round))*coldBytes)
		s.readAhead.missed(missed)
	}
	return nil
}

// coldBytes is how much of each value must have come from the disk for a list to count as cold: one page in sixteen.
const coldBytes = 256

// bytesFromDisk returns how much the process has read that the kernel's cache didn't have.
func bytesFromDisk() int64 {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // it fails only for other arguments
	return int64(usage.Inblock) * 512
}

// readAtOnce divides values among n readers.
func (s *Store) readAtOnce(ctx context.Context, from *valueReaders, values []*cached, n int) error {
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

// readAhead reads the whole file into the kernel's cache when lists keep missing that cache. Keys are listed in their
// order, and their values lie in the order in which they were written. So each page of a list needs values from all over
// the file, and one sequential pass is many times faster than those reads (BenchmarkColdList).
type readAhead struct {
	ctx    context.Context
	file   io.ReaderAt
	size   func() int64 // of the file
	memory int64        // that the process may use

	mu      sync.Mutex
	misses  int64     // bytes that lists have read from the disk since the last pass
	next    time.Time // no pass begins before then
	running bool
	done    sync.WaitGroup
}

// worthAPass reports whether to read a file ahead after lists have read so many bytes of it from the disk. A pass is of
// no use unless the kernel can keep the file, beside the process's own memory. And a few pages of a list are no reason.
func worthAPass(misses, size, memory int64) bool {
	return size <= memory/4*3 && misses >= max(size/256, 1<<20)
}

// missed notes that a list has read bytes from the disk, and begins a pass if one is due.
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

// pass reads the file once. Errors are left to the reads that need the bytes.
func (r *readAhead) pass() {
	began, block := time.Now(), make([]byte, prefetchBlock)
	for at, size := int64(0), r.size(); at < size && r.ctx.Err() == nil; at += prefetchBlock {
		if _, err := r.file.ReadAt(block, at); err != nil {
			break
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// If other programs leave the kernel no room for the file after all, passes take a quarter of the disk's time at most.
	r.running, r.misses, r.next = false, 0, time.Now().Add(3*time.Since(began))
}

// wait returns once no pass is under way. ctx must have ended.
func (r *readAhead) wait() {
	r.mu.Lock()
	running := r.running
	r.mu.Unlock()
	if running {
		r.done.Wait()
	}
}
