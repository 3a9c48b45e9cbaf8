package primary

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

const (
	heartbeatDelay = 750 * time.Millisecond
	leaseKey       = "/registry/leases/kube-system/scheduler"
)

// withHeartbeatDelay starts a lone node, and returns its live setting.
func withHeartbeatDelay(t *testing.T) (*machine, *atomic.Int64) {
	m, delay := newWorld(t).machine("a"), new(atomic.Int64)
	delay.Store(int64(heartbeatDelay))
	m.quorum = -1
	m.tune = func(c *Config) {
		base := c.Settings
		c.Live = func() Settings {
			s := base
			s.Durability.HeartbeatDelay = time.Duration(delay.Load())
			return s
		}
	}
	m.mustStart()
	return m, delay
}

// renew writes a Lease object of the given duration, and returns how long that took.
func (m *machine) renew(key string, lease time.Duration) time.Duration {
	const leaseDurationSeconds = 2
	object := kubetest.Object{Kind: "Lease", Spec: kubetest.Number(leaseDurationSeconds, int64(lease.Seconds()))}
	began := time.Now()
	if _, err := m.term.Put(context.Background(), &pb.PutRequest{Key: []byte(key), Value: []byte(object.Protobuf())}); err != nil {
		m.w.t.Error(err)
	}
	return time.Since(began)
}

func TestShortLeasesDontWait(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m, _ := withHeartbeatDelay(t)
		m.renew(leaseKey, usualLease)
		for seconds, want := range map[time.Duration]time.Duration{0: 0, 3: 0, 14: 0, 15: heartbeatDelay, 40: heartbeatDelay} {
			if took := m.renew(leaseKey, seconds*time.Second); took != want {
				t.Errorf("a Lease of %d s was renewed in %v, want %v", seconds, took, want)
			}
		}
	})
}

func TestOnlyHeartbeatsWait(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m, _ := withHeartbeatDelay(t)
		for key, want := range map[string]time.Duration{
			leaseKey: heartbeatDelay,
			"/tenants/a/leases/kube-node-lease/node-1": heartbeatDelay,
			"/registry/masterleases/192.0.2.1":         heartbeatDelay,
			"/registry/pods/leases/web":                0,
			"/registry/example.com/leases/default/car": 0,
		} {
			if created, updated := m.renew(key, usualLease), m.renew(key, usualLease); created != 0 || updated != want {
				t.Errorf("%s: created in %v and updated in %v, want 0s and %v", key, created, updated, want)
			}
		}
		m.follow(ref(1))
		time.Sleep(5 * time.Second)
		if took := m.renew(leaseKey, usualLease); took != 0 {
			t.Errorf("with a quorum a heartbeat took %v, want no wait", took)
		}
	})
}

func TestWhatEndsTheWaitOfAHeartbeat(t *testing.T) {
	for name, event := range map[string]func(*machine){
		"another write": func(m *machine) { m.timedPut("other", 1) },
		"a stop":        func(m *machine) { _ = m.term.Drain(m.w.t.Context()) },
		"many heartbeats": func(m *machine) {
			var others sync.WaitGroup
			for range maxHeartbeats - 1 {
				others.Go(func() { m.renew(leaseKey, usualLease) })
			}
			others.Wait()
		},
	} {
		testutil.Bubble(t, func(t *testing.T) {
			const after = 100 * time.Millisecond
			m, _ := withHeartbeatDelay(t)
			m.renew(leaseKey, usualLease)
			took := make(chan time.Duration)
			go func() { took <- m.renew(leaseKey, usualLease) }()
			time.Sleep(after)
			event(m)
			if got := <-took; got != after {
				t.Errorf("%s: the heartbeat took %v, want %v", name, got, after)
			}
		})
	}
}

// Like client-go, six leaders wait two seconds after each answer. So they fall into step.
func TestHeartbeatsShareUploads(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		m, delay := withHeartbeatDelay(t)
		var uploads atomic.Int64
		m.net.Inject(fault.If(fault.Puts("chunks/"), fault.Hook(func(*fault.Request) { uploads.Add(1) })))
		inAMinute := func() int64 {
			var leaders sync.WaitGroup
			end := time.Now().Add(time.Minute)
			for i := range 6 {
				time.Sleep(330 * time.Millisecond)
				leaders.Go(func() {
					for time.Now().Before(end) {
						m.renew(fmt.Sprint(leaseKey, i), usualLease)
						time.Sleep(2 * time.Second)
					}
				})
			}
			leaders.Wait()
			return uploads.Swap(0)
		}
		if n, reported := inAMinute(), m.term.HeartbeatUploads(); n > 55 || reported != 0 {
			t.Errorf("%d uploads, of which %d are reported, want at most 55 and 0", n, reported)
		}
		delay.Store(0)
		if n, reported := inAMinute(), m.term.HeartbeatUploads(); n < 170 || reported < 160 || reported > 190 {
			t.Errorf("without the delay: %d uploads, of which %d are reported, want about 180", n, reported)
		}
		delay.Store(int64(heartbeatDelay))
		if reported := m.term.HeartbeatUploads(); reported != 0 {
			t.Errorf("%d uploads are reported just after the delay is set, want 0", reported)
		}
	})
}
