package primary

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

func (m *machine) mustGrant(id, ttl int64) {
	m.w.t.Helper()
	if _, err := m.term.GrantLease(m.w.t.Context(), &pb.LeaseGrantRequest{ID: id, TTL: ttl}); err != nil {
		m.w.t.Fatal(err)
	}
}

func (m *machine) mustRenew(id int64) {
	m.w.t.Helper()
	if _, err := m.term.KeepLease(m.w.t.Context(), &pb.LeaseKeepAliveRequest{ID: id}); err != nil {
		m.w.t.Fatal(err)
	}
}

func (m *machine) timeToLive(id int64) int64 {
	m.w.t.Helper()
	resp, err := m.term.LeaseTerms(m.w.t.Context(), &pb.LeaseTimeToLiveRequest{ID: id})
	if err != nil {
		m.w.t.Fatal(err)
	}
	return resp.TTL
}

func (m *machine) crashAndStart() {
	m.halt()
	m.boot()
	m.mustStart()
	synctest.Wait()
}

// The Primary crashes every minute, and every other time it loses its disk.
func TestLongLeasesExpireAcrossTerms(t *testing.T) {
	testutil.Heavy(t)
	for name, recorded := range map[string]bool{"with a record": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
				ctx, m := t.Context(), newWorld(t).machine("a")
				if !recorded {
					m.tune = func(c *Config) { c.RenewableLeases = false }
				}
				m.mustStart()
				begun := time.Now()
				id, _, err := m.term.GrantUnstoredLease(ctx, 3600)
				if recorded {
					id = 1
					m.mustGrant(id, 3600)
				}
				if _, putErr := m.term.Put(ctx, &pb.PutRequest{Key: []byte("event"), Lease: id}); err != nil || putErr != nil {
					t.Fatal(err, putErr)
				}
				for n := 0; m.st.Snapshot().Has("event") && n < 80; n++ {
					if n%2 == 0 {
						m.dir = t.TempDir()
					}
					m.crashAndStart()
					left := m.timeToLive(id)
					synctest.Sleep(time.Minute)
					if gone := !m.st.Snapshot().Has("event"); gone != (left <= 60) {
						t.Fatalf("a minute after a TimeToLive of %d s, the key is gone: %v, want %v", left, gone, !gone)
					}
				}
				if took := time.Since(begun); took < time.Hour || took > 75*time.Minute {
					t.Errorf("the key lasted %v, want 60 to 75 minutes", took)
				}
			})
		})
	}
}

func TestWhatRestartsALongLease(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*machine)
		want  int64
	}{
		"a crash":                    {func(*machine) {}, 3570},
		"two crashes":                {(*machine).crashAndStart, 3570},
		"another lease's renewal":    {func(m *machine) { m.mustRenew(2) }, 3565},
		"a renewal":                  {func(m *machine) { m.mustRenew(1) }, 3600},
		"a renewal in the next term": {func(m *machine) { m.crashAndStart(); m.mustRenew(1) }, 3600},
		"a restore":                  {func(m *machine) { m.w.set(func() { m.w.origin = m.st.Tail().Revision }) }, 3600},
		"a loss":                     {func(m *machine) { m.w.set(func() { m.w.loss.Until = m.st.Tail().Revision + 5 }) }, 3600},
		"a term without a checkpoint": {func(m *machine) {
			cfg := m.term.cfg
			m.term.Stop(ErrStopped)
			m.w.set(func() { m.w.epoch++; cfg.Epoch++ })
			p := preflight{cfg: cfg, log: cfg.Logger, startState: func() (StartState, error) { return StartState{}, nil }}
			if _, err := p.run(m.w.t.Context()); err != nil {
				m.w.t.Fatal(err)
			}
		}, 3600},
	} {
		t.Run(name, func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
				m := newWorld(t).machine("a")
				m.mustStart()
				m.mustGrant(1, 3600)
				m.mustGrant(2, 3600)
				time.Sleep(35 * time.Second)
				c.event(m)
				m.crashAndStart()
				if got := m.timeToLive(1); got != c.want {
					t.Errorf("%d s remain, want %d", got, c.want)
				}
			})
		})
	}
}

// The second renewal finds the lease unlisted, but only in the tentative state.
func TestRenewalWaitsForItsCorrection(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m := newWorld(t).machine("a")
		m.mustStart()
		m.mustGrant(1, 3600)
		time.Sleep(15 * time.Second)
		release := make(chan struct{})
		m.net.Inject(fault.Once(fault.Puts("chunks/"), fault.Hold(release)))
		for i := range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			if _, err := m.term.KeepLease(ctx, &pb.LeaseKeepAliveRequest{ID: 1}); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("renewal %d: got %v, want no answer before the commit", i+1, err)
			}
			cancel()
		}
		close(release)
		m.mustRenew(1)
	})
}

// The short lease's renewals may be queued behind the one that waits, as on a replica of 0.6.0.
func TestNoLeaseExpiresWhileARenewalWaits(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m := newWorld(t).machine("a")
		m.mustStart()
		m.mustGrant(1, 3600)
		time.Sleep(15 * time.Second)
		m.mustGrant(2, 3)
		release := make(chan struct{})
		m.net.Inject(fault.Once(fault.Puts("chunks/"), fault.Hold(release)))
		time.AfterFunc(8*time.Second, func() { close(release) })
		m.mustRenew(1)
		m.mustRenew(2)
		time.Sleep(4 * time.Second)
		if n := m.term.leases.table.Len(); n != 1 {
			t.Errorf("%d leases remain, want the short one to expire once it isn't renewed", n)
		}
	})
}

func TestCostOfLeaseCheckpoints(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m := newWorld(t).machine("a")
		m.mustStart()
		m.mustGrant(1, 3600)
		writesInHalfAnHour := func() int {
			m.mustRenew(1)
			before := m.st.Tail().Revision
			time.Sleep(30 * time.Minute)
			return int(m.st.Tail().Revision - before)
		}
		m.mustGrant(2, 60)
		if n := writesInHalfAnHour(); n != 1 {
			t.Errorf("a renewed lease and a short one cause %d writes, want only the expiry", n)
		}
		for id := range int64(50) {
			m.mustGrant(10+id, 3600)
		}
		if n := writesInHalfAnHour(); n != 6 {
			t.Errorf("50 long leases cause %d writes, want one every five minutes", n)
		}
	})
}
