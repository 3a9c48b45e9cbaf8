package lease

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// primary is a fake sequencer that holds keys and deletes them on request.
type primary struct {
	t       *testing.T
	e       *Expirer
	started time.Time
	mu      sync.Mutex
	keys    map[string]int64
	deleted map[string]time.Duration // since started
	fail    error
	busy    int
	most    int
	calls   int
}

// term starts an Expirer over keys, as a new Primary does.
func term(t *testing.T, keys map[string]int64, opts ...Option) *primary {
	p := &primary{t: t, keys: keys, deleted: map[string]time.Duration{}, started: time.Now()}
	p.e = NewExpirer(p.started, p.expire, opts...)
	for k, l := range keys {
		p.e.Attach([]byte(k), l)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); p.e.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return p
}

func (p *primary) expire(ctx context.Context, lease int64) error {
	p.mu.Lock()
	p.busy++
	p.calls++
	p.most = max(p.most, p.busy)
	p.mu.Unlock()
	time.Sleep(10 * time.Millisecond) // a commit
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy--
	if p.fail != nil {
		return p.fail
	}
	for {
		end, err := endPart(p.e, lease, true)
		if errors.Is(err, ErrLeaseNotFound) {
			return nil
		}
		for _, k := range end.Keys {
			if p.keys[k] != lease {
				p.t.Errorf("%s holds %d, not %d", k, p.keys[k], lease)
			}
			delete(p.keys, k)
			p.deleted[k] = time.Since(p.started)
			p.e.Observe([]*mvccpb.Event{{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte(k)}}})
		}
		if end.Last {
			return nil
		}
	}
}

// endPart ends the next part of a lease at revision 100, and returns it.
func endPart(e *Expirer, id int64, expired bool) (part Part, err error) {
	err = e.End(id, expired, func(p *Part) (record.Revision, error) {
		part = *p
		return 100, nil
	})
	return part, err
}

// nextPart returns the next part of a lease without ending it, by failing the write.
func nextPart(e *Expirer, id int64, expired bool) (part Part, err error) {
	failed := errors.New("the disk fails")
	err = e.End(id, expired, func(p *Part) (record.Revision, error) {
		part = *p
		return 0, failed
	})
	if errors.Is(err, failed) {
		err = nil
	}
	return part, err
}

func (p *primary) put(key string, lease int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ev := &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte(key), Lease: lease}}
	if was, ok := p.keys[key]; ok {
		ev.PrevKv = &mvccpb.KeyValue{Key: []byte(key), Lease: was}
	}
	p.keys[key] = lease
	p.e.Observe([]*mvccpb.Event{ev})
}

func (p *primary) grant(ttl int64) int64 {
	p.t.Helper()
	id, granted, err := p.e.Grant(ttl)
	if err != nil || granted != max(ttl, 2) {
		p.t.Fatalf("granted %d of %d: %v", granted, ttl, err)
	}
	return id
}

func (p *primary) setFail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fail = err
}

func (p *primary) attempts() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls
}

// at returns when key was deleted, in whole seconds, -1 if it wasn't.
func (p *primary) at(key string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d, ok := p.deleted[key]; ok {
		return int(d / time.Second)
	}
	return -1
}

func (p *primary) expect(key string, at int) {
	p.t.Helper()
	synctest.Wait()
	if got := p.at(key); got != at {
		p.t.Errorf("%s: deleted at %d s, want %d", key, got, at)
	}
}

func inBubble(t *testing.T, f func(t *testing.T)) { t.Helper(); synctest.Test(t, f) }

func TestKeysGoWithTheirLease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		time.Sleep(3 * time.Second)
		short, long := p.grant(1), p.grant(10)
		p.put("a", short)
		p.put("b", short)
		p.put("c", long)
		p.put("d", 0)
		time.Sleep(time.Minute)
		p.expect("a", 5)
		p.expect("b", 5)
		p.expect("c", 13)
		p.expect("d", -1)
	})
}

