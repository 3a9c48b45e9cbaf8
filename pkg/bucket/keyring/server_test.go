package keyring

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestCreationRace(t *testing.T) {
	inFixture(t, func(f *fixture) {
		rings, errs := make([]*Ring, 8), make([]error, 8)
		var wg sync.WaitGroup
		for i := range rings {
			answer := []fault.Fault{fault.LostReply(), fault.EchoedRetry(), fault.Fail(objectstore.ErrUnknownOutcome)}[i%3]
			st := fault.New(f.store, fault.Once(fault.Puts(Key), answer))
			wg.Go(func() { rings[i], errs[i] = Create(f.ctx, st, fileKey(1)) })
		}
		wg.Wait()
		f.ok(errors.Join(errs...))
		for _, r := range rings {
			if !r.Document().same(f.document()) || !r.Encrypting() || r.EncryptedFrom() != 1 {
				f.Errorf("%+v is not the bucket's %+v", r.Document(), f.document())
			}
		}
	})
}

func TestNoNewKeyringOverEncryptedFiles(t *testing.T) {
	for _, key := range []string{objectlog.ChunkKey(9), objectlog.SnapshotKey(9), bucket.PinKey("p", 9, time.Now(), time.Hour), registry.ClusterKey} {
		inFixture(t, func(f *fixture) {
			if r := f.create(fileKey(1)); key == registry.ClusterKey {
				f.elect(r)
			} else {
				f.write(nil)
				f.put(key, f.file(r, 9))
			}
			f.remove(Key)
			_, err := Join(f.ctx, Options{Store: f.store, Master: fileKey(1), Role: presence.Node, Name: "a"})
			f.fails(err, ErrLost, key)
			_, err = Read(f.ctx, f.store)
			f.fails(err, ErrNoKeyring, "")
		})
	}
}

func TestImportedPlainHistory(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.put(bucket.BootstrapKey, f.file(nil, 1))
		a := f.node("a", fileKey(1))
		if !a.Encrypting() || a.EncryptedFrom() != 0 {
			f.Fatalf("%+v", a.Document())
		}
		f.last = 1
		f.write(a.Ring)
		awaitPolls()
		if s := f.status(); s.EncryptedFrom != 2 || !strings.Contains(s.String(), "still plain: bootstrap.netsy") {
			f.Error(s)
		}
	})
}

func TestWrongOrMissingKey(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.ok(CheckPlain(f.ctx, f.store, ""))
		dir := f.TempDir()
		a := f.start(Options{Master: fileKey(1), Role: presence.Node, Name: "a", Dir: dir})
		f.write(a.Ring)
		needed, before := "key file "+fileKey(1).ID(), f.document()
		for _, m := range []Master{fileKey(2), &fakeKMS{KeyFile: fileKey(2)}} {
			_, err := Join(f.ctx, Options{Store: f.store, Master: m, Role: presence.Elector, Name: "e"})
			f.fails(err, ErrWrongKey, needed)
		}
		f.fails(f.readLog(f.open(nil)), datafile.ErrKey, needed)
		_, err := f.open(nil).WriteKey(f.ctx)
		f.fails(err, ErrWrongKey, needed)
		f.fails(CheckPlain(f.ctx, f.store, ""), ErrWrongKey, needed)
		f.fails(CheckPlain(f.ctx, memstore.New(time.Now), dir), ErrWrongKey, needed)
		if !bytes.Equal(before.raw, f.document().raw) {
			f.Error("the keyring was changed")
		}
	})
}

func TestPermissionsFromBeforeKeyrings(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.ok(CheckPlain(f.ctx, fault.New(f.store, fault.If(fault.Ops(Key), fault.Fail(objectstore.ErrPermanent))), ""))
	})
}

