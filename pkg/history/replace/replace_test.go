package replace_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/history/replace"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/history/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	clusterID = "demo"
	good      = 3 // the revision to restore
	leaseTime = 2 * time.Second
)

// world is a cluster's bucket, and the destination of its restore.
type world struct {
	*buckettest.Fixture
	t      *testing.T
	into   objectstore.Store
	target restore.Target
	jump   bool
	keys   newbucket.Keys

	unlocked atomic.Pointer[time.Time] // when the old electors' lock was first deleted
}

// named gives a store another name.
type named struct {
	objectstore.Store
	name string
}

func (n named) String() string { return n.name }

func newWorld(t *testing.T) *world {
	w := &world{Fixture: buckettest.New(t), t: t, into: named{memstore.New(nil), "new"}, jump: true}
	w.Seal(1)
	w.Write("a", "b")
	w.Flush()
	w.Snapshot(0, good)
	w.Write("-a")
	w.Flush()
	w.Documents(clusterID, 1, 0)
	w.update(func(c *registry.Cluster) { c.LeaseTimeout, c.HistoryID = leaseTime, "old" })
	w.target.Revision = good
	return w
}

func (w *world) update(change func(*registry.Cluster)) {
	_, err := registry.New(w.Store, clusterID).UpdateCluster(w.t.Context(), func(c *registry.Cluster) error { change(c); return nil })
	testutil.Must(w.t, err)
}

func (w *world) cluster() registry.Cluster {
	c, err := registry.New(w.Store, clusterID).ClusterEvenIfRetired(w.t.Context())
	testutil.Must(w.t, err)
	return c
}

func (w *world) isRetired() bool { return w.cluster().Durability.Mode == registry.ModeRetired }

func (w *world) isFenced() bool {
	slot, err := w.Store.Stat(w.t.Context(), objectlog.ChunkKey(record.Revision(w.Sent+1)))
	if err != nil {
		return false
	}
	fenced, err := objectlog.HoldsFence(w.t.Context(), w.Store, slot)
	return fenced && err == nil
}

// restore runs one attempt. It fails the test if that uploads the snapshot while the old cluster could serve.
func (w *world) restore(faults ...fault.Fault) error {
	ctx := w.t.Context()
	noteUnlock := fault.If(fault.Ops(bucket.ElectorLockKey, "delete"), fault.Hook(func(*fault.Request) {
		w.unlocked.CompareAndSwap(nil, new(time.Now()))
	}))
	checkUpload := fault.If(fault.Puts(objectlog.SnapshotPrefix), fault.Hook(func(r *fault.Request) {
		if r.Key == objectlog.SnapshotKey(0) { // it only tries the permission
			return
		}
		if old := w.predecessor(); old == nil || !old.Retired {
			w.t.Errorf("nodes would refuse their disks: the snapshot is uploaded beside the predecessor %+v", old)
		}
		unlocked := w.unlocked.Load()
		leasesEnded := unlocked != nil && time.Since(*unlocked) >= leaderlock.DefaultTimeout+leaseTime
		if !w.isRetired() || !w.isFenced() || !leasesEnded {
			w.t.Errorf("the snapshot is uploaded too early: retired %t, fenced %t, leases ended %t", w.isRetired(), w.isFenced(), leasesEnded)
		}
	}))
	checkRetirement := fault.If(fault.Puts(registry.ClusterKey), fault.Hook(func(*fault.Request) {
		if w.predecessor() == nil {
			w.t.Error("the old cluster is stopped before its nodes are told to wait in the destination")
		}
	}))
	checkConsent := fault.If(fault.Puts(bucket.PredecessorKey), fault.Hook(func(r *fault.Request) {
		if !r.Cond.IsAbsent() && !w.isFenced() {
			w.t.Error("nodes are told to set their data aside before the old cluster has ended")
		}
	}))
	source := fault.New(w.Store, append(slices.Clone(faults), noteUnlock, checkRetirement)...)
	into := named{fault.New(w.into, append(slices.Clone(faults), checkUpload, checkConsent)...), w.into.String()}
	r, err := replace.Begin(ctx, replace.Options{
		Restore:   restore.Options{Source: source, Target: w.target, Jump: w.jump, Dir: w.t.TempDir()},
		ClusterID: clusterID, Into: newbucket.Bucket{Store: into}, Progress: newbucket.Quiet{},
	})
	if err != nil {
		return err
	}
	defer r.Draft.Close()
	return r.Finish(ctx, newbucket.FillOptions{Keys: w.keys})
}

func (w *world) predecessor() *bucket.Predecessor {
	return bucket.Inspect(w.t.Context(), w.into).Predecessor()
}

func (w *world) snapshots() []objectlog.File {
	files, err := bucket.Snapshots(w.t.Context(), w.into)
	testutil.Must(w.t, err)
	return files
}