func TestAnotherPutRearms(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		for range 5 { // renewed, as kube-apiserver does: a new lease each time
			p.put("master", p.grant(15))
			time.Sleep(10 * time.Second)
		}
		p.put("freed", p.grant(15))
		p.put("freed", 0)
		time.Sleep(time.Hour)
		p.expect("master", 55)
		p.expect("freed", -1)
		if n := p.attempts(); n != 1 {
			t.Errorf("%d deletions were tried, want 1", n)
		}
	})
}

func TestEarlierLeasesCountFromTheTermsStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := term(t, map[string]int64{})
		time.Sleep(time.Hour)
		id := old.grant(20)
		time.Sleep(15 * time.Second)
		p := term(t, map[string]int64{"a": id})
		time.Sleep(19 * time.Second)
		if err := p.e.Valid(id); err != nil {
			t.Error(err)
		}
		p.put("b", id)
		time.Sleep(time.Minute)
		p.expect("a", 20)
		p.expect("b", 20)
		if err := p.e.Valid(id); !errors.Is(err, ErrLeaseNotFound) {
			t.Errorf("got %v", err)
		}
	})
}

func TestValid(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		time.Sleep(time.Minute)
		id := p.grant(30)
		for _, bad := range []int64{0, -4, 12345, id ^ 1<<62 | -1<<63} {
			if err := p.e.Valid(bad); !errors.Is(err, ErrLeaseNotFound) {
				t.Errorf("%d: %v", bad, err)
			}
		}
		time.Sleep(30*time.Second - 1)
		if err := p.e.Valid(id); err != nil {
			t.Error(err)
		}
		synctest.Sleep(1 * time.Nanosecond)
		if err := p.e.Valid(id); !errors.Is(err, ErrLeaseNotFound) {
			t.Errorf("got %v", err)
		}
		p.put("late", id) // evaluated in time, committed too late
		time.Sleep(time.Second)
		p.expect("late", 90)
	})
}

func TestGrantBounds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		for _, ttl := range []int64{MaxTTL + 1, 1 << 62} {
			if _, _, err := p.e.Grant(ttl); !errors.Is(err, ErrLeaseTTLTooLarge) {
				t.Errorf("%d: %v", ttl, err)
			}
		}
		for _, ttl := range []int64{-5, 0, 1, 2, MaxTTL} {
			p.grant(ttl)
		}
	})
}

func TestIDsAreUniqueAndForgotten(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		seen := map[int64]bool{}
		for range maxIdle {
			id := p.grant(5)
			if _, err := Parse(id); err != nil || seen[id] {
				t.Fatalf("%d: %v, seen %v", id, err, seen[id])
			}
			seen[id] = true
		}
		if _, _, err := p.e.Grant(5); !errors.Is(err, ErrTooManyLeases) {
			t.Errorf("got %v", err)
		}
		synctest.Sleep(5 * time.Second)
		if n := len(p.e.table.leases); n != 0 {
			t.Errorf("%d leases stay behind", n)
		}
		if id := p.grant(5); seen[id] {
			t.Error("an id was used twice")
		}
	})
}

func TestFailuresAreRepeated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		p.setFail(errors.New("object storage is unavailable"))
		for i := range 200 {
			p.put(fmt.Sprint(i), p.grant(2))
		}
		time.Sleep(10 * time.Second)
		p.setFail(nil)
		time.Sleep(3 * time.Second)
		for i := range 200 {
			if at := p.at(fmt.Sprint(i)); at < 10 || at > 12 {
				t.Errorf("%d: deleted at %d", i, at)
			}
		}
		if n := p.attempts(); n > 200*12 {
			t.Errorf("%d attempts in 13 s", n)
		}
		if p.most > maxInFlight || p.most < 2 {
			t.Errorf("%d deletions at once, want many, at most %d", p.most, maxInFlight)
		}
	})
}

