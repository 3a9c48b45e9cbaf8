package objectlog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Writer extends the chain during one term, one slot at a time.
//
// Append encodes a chunk once, with a random id, and creates it in the next slot if that is empty. If the answer is
// lost, or says that the slot is taken, the Writer doesn't know who has the slot: a client library may have repeated
// its own successful request. So the Writer reads the slot's header, and finds one of these:
//
//   - Its own id. The chunk is in the log.
//   - Another writer's chunk, or a tombstone. Append fails.
//   - Nothing. The first request may still arrive, so the Writer sends the same bytes again, and never other ones.
//
// A Writer is not safe for concurrent use. After its first error, every later call returns that error.
type Writer struct {
	// OutlastRefusal makes Append keep trying while the bucket refuses requests, for example because of a revoked key.
	// Otherwise the first refusal is final.
	OutlastRefusal bool

	log      *Log
	epoch    record.Epoch
	leaderID string
	next     record.Revision
	keyID    datafile.KeyID
	verified bool // verifyFirst has passed
	err      error

	latencies latencies
}

// NewWriter returns the writer for the term with the given epoch and Primary. The argument next is the first slot after
// the end of the chain that the caller has read. A starting Primary needs a new Writer after it has adopted another
// writer's chunk.
func (l *Log) NewWriter(epoch record.Epoch, leaderID string, next record.Revision) *Writer {
	return &Writer{log: l, epoch: epoch, leaderID: leaderID, next: next}
}

// Next returns the revision that the next chunk must begin with.
func (w *Writer) Next() record.Revision { return w.next }

// KeyID returns the data key of the last chunk that was appended. It is zero if that chunk is plain.
func (w *Writer) KeyID() datafile.KeyID { return w.keyID }

// Append writes recs as one chunk into the next slot. recs must begin at Next and hold whole revisions. If Append
// returns no error, the chunk is part of the log for ever.
//
// Append retries until it knows who won the slot, or until ctx ends. It may return *SlotLostError, ErrSlotFreed,
// ErrOutcomeUnknown or ErrUsage. Any other error means that the chunk is not in the log and never will be.
func (w *Writer) Append(ctx context.Context, recs []record.Record) (ChunkInfo, error) {
	if w.err != nil {
		return ChunkInfo{}, w.err
	}
	began := time.Now()
	info, err := w.append(ctx, recs)
	if err != nil {
		w.err = err
		return ChunkInfo{}, err
	}
	if w.log.won != nil {
		w.log.won(info)
	}
	m := w.log.metrics
	m.appended.Inc()
	m.appendedBytes.Add(float64(info.Size))
	m.appendSeconds.Observe(time.Since(began).Seconds())
	return info, nil
}

func (w *Writer) append(ctx context.Context, recs []record.Record) (ChunkInfo, error) {
	if len(recs) == 0 || recs[0].Revision != w.next {
		return ChunkInfo{}, fmt.Errorf("objectlog: %w: %d records for slot %d, which must begin with that revision", ErrUsage, len(recs), w.next)
	}
	key, err := encryption.WriteKey(ctx, w.log.store, 0)
	for n := 1; w.OutlastRefusal && errors.Is(err, objectstore.ErrPermanent); n++ {
		if pause(ctx, n) != nil {
			break
		}
		key, err = encryption.WriteKey(ctx, w.log.store, 0)
	}
	if err != nil {
		return ChunkInfo{}, fmt.Errorf("objectlog: %q was not written: %w", ChunkKey(w.next), err)
	}
	h := datafile.Header{Kind: datafile.Chunk, LeaderID: w.leaderID, CreatedAt: time.Now().UTC(), Epoch: w.epoch, ChunkID: w.log.newID()}
	body, err := datafile.EncryptChunk(key, h, recs)
	if err != nil {
		return ChunkInfo{}, fmt.Errorf("objectlog: %w: slot %d: %w", ErrUsage, w.next, err)
	}
	a := attempt{log: w.log, key: ChunkKey(w.next), body: body, header: h, latencies: &w.latencies, outlast: w.OutlastRefusal}
	if err := a.win(ctx); err != nil {
		return ChunkInfo{}, err
	}
	if !w.verified {
		if err := w.verifyFirst(ctx); err != nil {
			return ChunkInfo{}, err
		}
	}
	info := infoOf(h, recs, len(body))
	info.KeyID, w.keyID = key.ID(), key.ID()
	w.next = info.Last.Revision + 1
	return info, nil
}

// verifyFirst checks that the first slot won in this term had never been used. While this writer was paused, another
// Primary could have filled the slot and the compactor could have freed it again. verifyFirst must run before the
// writer sends another chunk.
func (w *Writer) verifyFirst(ctx context.Context) error {
	above, err := w.log.listPage(ctx, SnapshotPrefix, w.next-1, 1, 0)
	if err != nil {
		return fmt.Errorf("objectlog: %w: slot %d was won, but may have been a freed one: %w", ErrOutcomeUnknown, w.next, err)
	}
	if len(above.Files) > 0 {
		return fmt.Errorf("objectlog: %w: slot %q, snapshot %q", ErrSlotFreed, ChunkKey(w.next), above.Files[0].Key)
	}
	w.verified = true
	return nil
}

func randomID() datafile.ChunkID {
	var b [16]byte
	rand.Read(b[:]) // rand.Read never fails
	return datafile.ChunkID(b[:])
}