// checkReplaced checks both buckets after a restore that has succeeded.
func (w *world) checkReplaced() {
	w.t.Helper()
	recorded := w.cluster().Move.Restore
	if files := w.snapshots(); len(files) != 1 || files[0].Revision != recorded.Origin || recorded.Kept != good {
		w.t.Errorf("the new bucket has %v, want only the snapshot of %+v, which keeps revision %d", files, recorded, good)
	}
	testutil.Equal(w.t, "whether the source is retired and fenced", w.isRetired() && w.isFenced(), true)
	testutil.Equal(w.t, "whether the source knows that the restore is finished", recorded.Published, true)
	testutil.Equal(w.t, "the predecessor", *w.predecessor(), bucket.Predecessor{Bucket: "faulty " + w.Store.String(), HistoryID: "old", Retired: true})
	verifytest.Check(w.t, w.Store)
	verifytest.Check(w.t, w.into)
}

// TestInterrupted ends an attempt at each of its requests to either bucket, and runs it again a minute
// later. The last request has no effect, takes effect unanswered, or arrives after the second attempt.
func TestInterrupted(t *testing.T) {
	for _, last := range []string{"lost", "unanswered", "late"} {
		for n, wasHit := int64(1), true; wasHit; n++ {
			t.Run(fmt.Sprint(last, n), func(t *testing.T) {
				wasHit = false
				synctest.Test(t, func(t *testing.T) { wasHit = interrupt(t, n, last) })
			})
		}
	}
}

// interrupt reports whether the first attempt has made n requests.
func interrupt(t *testing.T, n int64, last string) bool {
	w := newWorld(t)
	var requests atomic.Int64
	var late fault.Late
	die := func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		isRead := !fault.Ops("", "put", "delete")(r)
		if isRead && last != "lost" && requests.Load() < n { // a read has no effect in any case
			return next(ctx, r)
		}
		switch at := requests.Add(1); {
		case at < n:
			return next(ctx, r)
		case at == n && last == "unanswered":
			_, _ = fault.LostReply()(ctx, r, next)
		case at == n && last == "late":
			_, _ = late.Fault()(ctx, r, next)
		}
		return fault.Fail(objectstore.ErrPermanent)(ctx, r, next)
	}
	if err := w.restore(die); err == nil {
		w.checkReplaced()
	}
	if !w.isFenced() && late.Held() == 0 { // a Primary that knows nothing of the restore
		w.Write("c")
		w.Flush()
	}
	time.Sleep(time.Minute)
	testutil.Must(t, w.restore())
	_, _ = late.Land(t.Context()) // its condition may fail by now
	w.checkReplaced()
	return requests.Load() >= n
}

func TestSecondAttemptKeepsTheMoment(t *testing.T) {
	for _, jump := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.Unix(1_700_000_005, 0))) // the store's clock must agree with the records'
			w := newWorld(t)
			w.jump, w.target = jump, restore.Target{Time: w.Recs[good-1].CreatedAt}
			isUpload := func(r *fault.Request) bool { return fault.Puts(objectlog.SnapshotPrefix)(r) && r.Cond.IsAbsent() }
			err := w.restore(fault.If(isUpload, fault.Fail(objectstore.ErrPermanent)))
			testutil.ErrorIs(t, "the first attempt", err, backup.ErrUnfinished)
			w.target.Time = w.target.Time.Add(time.Hour) // as "10m ago" moves
			testutil.Must(t, w.restore())
			w.checkReplaced()
		})
	}
}

func (w *world) newKeys() newbucket.Keys {
	master, err := keyring.GenerateKeyFile(filepath.Join(w.t.TempDir(), "key"))
	testutil.Must(w.t, err)
	return newbucket.Keys{Master: master}
}

// The command that status prints to finish a restore lacks the first attempt's master key.
func TestSecondAttemptStaysEncrypted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		keys := w.newKeys()
		w.keys = keys
		err := w.restore(fault.If(fault.Ops(bucket.ElectorLockKey, "delete"), fault.Fail(objectstore.ErrPermanent)))
		testutil.ErrorIs(t, "the first attempt", err, backup.ErrUnfinished)
		w.keys = newbucket.Keys{}
		testutil.Contains(t, "an attempt without the key", fmt.Sprint(w.restore()), "--into-encryption-key")
		testutil.Equal(t, "the snapshots after that", len(w.snapshots()), 0)
		w.keys = keys
		testutil.Must(t, w.restore())
	})
}

func TestOnlyOneSuccessor(t *testing.T) {
	for name, change := range map[string]func(*world){
		"another bucket":   func(w *world) { w.into = named{memstore.New(nil), "other"} },
		"another revision": func(w *world) { w.target.Revision = good + 1 },
		"no jump":          func(w *world) { w.jump = false },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			testutil.Must(t, w.restore())
			change(w)
			testutil.Contains(t, name, fmt.Sprint(w.restore()), "retired in favour of a restore of revision 3 into new")
		})
	}
}

