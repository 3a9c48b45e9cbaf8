package kvbase

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestSignal(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		var (
			s     Signal
			level atomic.Int64
		)
		ended := make(chan error, 3)
		cancel := make(chan struct{})
		for want := range int64(3) {
			go func() { ended <- s.Await(t.Context(), cancel, func() bool { return level.Load() >= want }) }()
		}
		synctest.Wait()
		testutil.Equal(t, "the waits that end at once", len(ended), 1)
		level.Store(1)
		s.Announce()
		synctest.Wait()
		testutil.Equal(t, "the waits that have ended after the change", len(ended), 2)
		close(cancel)
		testutil.Must(t, errors.Join(<-ended, <-ended))
		testutil.ErrorIs(t, "the last wait", <-ended, context.Canceled)
	})
}

func TestSignalMissesNoChangeBeforeItListens(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		var s Signal
		changed := false
		testutil.Must(t, s.Await(t.Context(), nil, func() bool {
			before := changed
			changed = true
			s.Announce()
			return before
		}))
	})
}
