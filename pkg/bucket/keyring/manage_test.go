package keyring

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestChangeOfMasterKey(t *testing.T) {
	inFixture(t, func(f *fixture) {
		old, replacement, recovery := fileKey(1), fileKey(2), fileKey(3)
		a := f.node("a", old)
		f.elect(a.Ring)
		f.write(a.Ring)
		f.fails(f.open(old).RetireMaster(f.ctx, old.ID()), ErrNeeded, "last master key")
		f.add(f.open(old), recovery, KindRecovery)
		f.add(f.open(old), replacement, KindFile)
		if _, added, err := f.open(old).AddMaster(f.ctx, replacement, KindFile); added || err != nil {
			f.Errorf("added again: %v, %v", added, err)
		}
		admin := f.open(replacement)
		f.fails(admin.RetireMaster(f.ctx, old.ID()), ErrNeeded, "node a")
		a.stop(f.ctx)
		a = f.node("a", replacement)
		thief := f.open(old) // retains every secret that the old key gave access to
		f.fails(thief.RetireMaster(f.ctx, old.ID()), ErrNeeded, "this command")
		f.ok(admin.RetireMaster(f.ctx, old.ID()))
		if !f.status().Key(KeyActive).Exposed {
			f.Error("the data key is not marked as exposed")
		}
		id := f.rotate(admin) // without access to the recovery key
		f.write(a.Ring)

		f.ok(f.readLog(f.open(recovery)))
		_, err := Open(f.ctx, f.store, old)
		f.fails(err, ErrWrongKey, "recovery key "+recovery.ID())
		f.fails(f.readLog(thief), datafile.ErrKey, "master key was retired")
		for _, m := range f.document().Masters {
			if _, err := (&identity{m.ID, thief.identity.private}).open(f.document()); err == nil {
				f.Errorf("the old key opens the secrets of %s", m)
			}
		}

		// The thief uses the old signer to forge a version that includes the retired master key.
		v := thief.view.Load()
		forged := draftAfter(v.doc, v.secrets)
		forged.Seq, forged.DataKeys = 99, f.document().successor().DataKeys
		forged.stage(newSecret())
		forged.activate()
		f.ok(forged.seal())
		f.put(Key, forged.raw)
		time.Sleep(2 * maxAge)
		if key, err := a.WriteKey(f.ctx); err != nil || key.ID() != id {
			f.Errorf("%v, %v", key, err)
		}
	})
}

func TestProcessThatWasKilledOrPaused(t *testing.T) {
	inFixture(t, func(f *fixture) {
		a := f.node("a", fileKey(1))
		f.elect(a.Ring)
		f.add(a.Ring, fileKey(2), KindFile)
		paused := f.start(Options{Master: fileKey(2), Role: presence.Compactor, Name: "Host.example"})
		f.ok(paused.kill())
		admin := f.open(fileKey(1))
		first := admin.Document().Active
		id, err := admin.Stage(f.ctx)
		f.ok(err)
		time.Sleep(stagingTimeout - time.Second)
		if again, err := admin.Stage(f.ctx); again != id || err != nil || f.document().Active != first {
			f.Fatalf("the key is used before every process can read it, or staged twice: %v", err)
		}
		awaitPolls()
		f.write(a.Ring)
		f.fails(f.retire(admin, first), ErrNeeded, "compactor Host.example")
		f.fails(admin.RetireMaster(f.ctx, fileKey(2).ID()), ErrNeeded, "compactor Host.example")
		time.Sleep(holderTable.Expiry())
		f.ok(f.retire(admin, first))

		f.write(paused.Ring) // the paused process resumes
		f.ok(f.readLog(f.open(fileKey(1))))
		f.ok(admin.RetireMaster(f.ctx, fileKey(2).ID()))
		f.fails(paused.Run(f.ctx), ErrRetired, fileKey(2).ID())
	})
}

func TestDataKeyThatIsNeeded(t *testing.T) {
	inFixture(t, func(f *fixture) {
		r := f.create(fileKey(1))
		first, file := r.Document().Active, f.file(r, 1)
		f.fails(f.retire(r, first), ErrNeeded, "encrypts new files")
		f.rotate(r)
		f.write(r)
		for key, words := range map[string]string{
			objectlog.ChunkKey(7): "chunks", objectlog.SnapshotKey(1): "1 snapshot", bucket.BootstrapKey: "bootstrap",
			bucket.PinKey("keep", 1, time.Now(), time.Hour): "pin keep (until 2000-01-01 01:00",
		} {
			f.put(key, file)
			f.fails(f.retire(r, first), ErrNeeded, words)
			f.put(key, file[:10])
			f.fails(f.retire(r, first), ErrNeeded, key)
			f.remove(key)
		}
		f.ok(f.retire(r, first))
		_, err := f.open(fileKey(1)).Key(f.ctx, first)
		f.fails(err, nil, "was retired")
	})
}

// A key that no stored chunk uses may still be needed by a chunk in flight.
func TestDataKeyThatNoChunkHasYet(t *testing.T) {
	inFixture(t, func(f *fixture) {
		r := f.create(fileKey(1))
		oldest := f.write(r)
		skipped := f.rotate(r)
		f.rotate(r)
		f.fails(f.retire(r, skipped), ErrNeeded, "chunks")
		f.write(r)
		f.remove(oldest)
		f.ok(f.retire(r, skipped))
	})
}

