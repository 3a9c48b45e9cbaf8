package node

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/internal/fitness"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func TestWhatATermEndsFor(t *testing.T) {
	for _, c := range []struct {
		err      error
		reason   primary.Reason
		degrades bool
	}{
		{primary.ErrStorageUnavailable, primary.BucketUnreachable, true},
		{objectstore.ErrUnavailable, primary.BucketUnreachable, true},
		{objectstore.ErrPermanent, primary.BucketUnreachable, true},
		{objectlog.ErrOutcomeUnknown, primary.BucketUnreachable, true},
		{&objectlog.ChainError{Kind: objectlog.ErrGap, Err: errors.New("x")}, primary.BucketUnusable, true},
		{errors.New("a bug"), primary.Unexpected, true},
		{primary.ErrDeposed, primary.Superseded, false},
		{&primary.HigherEpochError{}, primary.Superseded, false},
		{fmt.Errorf("%w: %w", primary.ErrDeposed, objectstore.ErrUnavailable), primary.Superseded, false},
		{primary.ErrStopped, primary.Stopped, false},
		{objectlog.ErrSlotFreed, primary.Superseded, false},
		{&mvcc.PromisedError{}, primary.Superseded, false},
		{&mvcc.ServedError{}, primary.Superseded, false},
		{mvcc.ErrDisk, primary.DiskFailed, false},
		{mvcc.ErrPoisoned, primary.DiskFailed, false},
		{mvcc.ErrCorrupt, primary.DiskFailed, false},
	} {
		reason := primary.ReasonOf(fmt.Errorf("wrapped: %w", c.err))
		if degrades := storageTrouble(reason) != ""; reason != c.reason || degrades != c.degrades {
			t.Errorf("%v: reason %s, degrades: %t; want %s, %t", c.err, reason, degrades, c.reason, c.degrades)
		}
	}
}

func TestDegradationAndRecovery(t *testing.T) {
	s := newState()
	defer s.close()
	is := func(h pb.Health, reason string, serves bool) {
		t.Helper()
		if health, why, _, _ := s.view(); health != h || why != reason || s.serves() != serves {
			t.Fatalf("%v %q, serves: %v", health, why, s.serves())
		}
	}
	is(pb.Health_HEALTH_LOADING, "starting", false)
	s.setHealth(pb.Health_HEALTH_HEALTHY, "")
	is(pb.Health_HEALTH_HEALTHY, "", true)

	s.degrade(degradation{storage, "bucket"})
	is(pb.Health_HEALTH_DEGRADED, "bucket", true)
	old := s.currentDegradation()
	s.degrade(degradation{storage, "bucket again"})
	if s.recovered(old) {
		t.Fatal("repaired from the earlier state")
	}
	is(pb.Health_HEALTH_DEGRADED, "bucket again", true)
	s.degrade(degradation{disk, "full"})
	s.degrade(degradation{storage, "bucket"})
	is(pb.Health_HEALTH_DEGRADED, "full", false)
	if !s.recovered(s.currentDegradation()) {
		t.Fatal("not repaired")
	}
	is(pb.Health_HEALTH_HEALTHY, "", true)

	s.degrade(degradation{storage, "bucket"})
	last := s.currentDegradation()
	s.stop()
	if s.recovered(last) || s.currentDegradation() != nil {
		t.Fatal("healthy while stopping")
	}
	s.degrade(degradation{storage, "bucket"})
	is(pb.Health_HEALTH_DEGRADED, "the node is stopping", false)
}

// A node that is waiting for its disk to recover stops if the store turns out to be unusable.
func TestDegradationGrows(t *testing.T) {
	dir := t.TempDir()
	st, err := mvcc.Open(t.Context(), mvcc.Options{Dir: dir, ClusterID: "c", NodeID: "n"})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{mvcc: st, vitals: vitals{disk: fitness.NewGauge(fitness.Disk)}, state: newState(), log: hclog.NewNullLogger(), failedCh: make(chan struct{})}
	defer n.state.close()
	n.state.setHealth(pb.Health_HEALTH_HEALTHY, "")
	n.state.degrade(degradation{disk, "unreadable"})
	db, err := sql.Open("sqlite3", filepath.Join(dir, "netsy.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "UPDATE meta SET compact_revision = compact_revision + 1"); err != nil { // simulate another process
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var recovering sync.WaitGroup
	recovering.Go(func() { n.recoverLoop(ctx) })
	select {
	case <-n.failedCh:
	case <-ctx.Done():
		t.Error("it waits on")
	}
	cancel()
	recovering.Wait()
	if err := n.closeStore(n.fatal(), nil); !errors.Is(err, mvcc.ErrPoisoned) {
		t.Error(err)
	}
}

func TestWhatIsDamage(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{mvcc.ErrDisk, false},
		{mvcc.ErrPoisoned, false},
		{mvcc.ErrCorrupt, true},
		{fmt.Errorf("node: %w", mvcc.ErrCorrupt), true},
		{errors.Join(mvcc.ErrCorrupt, mvcc.ErrDisk), false},
	} {
		if damaged(c.err) != c.want {
			t.Errorf("%v: %t", c.err, !c.want)
		}
	}
}

func TestProbeDue(t *testing.T) {
	for doubts, every := range map[probeReasons]time.Duration{
		{trouble: true}:                  time.Second,
		{trouble: true, noElector: true}: 2 * time.Second,
		{noElector: true}:                10 * time.Second,
		{noPrimary: true, written: true}: 10 * time.Second,
		{written: true}:                  20 * time.Second,
		{}:                               time.Hour,
	} {
		for since := time.Second; since < time.Hour; since += time.Second {
			if got := doubts.probeDue(since); got != (since >= every) {
				t.Fatalf("%+v after %v: %t", doubts, since, got)
			}
		}
	}
}
