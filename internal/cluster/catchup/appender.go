package catchup

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// appendBytes is the size of one transaction. Each record counts as its key, its value and recordOverhead.
	appendBytes    = 4 << 20
	recordOverhead = 256
	// queuedBytes bounds the transactions that wait for the disk. objectlog.Log.Read passes on that much at a time.
	queuedBytes = 32 << 20
)

// appender stores the chunks that lie beyond the local copy's tail, many in one transaction. A lone node writes a chunk
// for every few records, and an fsync for each would take longer than the download: in BenchmarkMicroCatchUp, 3,000
// chunks of one record take a fifth of the processor time that a transaction for each takes.
//
// A goroutine stores the chunks while the caller decodes later ones. With large chunks, each is about half of the work.
type appender struct {
	ctx     context.Context // ends when the goroutine fails
	storing *errgroup.Group
	queue   chan transaction
	room    *semaphore.Weighted
	open    transaction
}

// transaction is the records of consecutive chunks.
type transaction struct {
	records []record.Record
	bytes   int64
	last    objectlog.ChunkInfo
}

func (t *transaction) weight() int64 { return min(t.bytes, queuedBytes) }

// startAppender starts the goroutine. The caller must call finish.
func (l *loader) startAppender(ctx context.Context) *appender {
	a := &appender{queue: make(chan transaction, queuedBytes/appendBytes+1), room: semaphore.NewWeighted(queuedBytes)}
	a.storing, a.ctx = errgroup.WithContext(ctx)
	a.storing.Go(func() error {
		for t := range a.queue {
			if err := l.Store.AppendLogged(ctx, t.records); err != nil {
				return err
			}
			l.Store.SetLogged(t.last.First, t.last.Last)
			l.Metrics.records.Add(float64(len(t.records)))
			a.room.Release(t.weight())
		}
		return nil
	})
	return a
}

// add takes the next chunk. After an error, finish returns the cause.
func (a *appender) add(c objectlog.Chunk) error {
	a.open.records, a.open.last = append(a.open.records, c.Records...), c.Info
	for i := range c.Records {
		a.open.bytes += int64(c.Records[i].Size()) + recordOverhead
	}
	if a.open.bytes < appendBytes {
		return nil
	}
	return a.submit()
}

// submit queues the open transaction, once there is room for it.
func (a *appender) submit() error {
	t := a.open
	a.open = transaction{}
	if len(t.records) == 0 {
		return nil
	}
	if err := a.room.Acquire(a.ctx, t.weight()); err != nil {
		return err
	}
	a.queue <- t // never blocks, because room admits no more than the queue holds
	return nil
}

// finish returns once all chunks are stored, or storing has failed.
func (a *appender) finish() error {
	err := a.submit()
	close(a.queue)
	return cmp.Or(a.storing.Wait(), err)
}