func TestLargeLease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		id := p.grant(2)
		n := 2*defaultPartKeys + 7
		for i := range n {
			p.put(fmt.Sprint(i), id)
		}
		if end, err := nextPart(p.e, id, false); err != nil || len(end.Keys) != defaultPartKeys || end.Last || !slices.IsSorted(end.Keys) {
			t.Errorf("%d keys at once, last %v: %v", len(end.Keys), end.Last, err)
		}
		synctest.Sleep(3 * time.Second)
		if len(p.deleted) != n || p.calls != 1 {
			t.Errorf("%d of %d deleted, in %d attempts", len(p.deleted), n, p.calls)
		}
		if len(p.e.table.leases) != 0 || len(p.e.table.keys) != 0 {
			t.Error("something stays behind")
		}
	})
}

// A part is limited by the size of its keys as well as by their number.
func TestLongKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		id := p.grant(2)
		long := strings.Repeat("k", maxKeyBytes/4)
		for i := range 6 {
			p.put(fmt.Sprint(i, long), id)
		}
		if end, err := nextPart(p.e, id, false); err != nil || len(end.Keys) != 4 || end.Last {
			t.Errorf("%d keys at once, last %v: %v", len(end.Keys), end.Last, err)
		}
	})
}

// A delete event detaches the key, whatever its lease fields are.
func TestDeletionsDetach(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		id := p.grant(2)
		p.put("a", id)
		p.e.Observe([]*mvccpb.Event{{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("a"), Lease: id}}})
		time.Sleep(time.Minute)
		if n := p.attempts(); n != 0 {
			t.Errorf("%d deletions of a key that is gone", n)
		}
	})
}

// An earlier Primary may have granted the id that would come next.
func TestIDsOfEarlierTermsAreNotReused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		earlier := term(t, map[string]int64{}).grant(5)
		p := term(t, map[string]int64{"a": earlier})
		p.e.serial = (ID(earlier).second()-1)<<sequenceBits + int64(uint8(earlier)) - 1
		if id := p.grant(5); id == earlier {
			t.Error("the lease of another key was granted")
		}
	})
}

func TestForeignIDsAreLeftAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{"imported": 42})
		time.Sleep(200 * 24 * time.Hour)
		p.expect("imported", -1)
		if n := len(p.e.unreadable); n != 1 {
			t.Errorf("%d unreadable keys", n)
		}
		p.put("imported", 0)
		if n := len(p.e.unreadable); n != 0 {
			t.Errorf("%d unreadable keys", n)
		}
	})
}

func TestRunStopsWhileDeleting(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		stuck := make(chan struct{})
		e := NewExpirer(time.Now(), func(ctx context.Context, _ int64) error {
			close(stuck)
			<-ctx.Done()
			return ctx.Err()
		})
		id, _, err := e.Grant(2)
		if err != nil {
			t.Fatal(err)
		}
		e.Attach([]byte("a"), id)
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		go func() { defer close(done); e.Run(ctx) }()
		<-stuck
		cancel()
		<-done
	})
}

