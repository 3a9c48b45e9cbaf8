package compactor

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

// To take a snapshot out of an archive class, an operator copies it onto itself, and the store dates it anew.
func TestRewrittenSnapshotsKeepTheirDays(t *testing.T) {
	const days = 6
	for _, rewritten := range []int{4, days} {
		t.Run(fmt.Sprint("the oldest ", rewritten), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				time.Sleep(time.Until(w.clock))
				pass := func(d time.Duration) { time.Sleep(d); w.pass(d) }
				c := w.compactor(withReach)
				w.term()
				for range days {
					pass(day)
					w.write(1)
					w.once(c)
				}
				dailies := keysOf(t, w.mem, objectlog.SnapshotPrefix)
				if len(dailies) != days {
					t.Fatalf("the snapshots are %v, want one for each of %d days", dailies, days)
				}
				pass(time.Hour)
				for _, rev := range dailies[:rewritten] {
					key := objectlog.SnapshotKey(record.Revision(rev))
					body, _, err := objectstore.ReadAll(w.ctx(), w.mem, key, 1<<20)
					w.must(err)
					w.must(w.mem.Delete(w.ctx(), key, objectstore.Always()))
					_, err = w.mem.Put(w.ctx(), key, body, objectstore.IfAbsent())
					w.must(err)
				}
				pass(2 * retention)
				if plan, err := w.compactor(withReach).Plan(w.ctx()); err != nil || slices.ContainsFunc(plan.Steps, deletesSnapshot) {
					t.Errorf("a dry run plans %v (error: %v), want all snapshots kept", plan.Steps, err)
				}
				w.once(c)
				if left := keysOf(t, w.mem, objectlog.SnapshotPrefix); !slices.Equal(left, dailies) {
					t.Errorf("the snapshots are %v, want all of %v", left, dailies)
				}

				for range 9 {
					pass(day)
					w.write(1)
					w.once(c)
				}
				if left := keysOf(t, w.mem, objectlog.SnapshotPrefix); left[0] <= dailies[days-1] {
					t.Errorf("nine days later the snapshots are %v, want none of %v", left, dailies)
				}
			})
		})
	}
}

// An operator disables the KMS key of an old snapshot. The bucket then refuses to serve it, but can still delete it.
func TestRefusedSnapshotAgesOut(t *testing.T) {
	w := newWorld(t)
	w.term()
	for range 4 {
		w.write(1)
		w.once(w.compactor(nil))
	}
	before := keysOf(t, w.mem, objectlog.SnapshotPrefix)
	if len(before) != 4 {
		t.Fatalf("the snapshots are %v, want four", before)
	}
	w.pass(2 * retention)
	oldest := objectlog.SnapshotKey(record.Revision(before[0]))
	w.once(w.compactor(func(o *Options) {
		o.Store = fault.New(w.mem, fault.If(fault.Ops(oldest, "get"), fault.Fail(objectstore.ErrPermanent)))
	}))
	if left := keysOf(t, w.mem, objectlog.SnapshotPrefix); !slices.Equal(left, before[2:]) {
		t.Errorf("the snapshots are %v, want the last two of %v", left, before)
	}
}

func deletesSnapshot(s Step) bool { return s.Action == DeleteSnapshot }
