package disklog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// mapState is the simplest kvbase.Replayer. It holds the last record of each client's key.
type mapState struct {
	purged record.Revision
	keys   map[string]kvbase.Entry
}

func (s *mapState) Restart(purged record.Revision) {
	*s = mapState{purged: purged, keys: map[string]kvbase.Entry{}}
}

func (s *mapState) Apply(e *kvbase.Entry, _ func() (*record.Record, error)) error {
	if _, again := s.keys[string(e.Key)]; e.Pos.Revision() <= s.purged && (again || e.Deleted) {
		return fmt.Errorf("%w: revision %d is no part of a state", ErrCorrupt, e.Pos.Revision())
	}
	if e.Deleted {
		s.set(e.Key, nil)
	} else if !record.IsReserved(e.Key) {
		s.set(e.Key, e)
	}
	return nil
}

func (s *mapState) set(key []byte, e *kvbase.Entry) {
	if e == nil {
		delete(s.keys, string(key))
		return
	}
	kept := *e
	kept.Key = nil
	s.keys[string(key)] = kept
}

// stateAt replays the history up to a revision.
func stateAt(l *Log, rev record.Revision) (*mapState, error) {
	s := new(mapState)
	return s, l.KeyReader().Replay(ctx, 0, rev, s)
}

// lastState returns the state at the tail.
func lastState(t testing.TB, l *Log) *mapState {
	t.Helper()
	s, err := stateAt(l, l.Tail().Revision)
	testutil.Must(t, err)
	return s
}

// undone returns the state at a past revision, given that s is the state at the tail.
func (s *mapState) undone(l *Log, at record.Revision) (*mapState, error) {
	past := &mapState{keys: maps.Clone(s.keys)}
	return past, l.KeyReader().Undo(ctx, kvbase.Everything, at, l.Tail().Revision, false, past.set)
}

// values reads the value of each key.
func (s *mapState) values(ctx context.Context, l *Log, how kvbase.Reading) (map[string]string, error) {
	keys := slices.Sorted(maps.Keys(s.keys))
	read, wanted := make([][]byte, len(keys)), make([]kvbase.WantedValue, len(keys))
	for i, key := range keys {
		wanted[i] = kvbase.WantedValue{Pos: s.keys[key].Pos, Size: int64(s.keys[key].Size), Into: &read[i]}
	}
	err := l.KeyReader().ReadValues(ctx, wanted, how)
	values := map[string]string{}
	for i, key := range keys {
		values[key] = string(read[i])
	}
	return values, err
}

// contents returns the keys and values at the tail.
func contents(t testing.TB, l *Log) map[string]string {
	t.Helper()
	values, err := lastState(t, l).values(ctx, l, kvbase.Reading{})
	testutil.Must(t, err)
	return values
}

// isState returns the StateCheck of a load.
func isState(purged record.Revision) StateCheck {
	return func(each func(func(*kvbase.Entry) error) error) error {
		s := new(mapState)
		s.Restart(purged)
		return each(func(e *kvbase.Entry) error {
			if err := s.Apply(e, nil); err != nil {
				return &LoadError{Revision: e.Pos.Revision(), Why: err.Error()}
			}
			return nil
		})
	}
}