func TestSwitchOn(t *testing.T) {
	inFixture(t, func(f *fixture) {
		stopElector := f.elect(nil)
		f.register("a", false)
		f.register("b", false)
		plainChunk := f.write(nil)
		a := f.node("a", fileKey(1))
		waitsFor := func(what string) {
			f.Helper()
			awaitPolls()
			if s := f.status(); s.State != StatePending || !strings.Contains(s.String(), what) {
				f.Fatalf("%s, want %q", s, what)
			}
			f.ok(CheckPlain(f.ctx, f.store, ""))
			if testutil.ToFloat64(a.server.Metrics.pending) != 1 {
				f.Error("the metrics don't say that encryption is pending")
			}
		}
		waitsFor("node b has no key")
		f.node("b", fileKey(1))
		waitsFor("elector has no key")
		stopElector()
		waitsFor("no elector")
		lastPlain := f.write(a.Ring)
		paused := f.node("c", fileKey(1))
		f.ok(paused.kill())

		f.elect(f.start(Options{Master: fileKey(1), Role: presence.Elector, Name: "e"}).Ring)
		awaitPolls()
		if s := f.status(); s.State != StateStarting {
			f.Fatal(s)
		}
		if testutil.ToFloat64(a.server.Metrics.pending) != 0 {
			f.Error("the metrics still say that encryption is pending")
		}
		f.write(paused.Ring) // it must encrypt although it has not polled since
		awaitPolls()
		if s := f.status(); s.State != StateOn || a.EncryptedFrom() != 3 || s.Plain == nil {
			f.Fatal(s)
		}
		f.ok(f.readLog(a.Ring))
		f.fails(f.readLogWith(a.Ring, objectlog.ChunkKey(4), f.file(nil, 4)), datafile.ErrPlain, objectlog.ChunkKey(4))

		f.fails(CheckPlain(f.ctx, f.store, ""), ErrWrongKey, "")
		_, err := registry.ForServer(f.store, "c", nil).Cluster(f.ctx)
		f.fails(err, encryption.ErrKeyNeeded, "")
		lock, err := leaderlock.New(leaderlock.Options{Store: f.store, Key: bucket.ElectorLockKey, ClusterID: "c", LeaderID: "keyless"})
		f.ok(err)
		f.fails(lock.Run(f.ctx, nil), encryption.ErrKeyNeeded, "")
		for _, key := range []string{registry.ClusterKey, bucket.ElectorLockKey} { // earlier releases compare the cluster_id in these
			if b, _, err := objectstore.ReadAll(f.ctx, f.store, key, MaxSize); err != nil || bytes.Contains(b, []byte(`"cluster_id": "c"`)) {
				f.Errorf("%s, %v", b, err)
			}
		}

		admin := f.open(fileKey(1))
		f.fails(f.retire(admin, datafile.KeyID{}), ErrNeeded, "")
		f.remove(lastPlain)
		tombstone, err := datafile.EncodeTombstone(datafile.Header{Epoch: 1})
		f.ok(err)
		f.put(plainChunk, tombstone)
		if s := f.status(); s.Plain != nil || !strings.Contains(s.String(), "no plain object is left") {
			f.Error(s)
		}
		paused.Leave(f.ctx)
		f.ok(f.retire(admin, datafile.KeyID{}))
		awaitPolls()
		f.fails(f.readLogWith(a.Ring, lastPlain, f.file(nil, 2)), datafile.ErrPlain, lastPlain)
	})
}

// readLogWith calls readLog with one object temporarily added to the log.
func (f *fixture) readLogWith(r *Ring, key string, body []byte) error {
	f.put(key, body)
	defer f.remove(key)
	return f.readLog(r)
}

// An old, pending keyring and an old cluster.json are put back while all processes are down.
func TestPendingKeyringPutBack(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.elect(nil)()
		r := f.create(fileKey(1))
		pending := r.Document()
		f.ok(r.begin(f.ctx))
		f.write(r)
		f.put(Key, pending.raw)
		command := f.open(fileKey(1))
		f.ok(f.readLog(command))
		if key, err := command.WriteKey(f.ctx); key == nil {
			f.Errorf("netsyctl writes what it has decrypted into a plain file: %v", err)
		}
		// Don't call Run, which would continue to the next step.
		node, err := Join(f.ctx, Options{Store: f.store, Master: fileKey(1), Role: presence.Node, Name: "a"})
		f.ok(err)
		if key, err := node.WriteKey(f.ctx); key == nil {
			f.Errorf("it writes plain files: %v", err)
		}
		if !f.document().same(r.Document()) {
			f.Error("taking the same step again made another keyring")
		}
		f.node("a", fileKey(1))
		awaitPolls()
		f.fails(CheckPlain(f.ctx, f.store, ""), ErrWrongKey, "")
	})
}