// The successor may have handed out the revisions after its origin.
func TestEmptiedDestinationIsNotFilledAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		testutil.Must(t, w.restore())
		w.into = named{memstore.New(nil), w.into.String()}
		testutil.Contains(t, "the second restore", fmt.Sprint(w.restore()), "finished earlier", "without --retire-source")
		testutil.Equal(t, "the snapshots after that", len(w.snapshots()), 0)
	})
}

func TestConcurrentRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		second := &world{Fixture: w.Fixture, t: t, into: named{memstore.New(nil), "other"}, target: w.target, jump: true}
		overtake := fault.Once(fault.Puts(registry.ClusterKey), fault.Hook(func(*fault.Request) { testutil.Must(t, w.restore()) }))
		if err := second.restore(overtake); err == nil || errors.Is(err, backup.ErrUnfinished) || len(second.snapshots()) > 0 {
			t.Errorf("the overtaken restore: got %v and %v, want a refusal and no snapshot", err, second.snapshots())
		}
		w.checkReplaced()
	})
}

// What can be known beforehand doesn't stop the old cluster.
func TestRefusalsLeaveTheCluster(t *testing.T) {
	deny := func(m fault.Match) func(*world) []fault.Fault {
		return func(*world) []fault.Fault { return []fault.Fault{fault.If(m, fault.Fail(objectstore.ErrPermanent))} }
	}
	for name, prepare := range map[string]func(*world) []fault.Fault{
		"no right to fence":   deny(fault.Puts(objectlog.ChunkPrefix)),
		"no right to unlock":  deny(fault.Ops("leader/", "delete")),
		"no right to retire":  deny(fault.Puts(registry.ClusterKey)),
		"no right to publish": deny(fault.Puts(objectlog.SnapshotPrefix)),
		"a used destination": func(w *world) []fault.Fault {
			_, err := w.into.Put(w.t.Context(), registry.MembersKey, []byte("{}"), objectstore.Always())
			testutil.Must(w.t, err)
			return nil
		},
		"a destination that ignores ranges": func(*world) []fault.Fault {
			isRange := func(r *fault.Request) bool { return r.Ranged && strings.HasPrefix(r.Key, "probe/") }
			return []fault.Fault{fault.If(isRange, fault.Hook(func(r *fault.Request) { r.Ranged = false }))}
		},
		"a keyring in the way of a plain result": func(w *world) []fault.Fault {
			_, err := w.newKeys().Install(w.t.Context(), w.into)
			testutil.Must(w.t, err)
			return nil
		},
		"another master key's keyring": func(w *world) []fault.Fault {
			_, err := w.newKeys().Install(w.t.Context(), w.into)
			testutil.Must(w.t, err)
			w.keys = w.newKeys()
			return nil
		},
		"a damaged last chunk": func(w *world) []fault.Fault {
			w.Put(objectlog.ChunkKey(good+1), []byte(strings.Repeat("x", 200)))
			return nil
		},
		"a quorum that doesn't answer, and may go on without the bucket": func(w *world) []fault.Fault {
			w.update(func(c *registry.Cluster) { c.Durability.Mode = registry.ModeQuorum })
			return nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			err := w.restore(prepare(w)...)
			if err == nil || errors.Is(err, backup.ErrUnfinished) || !w.cluster().Move.IsZero() || len(w.snapshots()) > 0 {
				t.Errorf("%s: got %v and %+v, want a refusal that changes nothing", name, err, w.cluster().Move)
			}
		})
	}
}

// status advises netsyctl init for a bucket without a history.
func TestInitLeavesAnInterruptedRestoreAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		err := w.restore(fault.If(fault.Ops(bucket.ElectorLockKey, "delete"), fault.Fail(objectstore.ErrPermanent)))
		testutil.ErrorIs(t, "the first attempt", err, backup.ErrUnfinished)
		err = newbucket.Init(t.Context(), w.into, nil, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{})
		testutil.Contains(t, "init", fmt.Sprint(err), "run that restore again")
		testutil.Must(t, w.restore())
	})
}

func TestOldNodesAreNamed(t *testing.T) {
	w := newWorld(t)
	for id, version := range map[string]protocol.Version{"old": protocol.V5, "new": protocol.V6} {
		doc := fmt.Appendf(nil, `{"cluster_id": %q, "node_id": %q, "incarnation": "i", "start_counter": 1, "version": "v", "start_id": "s", "seq": 1, "write_id": "w",
			"client_urls": ["https://a:1"], "peer_urls": ["https://a:2"], "protocol": {"seq": 1, "version": %d}}`, clusterID, id, version)
		w.Put(registry.NodeKey(id), doc)
	}
	r, err := replace.Begin(t.Context(), replace.Options{
		Restore:   restore.Options{Source: w.Store, Target: w.target, Dir: t.TempDir()},
		ClusterID: clusterID, Into: newbucket.Bucket{Store: w.into}, Progress: newbucket.Quiet{},
	})
	testutil.Must(t, err)
	defer r.Draft.Close()
	testutil.Equal(t, "is old named", slices.Contains(r.OldNodes, "old"), true)
	testutil.Equal(t, "is new named", slices.Contains(r.OldNodes, "new"), false)
}
