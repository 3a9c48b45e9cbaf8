package mvcc

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// Load replaces the stored history with the records of a snapshot, as disklog.Load does. In a store that has published
// nothing, it also builds the state meanwhile. Otherwise it doesn't, because two states might not fit in memory.
type Load struct {
	store     *Store
	log       *disklog.Load
	gathering *keyspace.Gathering // nil if no state is being built
}

// BeginLoad begins a load. It fails as disklog.Log.BeginLoad does. The caller must call Commit or Abort.
func (s *Store) BeginLoad(ctx context.Context) (*Load, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.dropPreload() // the preloaded state belongs to the history being replaced
	log, err := s.Log.BeginLoad(ctx)
	if err != nil {
		return nil, err
	}
	l := &Load{store: s, log: log}
	if s.Snapshot().Revision() == 0 {
		l.gathering = keyspace.NewGathering()
	}
	return l, nil
}

// Add stages records, as disklog.Load.Add does.
func (l *Load) Add(ctx context.Context, recs []record.Record) error {
	var gathered errgroup.Group
	if l.gathering != nil {
		gathered.Go(func() error { return l.gathering.Add(recs) })
	}
	return errors.Join(l.log.Add(ctx, recs), gathered.Wait())
}

// Commit replaces the history, as disklog.Load.Commit does. The published snapshot stays readable, except for values that
// are neither in memory nor in the new history.
func (l *Load) Commit(ctx context.Context, last record.Pos, purged record.Revision) error {
	var built *keyspace.Snapshot
	err := l.log.Commit(ctx, last, purged, func(each func(func(*kvbase.Entry) error) error) (err error) {
		if l.gathering == nil {
			return keyspace.CheckState(purged, each)
		}
		built, err = l.gathering.Finish(last.Revision, purged)
		return err
	})
	// The history may have been replaced even after an error.
	l.store.NoteLoad()
	l.store.advanced.Announce()
	if err != nil {
		return err
	}
	l.gathering = nil
	l.store.prepared.Store(nil)
	if built != nil {
		l.store.prepared.Store(&preparedState{built, last})
	}
	return nil
}

// Abort ends the load without effect. After Commit it does nothing.
func (l *Load) Abort() error {
	l.gathering = nil
	return l.log.Abort()
}