// A recorded lease lasts its full TTL after each renewal, with or without keys, and is removed only by End.
func TestRecordedLeases(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{})
		grant := func(id, ttl int64) int64 {
			t.Helper()
			id, ttl, err := p.e.Prepare(id, ttl, "")
			if err != nil {
				t.Fatal(err)
			}
			p.e.Granted(id, ttl, 7, "")
			return id
		}
		own, any := grant(42, 10), grant(0, 1)
		if _, err := Parse(any); own != 42 || err == nil {
			t.Errorf("ids %d and %d", own, any)
		}
		if _, _, err := p.e.Prepare(42, 10, ""); !errors.Is(err, ErrLeaseExists) {
			t.Error(err)
		}
		if _, _, err := p.e.Prepare(43, maxRecordedTTL+1, ""); !errors.Is(err, ErrLeaseTTLTooLarge) {
			t.Error(err)
		}
		if all := p.e.All(); !slices.Equal(all, []int64{any, own}) {
			t.Errorf("leases %v", all)
		}
		p.put("b", own)
		p.put("a", own)
		for range 5 {
			time.Sleep(8 * time.Second)
			if ttl, at, err := p.e.Renew(own); err != nil || ttl != 10 || at != 7 {
				t.Fatal(ttl, at, err)
			}
		}
		if _, _, err := p.e.Renew(any); !errors.Is(err, ErrLeaseNotFound) || p.calls != 1 {
			t.Errorf("an idle lease ran out 38 s ago: %v, %d attempts to end it", err, p.calls)
		}
		time.Sleep(4 * time.Second)
		if got, err := p.e.Status(own, true); err != nil || got.TTL != 10*time.Second || got.Remaining != 6*time.Second || !slices.Equal(got.Keys, []string{"a", "b"}) {
			t.Errorf("%+v, %v", got, err)
		}
		if _, err := nextPart(p.e, own, true); !errors.Is(err, ErrLeaseNotFound) {
			t.Errorf("it has 6 s left: %v", err)
		}
		time.Sleep(time.Minute)
		p.expect("a", 50)
		p.expect("b", 50)
		if _, err := p.e.Status(own, false); !errors.Is(err, ErrLeaseNotFound) || len(p.e.table.leases) != 0 {
			t.Error(err)
		}
	})
}

// The next Primary resets each recorded lease to its full TTL. Once leases are recorded, an id without a record is
// valid only while keys are attached to it, so a revoked lease never comes back.
func TestRestoredLeases(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := term(t, map[string]int64{})
		attached, idle := old.grant(10), old.grant(10)
		p := term(t, map[string]int64{"a": attached})
		p.e.Restore(record.Lease{ID: 42, TTL: 10, Created: 7, At: 7})
		if err := errors.Join(p.e.Valid(attached), p.e.Valid(idle), p.e.Valid(42)); err != nil {
			t.Error(err)
		}
		p.e.Record()
		if err := errors.Join(p.e.Valid(attached), p.e.Valid(42)); err != nil || !p.e.Recorded() {
			t.Error(err)
		}
		if err := p.e.Valid(idle); !errors.Is(err, ErrLeaseNotFound) {
			t.Error(err)
		}
		p.put("b", 42)
		time.Sleep(time.Minute)
		p.expect("a", 10)
		p.expect("b", 10)
	})
}

// Writes that have nothing to do with leases take no lock.
func TestConcerns(t *testing.T) {
	kv := func(lease int64) *mvccpb.KeyValue { return &mvccpb.KeyValue{Lease: lease} }
	for _, c := range []struct {
		ev   *mvccpb.Event
		want bool
	}{
		{&mvccpb.Event{Kv: kv(0)}, false},
		{&mvccpb.Event{Kv: kv(0), PrevKv: kv(0)}, false},
		{&mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv(0), PrevKv: kv(0)}, false},
		{&mvccpb.Event{Kv: kv(1)}, true},
		{&mvccpb.Event{Kv: kv(0), PrevKv: kv(1)}, true},
		{&mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv(0), PrevKv: kv(1)}, true},
		{&mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv(0)}, true},
	} {
		if got := affectsLease(c.ev); got != c.want {
			t.Errorf("%v: %v", c.ev, got)
		}
	}
}

func TestBounds(t *testing.T) {
	e := NewExpirer(time.Now(), nil)
	id, _, err := e.Grant(60)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ key, first, last string }{{"m", "m", "m"}, {"x", "m", "x"}, {"b", "b", "x"}, {"n", "b", "x"}} {
		e.Attach([]byte(c.key), id)
		if first, last := e.Bounds(id); first != c.first || last != c.last {
			t.Errorf("with %s: from %s to %s, want from %s to %s", c.key, first, last, c.first, c.last)
		}
	}
}

