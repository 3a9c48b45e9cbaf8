package replication

import (
	"sync/atomic"
	"testing"

	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/record"
)

// An empty replica receives every record, and publishes the committed ones.
func TestFollowFromTheStart(t *testing.T) {
	p, r := newNode(t, "p"), newNode(t, "r")
	f := p.term(1)
	r.follow(1, newLink(t, f, "r")).mustAgree()
	r.awaitAck(f, 1)
	rev := p.write(100)
	r.awaitAck(f, rev)
	if got := r.st.Snapshot().Revision(); got > 1 {
		t.Fatalf("revision %d is published, nothing of it is committed", got)
	}
	p.commit()
	r.awaitPublished(rev)
	sameCopy(t, p, r)
	fs := f.Replicas()
	if len(fs) != 1 || fs[0].Ref != r.ref() || !fs[0].Connected || !fs[0].Healthy {
		t.Fatalf("%+v", fs)
	}
}

// A lagging replica counts as following once it has published everything committed before it connected.
func TestFollowingOnceCaughtUp(t *testing.T) {
	p, r := newNode(t, "p"), newNode(t, "r")
	f := p.term(1)
	rev := p.write(5000)
	p.commit()
	shown := make(chan record.Revision, 1)
	following := r.follow(1, newLink(t, f, "r"), func(c *FollowConfig) {
		c.Following = func() { shown <- r.st.Snapshot().Revision() }
	})
	following.mustAgree()
	select {
	case got := <-shown:
		if got < rev {
			t.Errorf("revision %d is shown, of %d", got, rev)
		}
	case <-following.done:
		t.Fatal(following.err)
	}
}

// Every message carries the Primary's quota usage.
func TestQuotaUse(t *testing.T) {
	p, r := newNode(t, "p"), newNode(t, "r")
	p.term(1)
	end := p.feed.cfg.End
	p.abdicate()
	var now atomic.Pointer[quota.Use]
	now.Store(&quota.Use{InUse: 1, Limit: 10})
	cfg := p.feedConfig(1, end)
	cfg.QuotaUse = func() quota.Use { return *now.Load() }
	f, err := NewFeed(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	p.feed = f
	told := make(chan quota.Use, 8)
	r.follow(1, newLink(t, f, "r"), func(c *FollowConfig) { c.QuotaUse = func(u quota.Use) { told <- u } }).mustAgree()
	for _, next := range []quota.Use{{InUse: 9, Limit: 10, Wanted: 2}, {}} {
		if use := <-told; use != *now.Load() {
			t.Errorf("it hears %+v, not %+v", use, *now.Load())
		}
		now.Store(&next)
	}
	if use := <-told; use != (quota.Use{}) {
		t.Errorf("it hears %+v of no quota", use)
	}
}

// Replicas, including those that connect later, learn why writes are blocked and when they resume.
func TestWritesWait(t *testing.T) {
	p := newNode(t, "p")
	f := p.term(1)
	told := map[string]chan string{}
	follow := func(id string) {
		told[id] = make(chan string, 8)
		r := newNode(t, id)
		r.follow(1, newLink(t, f, id), func(c *FollowConfig) { c.WritesWait = func(why string) { told[id] <- why } }).mustAgree()
	}
	follow("r1")
	f.WritesWait("full")
	if why := <-told["r1"]; why != "full" {
		t.Errorf("r1 hears %q", why)
	}
	follow("r2")
	if why := <-told["r2"]; why != "full" {
		t.Errorf("r2 hears %q", why)
	}
	f.WritesWait("")
	for id, c := range told {
		if why := <-c; why != "" {
			t.Errorf("%s hears %q", id, why)
		}
	}
}
