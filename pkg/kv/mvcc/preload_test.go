package mvcc

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// replays notes the revision from which each state is built.
type replays struct {
	keyspace.History
	after []record.Revision
}

func (r *replays) Replay(ctx context.Context, after, to record.Revision, state kvbase.Replayer) error {
	r.after = append(r.after, after)
	return r.History.Replay(ctx, after, to, state)
}

// No Working rereads the preloaded keys, however many are created before one is published.
func TestPreload(t *testing.T) {
	s := copyOf(t, term(1, 1, 1005))
	s.SetLogged(1, record.Pos{Epoch: 1, Revision: 1000})
	s = reopen(t, s, s.Dir())
	history := &replays{History: s.KeyReader()}
	s.Keyspace = keyspace.New(history, keyspace.Options{})
	s.Preload()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.NewWorking(ended)
	testutil.ErrorIs(t, "a cancelled call", err, context.Canceled)
	testutil.Must(t, s.awaitPreload(t.Context()))
	if w, err := s.NewWorkingAt(t.Context(), 10); err != nil || w.Snapshot().Len() != 9 {
		t.Fatal("a state before the preloaded one: ", err)
	}
	history.after = nil
	for range 2 {
		if w, err := s.NewWorking(t.Context()); err != nil || w.Revision() != 1005 || w.Snapshot().Len() != 1004 {
			t.Fatal(err)
		}
	}
	testutil.Equal(t, "the revisions that the states continue", fmt.Sprint(history.after), "[1000 1000]")
}

// A truncation below the preloaded revision makes that state useless.
func TestPreloadOfTruncatedRecords(t *testing.T) {
	s := copyOf(t, term(1, 1, 9))
	s.SetLogged(1, s.Tail())
	s = reopen(t, s, s.Dir())
	s.Preload()
	if err := errors.Join(s.awaitPreload(ctx), s.TruncateAfter(ctx, 5), s.AppendLogged(ctx, term(2, 6, 9))); err != nil {
		t.Fatal(err)
	}
	if w, err := s.NewWorking(ctx); err != nil || w.Snapshot().Has("k6") || !w.Snapshot().Has("k7") {
		t.Fatal(err)
	}
}
