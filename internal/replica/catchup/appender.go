package catchup

import (
	"context"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// maxStaged bounds the records of a log that go into a load. A load keeps an entry in memory for each of them, also for
// the overwritten ones, and a log without snapshots may be of any length.
const maxStaged = 1 << 21

// appender stores the chunks that lie beyond the local copy's tail, many in one transaction. A lone node writes a chunk
// for every few records, and an fsync for each would take longer than the download.
//
// A long log goes into an empty copy the way a snapshot does, as one mvcc.Load. See BenchmarkMicroCatchUp for both.
type appender struct {
	store   *mvcc.Store
	metrics *Metrics
	batch   int // the number of records that fills a transaction

	pending []record.Record     // whole chunks that are not stored yet
	size    int                 // of pending
	last    objectlog.ChunkInfo // the last chunk in pending

	load   *mvcc.Load // holds the records before pending; nil if the store does
	staged record.Pos // the last record in load
	room   int        // how many more records load may take
}

func (l *loader) newAppender() *appender {
	return &appender{store: l.Store, metrics: l.Metrics, batch: loadBatch, room: maxStaged}
}

// add takes the next chunk. It first stores the pending chunks if they are enough.
func (a *appender) add(ctx context.Context, c objectlog.Chunk) (err error) {
	switch {
	case len(a.pending) < a.batch && a.size < loadBatchBytes:
	case a.store.Tail() == record.Pos{} && len(a.pending) <= a.room:
		err = a.stage(ctx)
	default:
		err = a.flush(ctx)
	}
	if err != nil {
		return err
	}
	a.pending, a.last = append(a.pending, c.Records...), c.Info
	for i := range c.Records {
		a.size += c.Records[i].Size()
	}
	return nil
}

// stage moves the pending chunks into the load.
func (a *appender) stage(ctx context.Context) (err error) {
	if a.load == nil {
		if a.load, err = a.store.BeginLoad(ctx); err != nil {
			return err
		}
	}
	a.staged, a.room = a.last.Last, a.room-len(a.pending)
	return a.load.Add(ctx, a.take())
}

func (a *appender) take() []record.Record {
	recs := a.pending
	a.pending, a.size = nil, 0
	a.metrics.records.Add(float64(len(recs)))
	return recs
}

// flush stores everything that add has accepted. The pending chunks never go into the load, so that the store learns
// the slot of the last one.
func (a *appender) flush(ctx context.Context) error {
	if len(a.pending) == 0 { // add has accepted nothing, or has failed
		return nil
	}
	recs := a.take()
	if a.load != nil {
		if err := a.load.Commit(ctx, a.staged, 0); err != nil {
			return err
		}
		a.load = nil
	}
	if err := a.store.AppendLogged(ctx, recs); err != nil {
		return err
	}
	a.store.SetLogged(a.last.First, a.last.Last)
	return nil
}

// close drops a load that flush has not committed.
func (a *appender) close() error {
	if a.load == nil {
		return nil
	}
	return a.load.Abort()
}