// attempt is the state of writing one chunk to one slot, across retries.
type attempt struct {
	log    *Log
	key    string
	body   []byte
	header datafile.Header
	loose  bool // a PUT of this chunk may have taken effect, or may still do so

	latencies *latencies // the recent PUT latencies, shared with the Writer
	outlast   bool       // see Writer.OutlastRefusal
}

// put makes one request that creates the chunk if its slot is empty.
func (a *attempt) put(ctx context.Context) error {
	_, err := a.log.store.Put(ctx, a.key, a.body, objectstore.IfAbsent())
	return err
}

// win sends the chunk repeatedly until it knows which writer won the slot. It returns nil if this chunk won.
func (a *attempt) win(ctx context.Context) error {
	for n := 1; ; n++ {
		err := a.send(ctx)
		switch {
		case err == nil:
			return nil
		case objectstore.Retryable(err): // the PUT had no effect
		case errors.Is(err, objectstore.ErrPermanent):
			if !a.outlast {
				return a.giveUp(err)
			}
		default:
			// The outcome is unknown, or the PUT was refused. A refusal may answer a client library's retry of our own
			// successful PUT, so only the slot's contents can tell who won.
			a.loose = true
			if decided, err := a.readBack(ctx); decided || err != nil {
				return err
			}
		}
		a.log.metrics.retries.WithLabelValues("put").Inc()
		a.log.logger.Warn("chunk not yet in the log, sending it again", "event", logevent.ObjectLogResend, "key", a.key, "attempt", n, "error", err)
		if cause := pause(ctx, n); cause != nil {
			return a.giveUp(errors.Join(cause, err))
		}
	}
}

// readBack reads the slot's header, and reports whether the slot has a winner. If the winner is this chunk, the error
// is nil. An empty slot decides nothing, because an earlier PUT may still be in flight.
func (a *attempt) readBack(ctx context.Context) (decided bool, err error) {
	a.log.metrics.readBacks.Inc()
	found, err := a.log.header(ctx, a.key, 0)
	if errors.Is(err, objectstore.ErrNotFound) || (a.outlast && errors.Is(err, objectstore.ErrPermanent)) {
		return false, nil
	}
	if err != nil {
		return false, a.giveUp(err)
	}
	switch classifySlot(&found, &a.header) {
	case won:
		return true, nil
	case freed:
		return true, fmt.Errorf("objectlog: %w: slot %q holds its tombstone", ErrSlotFreed, a.key)
	default:
		a.log.metrics.slotsLost.Inc()
		return true, &SlotLostError{Key: a.key, Winner: found}
	}
}

// giveUp returns the error for an attempt that can't continue. It wraps ErrOutcomeUnknown if the chunk may have been
// written, or may still be.
func (a *attempt) giveUp(err error) error {
	if a.loose {
		return fmt.Errorf("objectlog: %w: %q: %w", ErrOutcomeUnknown, a.key, err)
	}
	return fmt.Errorf("objectlog: %q was not written: %w", a.key, err)
}

// ChunkThreshold is the size of keys and values at which a long run of records is cut into chunks. It is large enough
// to make the cost of a request negligible, and small enough that a reader can download a dozen chunks in parallel and
// hold them in memory.
const ChunkThreshold = 4 << 20

// ChunkRecords is the number of records at which a run is cut, however small the records are. It keeps a chunk, with
// one more revision, below the number of records that a reader accepts.
const ChunkRecords = 1 << 16

// Cutter divides a stream of records into runs, one for each chunk, and never splits a revision. A run ends with the
// revision that takes it to the threshold (in bytes of keys and values) or to ChunkRecords. A revision that would take
// a run beyond limit.Chunk begins a new run instead.
type Cutter struct {
	threshold int
	emit      func([]record.Record) error
	recs      []record.Record
	size      int
	encoded   int64 // upper bound of the size of recs in a chunk
}

// NewCutter returns a Cutter that passes each run to the given callback, which may keep the slice. Add and Close return
// the callback's errors. After an error the Cutter must not be used.
func NewCutter(threshold int, emit func([]record.Record) error) *Cutter {
	return &Cutter{threshold: threshold, emit: emit}
}

// Add appends r to the current run. It emits the earlier revisions if r's revision has to begin a new run.
func (c *Cutter) Add(r record.Record) error {
	if n := len(c.recs); n > 0 && (c.size >= c.threshold || n >= ChunkRecords) && c.recs[n-1].Revision != r.Revision {
		if err := c.Close(); err != nil {
			return err
		}
	}
	c.push(r)
	if c.encoded <= limit.Chunk || c.recs[0].Revision == r.Revision {
		return nil
	}
	first := slices.IndexFunc(c.recs, func(other record.Record) bool { return other.Revision == r.Revision })
	last := c.recs[first:]
	c.recs = c.recs[:first:first]
	if err := c.Close(); err != nil {
		return err
	}
	for _, r := range last {
		c.push(r)
	}
	return nil
}

func (c *Cutter) push(r record.Record) {
	c.recs, c.size, c.encoded = append(c.recs, r), c.size+r.Size(), c.encoded+limit.RecordSize(&r)
}

// Close emits the records that have not been emitted yet.
func (c *Cutter) Close() error {
	recs := c.recs
	c.recs, c.size, c.encoded = nil, 0, 0
	if len(recs) == 0 {
		return nil
	}
	return c.emit(recs)
}