func TestKeyringIsPutBack(t *testing.T) {
	for name, harm := range map[string]func(f *fixture, old *Document){
		"deleted": func(f *fixture, _ *Document) { f.remove(Key) },
		"damaged": func(f *fixture, old *Document) { f.put(Key, old.raw[:100]) },
		"older":   func(f *fixture, old *Document) { f.put(Key, old.raw) },
	} {
		t.Run(name, func(t *testing.T) {
			inFixture(t, func(f *fixture) {
				o := Options{Master: fileKey(1), Role: presence.Node, Name: "a", Dir: f.TempDir()}
				a := f.start(o)
				f.elect(a.Ring)
				old := f.document()
				f.rotate(f.open(fileKey(1)))
				f.write(a.Ring)
				want := f.document()

				harm(f, old)
				if s := f.status(); len(s.Faults) == 0 {
					f.Errorf("not noticed: %s", s)
				}
				if name == "older" {
					_, err := f.open(fileKey(1)).Stage(f.ctx)
					f.fails(err, errWentBack, "node a")
				}
				awaitPolls()
				if !f.document().same(want) {
					f.Error("a running process didn't put it back")
				}
				if n := testutil.ToFloat64(a.server.Metrics.restored); n != 1 {
					f.Errorf("the metrics say that it was put back %v times", n)
				}
				a.stop(f.ctx)
				harm(f, old)
				f.ok(f.readLog(f.start(o).Ring))
				if !f.document().same(want) {
					f.Error("a starting node didn't put it back")
				}
			})
		})
	}
}

// Another cluster's keyring may open with the same master key.
func TestAnotherKeyring(t *testing.T) {
	inFixture(t, func(f *fixture) {
		o := Options{Master: fileKey(1), Role: presence.Node, Name: "a", Dir: f.TempDir()}
		a := f.start(o)
		f.elect(a.Ring)
		own := a.Document()
		other, err := Create(f.ctx, memstore.New(time.Now), fileKey(1))
		f.ok(err)
		f.put(Key, other.Document().raw)
		time.Sleep(2 * maxAge)
		if key, err := a.WriteKey(f.ctx); err != nil || key.ID() != own.Active {
			f.Errorf("%v, %v", key, err)
		}
		if s := f.status(); len(s.Faults) != 1 || !f.document().same(other.Document()) {
			f.Errorf("it was overwritten, or not noticed: %q", s.Faults)
		}
		if testutil.ToFloat64(a.server.Metrics.fault) != 1 {
			f.Error("the metrics show no fault")
		}
		o.Store = f.store
		_, err = Join(f.ctx, o)
		f.fails(err, ErrForeign, o.Dir)
	})
}

func TestKMSThatIsDown(t *testing.T) {
	inFixture(t, func(f *fixture) {
		kms := &fakeKMS{KeyFile: fileKey(1)}
		var waited atomic.Int64
		o := Options{Master: kms, Role: presence.Node, Name: "a", Waiting: func(err error) {
			if err != nil && waited.Add(1)%5 == 0 {
				kms.down.Store(false)
			}
		}}
		kms.down.Store(true)
		f.start(o).stop(f.ctx) // creates the keyring
		kms.down.Store(true)
		a := f.start(o)
		if waited.Load() != 10 {
			f.Fatalf("waited %d times", waited.Load())
		}
		f.elect(a.Ring)
		f.add(f.open(kms), fileKey(2), KindFile)

		kms.down.Store(true)
		calls := kms.calls.Load()
		id := f.rotate(f.open(fileKey(2)))
		time.Sleep(time.Hour)
		if key, err := a.WriteKey(f.ctx); err != nil || key.ID() != id || kms.calls.Load() != calls {
			f.Errorf("%v, %v after %d calls", key, err, kms.calls.Load()-calls)
		}
	})
}

func TestIdleRequests(t *testing.T) {
	inFixture(t, func(f *fixture) {
		var trace fault.Trace
		a := f.start(Options{Store: fault.New(f.store, trace.Fault()), Master: fileKey(1), Role: presence.Node, Name: "a"})
		f.elect(a.Ring)
		awaitPolls()
		trace.Take()
		for range 600 {
			time.Sleep(time.Second)
			f.file(a.Ring, 1)
		}
		if n := len(trace.Lines()); n > 13 { // one read a minute, including the start and the end, plus two reports
			f.Errorf("%d requests in ten minutes:\n%s", n, trace.String())
		}
	})
}

func TestMAC(t *testing.T) {
	inFixture(t, func(f *fixture) {
		a := f.create(fileKey(1))
		b, msg := f.open(fileKey(1)), []byte("certificate")
		oldID, oldMAC := a.MAC(msg)
		f.rotate(a)
		id, mac := a.MAC(msg)
		f.ok(b.VerifyMAC(f.ctx, id, msg, mac))
		f.ok(b.VerifyMAC(f.ctx, oldID, msg, oldMAC))
		f.fails(b.VerifyMAC(f.ctx, id, []byte("another"), mac), nil, "wrong")
		f.fails(b.VerifyMAC(f.ctx, fmt.Sprint(key1), msg, mac), nil, "no data key")
		f.ok(f.retire(b, a.Document().DataKeys[0].ID))
		f.fails(b.VerifyMAC(f.ctx, oldID, msg, oldMAC), nil, "retired")
	})
}
