package trust

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const epoch = 3

// fixture is a cluster's bucket.
type fixture struct {
	*testing.T
	store    *fault.Store
	requests atomic.Int64
}

func inBubble(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) { test(newFixture(t)) })
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t}
	f.store = fault.New(memstore.New(time.Now), fault.Hook(func(*fault.Request) { f.requests.Add(1) }))
	f.setEpoch(epoch)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) setEpoch(e record.Epoch) {
	f.delete(registry.ClusterKey)
	_, err := registry.New(f.store, "demo").CreateCluster(f.Context(), registry.Beginning{Origin: 1, Epoch: e})
	f.must(err)
}

func (f *fixture) delete(key string) { f.must(f.store.Delete(f.Context(), key, objectstore.Always())) }

func (f *fixture) put(key string, cert *x509.Certificate) {
	_, err := f.store.Put(f.Context(), key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), objectstore.Always())
	f.must(err)
}

func (f *fixture) has(key string) bool {
	_, err := f.store.Stat(f.Context(), key)
	return err == nil
}

func (f *fixture) unpublished(cluster string, role identity.Role, name string) *Member {
	m, err := New(f.store, nil, identity.Identity{ClusterID: cluster, Role: role, Name: name}, identity.Options{})
	f.must(err)
	return m
}

func (f *fixture) published(role identity.Role, name string) *Member {
	m := f.unpublished("demo", role, name)
	f.must(m.Publish(f.Context()))
	return m
}

// run runs a member until the test ends. The channel gets its error.
func (f *fixture) run(m *Member) <-chan error {
	ended := make(chan error, 1)
	var wg sync.WaitGroup
	wg.Go(func() { ended <- m.Run(f.Context(), func() record.Epoch { return epoch }) })
	f.Cleanup(wg.Wait)
	return ended
}

func (m *Member) admit(other *Member) (context.Context, error) {
	return m.dir.Admit(other.Source.Identity(), other.Source.Certificate())
}

func (f *fixture) admitted(by, other *Member) context.Context {
	f.Helper()
	listed, err := by.admit(other)
	f.must(err)
	return listed
}

func (f *fixture) refused(by, other *Member, says string) {
	f.Helper()
	if _, err := by.admit(other); err == nil || !strings.Contains(err.Error(), says) {
		f.Errorf("%s: got %v, want a refusal that says %q", other.Source.Identity(), err, says)
	}
}

func passPolls(n time.Duration) {
	synctest.Sleep(n*PollInterval + 2*refreshPause)
}

func TestOnlyListedKeysAreAdmitted(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := f.published(identity.RolePeer, "a"), f.published(identity.RolePeer, "b")
		f.admitted(a, a)
		f.admitted(a, b)
		f.refused(a, f.unpublished("demo", identity.RolePeer, "c"), "there is no trust/peer/c")
		f.refused(a, f.unpublished("demo", identity.RolePeer, "b"), "has another key")
		f.refused(a, f.unpublished("demo", identity.RoleAdmin, "b"), "there is no trust/admin/b")

		// Write access to one role's prefix doesn't allow impersonating another role, name or cluster.
		peer, foreign := f.unpublished("demo", identity.RolePeer, "e"), f.unpublished("other", identity.RolePeer, "f")
		for _, key := range []string{"trust/elector/e", "trust/peer/other", "trust/compactor/e", "trust/peer/e.crt"} {
			f.put(key, peer.Source.Certificate())
		}
		f.put("trust/peer/f", foreign.Source.Certificate())
		f.refused(a, peer, "there is no trust/peer/e")
		f.refused(a, foreign, "trust/peer/f")
		f.admitted(a, b)
	})
}

func TestNoPrivateKeyInTheBucket(t *testing.T) {
	f := newFixture(t)
	f.published(identity.RolePeer, "a")
	b, _, err := objectstore.ReadAll(t.Context(), f.store, "trust/peer/a", maxCertificate)
	f.must(err)
	if block, rest := pem.Decode(b); block == nil || block.Type != "CERTIFICATE" || len(rest) > 0 {
		t.Errorf("the object is\n%s", b)
	}
}

func TestUnknownKeysCostOneReadASecond(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.published(identity.RolePeer, "a")
		const seconds = 10
		end, before := time.Now().Add(seconds*time.Second), f.requests.Load()
		var wg sync.WaitGroup
		for i := range 20 {
			unknown := f.unpublished("demo", identity.RolePeer, fmt.Sprint("unknown-", i))
			wg.Go(func() {
				for time.Now().Before(end) {
					f.refused(a, unknown, "there is no")
				}
			})
		}
		time.Sleep(seconds * time.Second / 2)
		f.admitted(a, f.published(identity.RolePeer, "b")) // a real peer is still admitted, with one put and one get
		wg.Wait()
		if got := f.requests.Load() - before; got > seconds+2+2 {
			f.Errorf("%d requests in %d s", got, seconds)
		}
	})
}

func TestStartingTogether(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, began := f.unpublished("demo", identity.RolePeer, "a"), time.Now()
		a.StartsWithOthers()
		for i, want := range []time.Duration{0, 0, 0, refreshPause} {
			f.admitted(a, f.published(identity.RolePeer, strings.Repeat("b", i+1)))
			if got := time.Since(began); got != want {
				f.Errorf("peer %d is admitted after %v, want %v", i, got, want)
			}
		}
	})
}