// Once part of a lease has been deleted, the lease can't be revived, and the rest is deleted without another request.
func TestEndingIsFinal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := term(t, map[string]int64{}, WithPartKeys(1))
		p.e.Granted(42, 3600, 7, "")
		for _, key := range []string{"a", "b", "c"} {
			p.put(key, 42)
		}
		if _, err := nextPart(p.e, 42, false); err != nil {
			t.Fatal(err)
		}
		if _, _, err := p.e.Renew(42); err != nil {
			t.Errorf("after a write that failed: %v", err)
		}
		first, err := endPart(p.e, 42, false)
		if want := (record.Lease{ID: 42, TTL: 3600, Created: 7, At: 7}); err != nil || first.Last || first.Lease != want {
			t.Fatal(first, err)
		}
		if _, _, err := p.e.Renew(42); !errors.Is(err, ErrLeaseNotFound) {
			t.Errorf("renewed: %v", err)
		}
		if err := p.e.Valid(42); !errors.Is(err, ErrLeaseNotFound) {
			t.Errorf("given to another key: %v", err)
		}
		if _, _, err := p.e.Prepare(42, 60, ""); !errors.Is(err, ErrLeaseExists) {
			t.Errorf("granted again: %v", err)
		}
		if next, err := nextPart(p.e, 42, true); err != nil || next.Lease != (record.Lease{ID: 42, Created: 7, At: 100}) {
			t.Error(next, err)
		}
		synctest.Sleep(2 * retryDelay)
		if len(p.deleted) != 3 || p.e.Len() != 0 {
			t.Errorf("deleted: %v; %d leases are left", p.deleted, p.e.Len())
		}
	})
}

// Terms that begin with the same history at the same time, as after a restore, give out different ids.
func TestIDsDependOnNoHistoryAndNoClock(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		given := map[int64]bool{}
		for range 3 {
			e := NewExpirer(time.Now(), nil)
			for range 300 {
				recorded, _, err1 := e.Prepare(0, 60, "")
				bare, _, err2 := e.Grant(60)
				if err := errors.Join(err1, err2); err != nil || given[recorded] || given[bare] || recorded <= 0 {
					t.Fatalf("ids %x and %x: %v", recorded, bare, err)
				}
				given[recorded], given[bare] = true, true
			}
		}
	})
}

func TestSerialsWrap(t *testing.T) {
	e := NewExpirer(time.Now(), nil)
	e.serial = serials - 2
	for range 3 {
		if _, err := Parse(e.nextID(60)); err != nil {
			t.Error(err)
		}
	}
}

func TestSharesOfUsers(t *testing.T) {
	e := NewExpirer(time.Now(), nil)
	var last int64
	take := func(owner string, most int) (n int) {
		for ; n < most; n++ {
			id, ttl, err := e.Prepare(0, 3600, owner)
			if errors.Is(err, ErrTooManyLeases) {
				break
			}
			e.Granted(id, ttl, 7, owner)
			last = id
		}
		return n
	}
	want := func(what string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %d leases, want %d", what, got, want)
		}
	}
	want("a greedy user", take("greedy", maxIdle+1), maxIdle)
	e.Attach([]byte("k"), last)
	want("after one of them got a key", take("greedy", 2), 1)
	if _, err := endPart(e, last, false); err != nil {
		t.Fatal(err)
	}
	want("after one was revoked", take("greedy", 2), 1)
	want("another user", take("modest", 10), 10)
	e.Disown("greedy")
	want("a new user of the same name", take("greedy", 10), 10)
	want("who may write all keys", take("", maxIdle+1), maxIdle+1)
}

// A lease without a record lasts as long as a key holds it, even one that is not attached yet.
func TestIndexingForgetsNoLease(t *testing.T) {
	id := int64(makeID(1, 60, 0))
	e := NewExpirer(time.Now(), nil)
	e.Record()
	e.BeginIndexing()
	e.Attach([]byte("first"), id)
	e.Observe([]*mvccpb.Event{{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("first")}}})
	if err := e.Valid(id); err != nil {
		t.Errorf("%v, want the lease to stay valid", err)
	}
}
