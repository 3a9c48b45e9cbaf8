package mvcc

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// preparedState is a state that a load or a preload has built. It saves NewWorking from reading the whole history.
type preparedState struct {
	*keyspace.Snapshot
	end record.Pos // the position of its last record
}

// NewWorking returns the state at the end of the stored history, by applying all unpublished records to the published
// snapshot. At startup that is the whole history. A Working must not be used after a truncation or a load.
func (s *Store) NewWorking(ctx context.Context) (*keyspace.Working, error) {
	return s.newWorking(ctx, s.Tail().Revision)
}

// NewWorkingAt is like NewWorking, but stops at rev, which must be stored and known to be committed. A replica applies
// further committed records to the result.
func (s *Store) NewWorkingAt(ctx context.Context, rev record.Revision) (*keyspace.Working, error) {
	if tail := s.Tail().Revision; rev > tail {
		return nil, fmt.Errorf("%w: revision %d, stored up to %d", disklog.ErrNotStored, rev, tail)
	}
	return s.newWorking(ctx, rev)
}

func (s *Store) newWorking(ctx context.Context, to record.Revision) (*keyspace.Working, error) {
	base, err := s.base(ctx, to)
	if err != nil {
		return nil, err
	}
	return s.WorkingFrom(ctx, base, to)
}

// base returns the newest known state from which the given revision can be built. It prefers the prepared state, unless
// some of that state's records have been removed. Otherwise it returns the published state.
func (s *Store) base(ctx context.Context, to record.Revision) (*keyspace.Snapshot, error) {
	if err := s.awaitPreload(ctx); err != nil {
		return nil, err
	}
	if p := s.prepared.Load(); p != nil && p.Revision() > s.Snapshot().Revision() && p.Revision() <= to {
		if pos, err := s.PosAt(ctx, p.Revision()); err != nil || pos == p.end {
			return p.Snapshot, err
		}
	}
	return s.Snapshot(), nil
}