func TestRestartWithANewKey(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, old := f.published(identity.RolePeer, "a"), f.published(identity.RolePeer, "b")
		listed := f.admitted(a, old)
		time.Sleep(time.Second)
		restarted := f.published(identity.RolePeer, "b")
		f.admitted(a, restarted)
		if listed.Err() == nil {
			f.Error("the old key's connections stay open")
		}
		f.refused(a, old, "has another key")

		// If the old process is still alive, only it exits, and it leaves the new certificate in place.
		oldEnded, newEnded := f.run(old), f.run(restarted)
		passPolls(2)
		if len(newEnded) > 0 || len(oldEnded) == 0 || !errors.Is(<-oldEnded, ErrReplaced) {
			f.Fatal("not exactly the older process has ended")
		}
		old.Leave(f.Context())
		if !f.has("trust/peer/b") {
			f.Error("the old process deleted its successor's certificate")
		}
	})
}

func TestRevocation(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b, idle := f.published(identity.RolePeer, "a"), f.published(identity.RolePeer, "b"), f.published(identity.RoleElector, "e")
		listed := f.admitted(a, b)
		f.run(a)
		ended := f.run(b)
		f.delete("trust/peer/b")
		f.delete("trust/elector/e") // a has read this certificate, but has never connected to its owner
		passPolls(1)
		if listed.Err() == nil {
			f.Error("its connections stay open")
		}
		f.refused(a, b, "revoked")
		f.refused(a, idle, "revoked")
		if len(ended) == 0 || !errors.Is(<-ended, ErrRevoked) || f.has("trust/peer/b") {
			f.Error("the revoked process continues")
		}
	})
}

func TestBucketAway(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := f.published(identity.RolePeer, "a"), f.published(identity.RolePeer, "b")
		listed := f.admitted(a, b)
		c, ended := f.published(identity.RolePeer, "c"), f.run(a)
		f.store.Inject(fault.Fail(objectstore.ErrUnavailable))
		f.refused(a, c, "can't be read")
		passPolls(1000)
		if f.admitted(a, b); listed.Err() != nil || len(ended) > 0 {
			f.Error("a known certificate was dropped")
		}
		f.store.Heal()
		f.admitted(a, c)
	})
}

func TestBucketThatLostDataRevokesNobody(t *testing.T) {
	for name, accident := range map[string]func(f *fixture, earlier *Member){
		"emptied":                   func(f *fixture, _ *Member) { f.delete(registry.ClusterKey); f.delete("trust/peer/a") },
		"a copy without the object": func(f *fixture, _ *Member) { f.setEpoch(epoch - 1); f.delete("trust/peer/a") },
		"a copy with an older key":  func(f *fixture, earlier *Member) { f.put("trust/peer/a", earlier.Source.Certificate()) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				earlier := f.published(identity.RolePeer, "a")
				time.Sleep(time.Minute)
				a := f.published(identity.RolePeer, "a")
				ended := f.run(a)
				accident(f, earlier)
				passPolls(1)
				f.admitted(f.published(identity.RoleAdmin, "rescuer"), a)
				if f.admitted(a, a); len(ended) > 0 {
					f.Errorf("it ended: %v", <-ended)
				}
			})
		})
	}
}

func TestAdminKeysLastMinutes(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.published(identity.RolePeer, "a")
		running, killed := f.published(identity.RoleAdmin, "running"), f.published(identity.RoleAdmin, "killed")
		stays, ends := f.admitted(a, running), f.admitted(a, killed)
		f.run(a)
		f.run(running)
		time.Sleep(4 * AdminValidity)
		if stays.Err() != nil || ends.Err() == nil {
			f.Errorf("the connections of a running command: %v; of a killed one: %v", stays.Err(), ends.Err())
		}
		f.refused(a, killed, "expired")

		next := f.published(identity.RoleAdmin, "next")
		f.must(next.Tidy(f.Context()))
		next.Leave(f.Context())
		for key, want := range map[string]bool{"trust/peer/a": true, "trust/admin/running": true, "trust/admin/killed": false, "trust/admin/next": false} {
			if f.has(key) != want {
				f.Errorf("%s is there: %t", key, !want)
			}
		}
	})
}

func TestIdleCost(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := f.published(identity.RolePeer, "a"), f.published(identity.RolePeer, "b")
		f.admitted(a, b)
		var trace fault.Trace
		f.store.Inject(trace.Fault())
		f.run(a)
		passPolls(6)
		if got := trace.String(); strings.Count(got, "stat") != 12 || len(trace.Lines()) != 12 {
			f.Errorf("a minute's requests:\n%s", got)
		}
	})
}

func FuzzParseEntry(f *testing.F) {
	m, err := New(nil, nil, identity.Identity{ClusterID: "demo", Role: identity.RolePeer, Name: "a"}, identity.Options{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add("trust/peer/a", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.Source.Certificate().Raw}))
	f.Fuzz(func(t *testing.T, key string, b []byte) {
		if cert, err := parseEntry("demo", key, b); err == nil && "netsy://demo/"+strings.TrimPrefix(key, Prefix) != cert.URIs[0].String() {
			t.Errorf("%s admits %s", key, cert.URIs[0])
		}
	})
}

func TestPreloadSparesTheHandshakeItsRequests(t *testing.T) {
	inBubble(t, func(f *fixture) {
		node, admin := f.published(identity.RolePeer, "a"), f.published(identity.RoleAdmin, "alice")
		f.must(admin.Preload(f.Context()))
		before := f.requests.Load()
		_, err := admin.dir.Admit(node.Source.Identity(), node.Source.Certificate())
		f.must(err)
		if n := f.requests.Load() - before; n != 0 {
			f.Errorf("the handshake made %d requests, want none", n)
		}
	})
}