// netsyctl or a node dies at each of its requests in turn, with that request lost, done, or done much later.
func TestKilledAtEveryStep(t *testing.T) {
	// The node's number of writes depends on timing, and on how many versions it sees.
	for victim, leastWrites := range map[string]int64{"netsyctl": 8, "node": 1} {
		for _, how := range []string{"late", "done", "lost"}[:testutil.Effort(3)] {
			for step, died := int64(1), true; died; step++ {
				inFixture(t, func(f *fixture) { died = killedAt(f, victim, how, step) })
				if t.Failed() {
					t.Fatalf("%s at write %d, which is %s", victim, step, how)
				}
				if !died && step <= leastWrites {
					t.Fatalf("%s made only %d writes", victim, step-1)
				}
			}
		}
	}
}

// killedAt changes the master key and the data key, kills the victim at write number step, and reports whether it got
// that far.
func killedAt(f *fixture, victim, how string, step int64) (died bool) {
	var late fault.Late
	var writes atomic.Int64
	dying := fault.New(f.store)
	stores := map[string]objectstore.Store{"netsyctl": f.store, "node": f.store}
	stores[victim] = dying
	a := f.start(Options{Store: stores["node"], Master: fileKey(1), Role: presence.Node, Name: "a"})
	f.elect(a.Ring)
	f.add(a.Ring, fileKey(2), KindFile)
	b := f.node("b", fileKey(1))
	first, firstChunk := a.Document().Active, f.write(a.Ring)
	awaitPolls()
	last := map[string]fault.Fault{"lost": fault.Fail(objectstore.ErrUnknownOutcome), "done": fault.LostReply(), "late": late.Fault()}[how]
	dying.Inject(func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		switch {
		case writes.Load() >= step:
			return fault.Fail(objectstore.ErrPermanent)(ctx, r, next)
		case r.Op == "put" && writes.Add(1) == step:
			return last(ctx, r, next)
		}
		return next(ctx, r)
	})

	checkReadable := func() {
		f.Helper()
		f.write(b.Ring)
		f.ok(f.readLog(f.open(fileKey(1))))
		f.ok(f.readLog(b.Ring))
	}
	commands := func(st objectstore.Store) error {
		r, err := Open(f.ctx, st, fileKey(1))
		for _, command := range []func() error{
			func() error { _, _, err := r.AddMaster(f.ctx, fileKey(3), KindRecovery); return err },
			func() error { return r.RetireMaster(f.ctx, fileKey(2).ID()) },
			func() error { _, err := r.Stage(f.ctx); return err },
			func() error { return r.AwaitRotation(f.ctx, func(string) {}) },
			func() error {
				f.fails(f.retire(r, first), nil, "")
				for rev := range f.last { // as the compactor would
					f.remove(objectlog.ChunkKey(rev + 1))
				}
				return f.retire(r, first)
			},
		} {
			if err == nil {
				err = command()
				checkReadable()
			}
		}
		return err
	}
	err := commands(stores["netsyctl"])
	died = writes.Load() >= step
	if !died {
		f.ok(err)
		return false
	}
	a.stop(f.ctx)
	f.node("a", fileKey(1))
	checkReadable()
	if _, statErr := f.store.Stat(f.ctx, firstChunk); statErr == nil {
		f.ok(commands(f.store))
	}
	if _, err := late.Land(f.ctx); err != nil && !errors.Is(err, objectstore.ErrPreconditionFailed) {
		f.Error(err)
	}
	time.Sleep(2 * holderTable.Renewal)
	checkReadable()
	f.ok(f.retire(f.open(fileKey(1)), first))
	f.ok(f.readLog(f.open(fileKey(3))))
	if s := f.status(); len(s.Masters) != 2 || s.Key(KeyActive).Exposed || s.Key(KeyNext) != nil || len(s.Faults)+len(s.Waiting) > 0 {
		f.Errorf("%+v", s)
	}
	return true
}

func TestCopyAndFork(t *testing.T) {
	inFixture(t, func(f *fixture) {
		r := f.create(fileKey(1))
		moved, restored := memstore.New(time.Now), memstore.New(time.Now)
		f.ok(r.CopyTo(f.ctx, moved))
		stale := f.open(fileKey(1))
		f.add(r, fileKey(2), KindRecovery)
		f.ok(r.CopyTo(f.ctx, moved))
		f.ok(stale.CopyTo(f.ctx, moved))
		_, err := Open(f.ctx, moved, fileKey(2))
		f.ok(err)

		fork, err := r.Fork(f.ctx, restored)
		f.ok(err)
		again, err := r.Fork(f.ctx, restored)
		f.ok(err)
		recovered, err := Open(f.ctx, restored, fileKey(2))
		f.ok(err)
		if d := fork.Document(); !d.same(again.Document()) || !d.same(recovered.Document()) || fork.EncryptedFrom() != 1 {
			f.Errorf("%+v", d)
		}
		f.write(r)
		f.fails(f.readLog(fork), datafile.ErrKey, "another cluster's")
		f.fails(r.CopyTo(f.ctx, restored), nil, "another keyring")
		_, err = stale.Fork(f.ctx, moved) // the target's version may have keys that stale lacks
		f.fails(err, nil, "another keyring")
		_, err = r.Fork(f.ctx, f.store)
		f.fails(err, nil, "not empty")
		_, err = r.Fork(f.ctx, moved) // it holds only r's keyring, as a stray node leaves it
		f.ok(err)
		f.fails(r.CopyTo(f.ctx, moved), nil, "another keyring")
	})
}
