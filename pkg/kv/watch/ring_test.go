package watch

import (
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/record"
)

// The ring must hold the longest suffix of the added revisions that fits within its limits.
func TestRing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := ring{from: 1, limit: eventsSize{
			rapid.IntRange(1, 300).Draw(t, "events"), rapid.IntRange(1, 3000).Draw(t, "bytes"),
		}}
		var all []revision
		rev := record.Revision(0)
		for _, n := range rapid.SliceOfN(rapid.IntRange(1, 5), 0, 500).Draw(t, "sizes") {
			rev += record.Revision(n) // skip some revisions without events
			e := revision{rev: rev, events: make([]event, n), size: eventsSize{n, 10 * n}}
			r.add(e)
			all = append(all, e)
		}
		checkRing(t, &r, all, rev)
	})
}

func checkRing(t *rapid.T, r *ring, all []revision, rev record.Revision) {
	var held eventsSize
	kept := 0
	for _, a := range slices.Backward(all) {
		sum := held.plus(a.size)
		if sum.events > r.limit.events || sum.bytes > r.limit.bytes {
			break
		}
		held, kept = sum, kept+1
	}
	want := all[len(all)-kept:]
	if r.size != held {
		t.Fatalf("load is %v, want %v", r.size, held)
	}
	if kept < len(all) && r.from != all[len(all)-kept-1].rev+1 {
		t.Fatalf("covers from %d, but %d was dropped last", r.from, all[len(all)-kept-1].rev)
	}
	for from := r.from; from <= rev+1; from++ {
		for len(want) > 0 && want[0].rev < from {
			want = want[1:]
		}
		got := r.between(from, from+6)
		if n := firstAt(want, from+7); len(got) != n {
			t.Fatalf("since %d: got %d revisions, want %d", from, len(got), n)
		}
		if len(got) > 0 && got[0].rev != want[0].rev {
			t.Fatalf("since %d: the first revision is %d, want %d", from, got[0].rev, want[0].rev)
		}
		if !r.covers(from) {
			t.Fatalf("the ring doesn't cover revision %d, and should", from)
		}
	}
	if r.covers(r.from - 1) {
		t.Fatal("covers what it dropped")
	}
}

func TestEventForms(t *testing.T) {
	kv, prev := &mvccpb.KeyValue{Key: []byte("a")}, &mvccpb.KeyValue{Key: []byte("a"), Version: 1}
	ev := &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv, PrevKv: prev}
	e := newEvent(ev)
	if e.full != ev || ev.PrevKv != prev {
		t.Error("the event was changed")
	}
	if e.bare.PrevKv != nil || e.bare.Kv != kv || e.bare.Type != mvccpb.Event_DELETE {
		t.Errorf("bare is %v", e.bare)
	}
}

func TestQueueIsFirstInFirstOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q sendQueue
		pushed, popped := int64(0), int64(0)
		for _, push := range rapid.SliceOfN(rapid.Bool(), 0, 1000).Draw(t, "ops") {
			if push {
				q.push(item{id: pushed})
				pushed++
			} else if it, ok := q.pop(); ok != (popped < pushed) || ok && it.id != popped {
				t.Fatalf("popped %d, %v, want %d", it.id, ok, popped)
			} else if ok {
				popped++
			}
			if tail := q.tail(); (tail == nil) != (popped == pushed) || tail != nil && tail.id != pushed-1 {
				t.Fatal("wrong tail")
			}
		}
	})
}
