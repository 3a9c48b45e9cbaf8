package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/kv/limit"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// appendTimeout bounds the time for which an unavailable bucket makes etcd serve a stalled watch.
const appendTimeout = time.Minute

// errReload means that the end of the bucket's log is unknown, so the log must be opened again.
var errReload = errors.New("a chunk was not confirmed")

// log extends the bucket's history. One goroutine at a time may use it.
type log struct {
	*state // includes the pending records

	writer   *objectlog.Writer
	mayWrite func(context.Context) error
	pending  []record.Record
	size     int64 // of pending
}

// loadState reads the bucket's history. It returns an empty state if there is none.
func loadState(ctx context.Context, src replay.Source) (*state, error) {
	s := newState()
	if snapshots, err := bucket.Snapshots(ctx, src.Store); err != nil || len(snapshots) == 0 {
		return s, err
	}
	_, err := replay.Read(ctx, src, replay.Target{}, replay.Visitor{
		Reset: func(replay.Base) error {
			s = newState()
			return nil
		},
		Record: func(r *record.Record) error { return s.load(r) },
	})
	return s, err
}

// openLog loads the state. mayWrite must read cluster.json, and fail unless that names the caller.
func openLog(ctx context.Context, store objectstore.Store, o objectlog.Options, mayWrite func(context.Context) error) (*log, error) {
	s, err := loadState(ctx, replay.Source{Store: store})
	if err != nil {
		return nil, err
	}
	w := objectlog.New(store, o).NewWriter(etcdsnap.Epoch, bucket.FollowerID, s.revision+1)
	w.OutlastRefusal = true
	return &log{state: s, writer: w, mayWrite: mayWrite}, nil
}

// stored returns the last revision in the bucket.
func (l *log) stored() record.Revision { return l.writer.Next() - 1 }

// add queues the next revision. If the pending chunk has no room for it, that is uploaded first.
func (l *log) add(ctx context.Context, events []*mvccpb.Event, ttls map[int64]int64) error {
	now, size := time.Now(), l.sizeOf(events)
	if l.size+size > limit.Chunk || len(l.pending) >= objectlog.ChunkRecords {
		if err := l.flush(ctx); err != nil {
			return err
		}
	}
	records, err := l.advance(events, ttls, now)
	l.pending = append(l.pending, records...)
	l.size += recordsSize(records)
	return err
}

func recordsSize(records []record.Record) (size int64) {
	for i := range records {
		size += limit.RecordSize(&records[i])
	}
	return size
}

// flush uploads the pending records. It can be repeated after any error but errReload.
func (l *log) flush(ctx context.Context) error {
	if len(l.pending) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, appendTimeout)
	defer cancel()
	if err := l.mayWrite(ctx); err != nil { // after the chunk is complete: see DESIGN.md
		return err
	}
	if _, err := l.writer.Append(ctx, l.pending); err != nil {
		return fmt.Errorf("%w: %w", errReload, err)
	}
	l.pending, l.size = nil, 0
	return nil
}
