package backup_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/history/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// keyedWorld is a world that switches encryption on. It runs in a synctest bubble.
type keyedWorld struct {
	*world
	master, recovery string        // key files
	ring             *keyring.Ring // the single node's keyring; nil until encryption is enabled
}

func inKeyedWorld(t *testing.T, test func(*keyedWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &keyedWorld{world: usedWorld(t), master: filepath.Join(t.TempDir(), "master"), recovery: filepath.Join(t.TempDir(), "recovery")}
		for _, path := range []string{w.master, w.recovery} {
			_, err := keyring.GenerateKeyFile(path)
			must(t, err)
		}
		test(w)
	})
}

// awaitPolls waits until the node has performed the steps that are due.
func awaitPolls() {
	synctest.Sleep(3 * time.Minute)
}

func (w *keyedWorld) switchOn() {
	t := w.t
	master, err := keyring.ParseMaster(w.master)
	must(t, err)
	w.ring, err = keyring.Join(t.Context(), keyring.Options{Store: w.Store, Master: master, Role: presence.Node, Name: "node-1"})
	must(t, err)
	recovery, err := keyring.ParseMaster(w.recovery)
	must(t, err)
	_, _, err = w.ring.AddMaster(t.Context(), recovery, keyring.KindRecovery)
	must(t, err)
	w.update(func(c *registry.Cluster) { c.Encrypted = true })
	var wg sync.WaitGroup
	wg.Go(func() { _ = w.ring.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	awaitPolls()
}

// write adds chunks and a snapshot, which are encrypted as a Primary and a compactor would do it.
func (w *keyedWorld) write() {
	before := w.end()
	w.chunks(2)
	w.snapshot()
	key, err := w.ring.WriteKey(w.t.Context())
	must(w.t, err)
	c := list(w.t, w.Store)
	for _, f := range append(c.Chunks, c.Snapshots...) {
		if f.Revision > before {
			w.Put(f.Key, encrypted(w.t, key, w.Get(f.Key)))
		}
	}
	awaitPolls()
}

func encrypted(t *testing.T, key *datafile.Key, plain []byte) []byte {
	r, err := datafile.NewReader(bytes.NewReader(plain))
	must(t, err)
	defer r.Close()
	for err == nil {
		_, err = r.Next()
	}
	e, err := datafile.Encrypt(key, bytes.NewReader(plain), int64(len(plain)), r.Footer().First, r.Footer().Last)
	must(t, err)
	body, err := io.ReadAll(io.NewSectionReader(e, 0, e.Size()))
	must(t, err)
	return body
}

func (w *keyedWorld) rotate() {
	_, err := w.ring.Stage(w.t.Context())
	must(w.t, err)
	awaitPolls()
}

// retireAllOld retires plain files and the first data key, without taking the copy into account.
func (w *keyedWorld) retireAllOld() {
	w.write()
	w.write()
	w.free()
	for _, id := range []datafile.KeyID{{}, w.ring.Document().DataKeys[0].ID} {
		must(w.t, w.ring.RetireData(w.t.Context(), id, func() (keyring.Use, error) {
			return keyring.FindUse(w.t.Context(), w.Store, id, func(int) {})
		}))
	}
}

// copier returns a Copier that may not overwrite objects in the copy.
func (w *keyedWorld) copier(key string, faults ...fault.Fault) *backup.Copier {
	o := w.options(faults...)
	o.Source = keyring.OpenReadOnly(w.t.Context(), o.Source, key)
	return backup.New(o)
}

// recovered checks the copy with nothing but the recovery key, and returns where it ends.
func (w *keyedWorld) recovered() record.Revision {
	w.t.Helper()
	st := keyring.OpenReadOnly(w.t.Context(), w.copy, w.recovery)
	verifytest.Check(w.t, st)
	end, err := backup.End(w.t.Context(), w.copy) // without a key
	must(w.t, err)
	if end == nil || end.Revision == 0 {
		return 0
	}
	if got := w.restores(st, restore.Target{Time: time.Unix(4e9, 0)}); got != end.Revision {
		w.t.Fatalf("a restore ends at %d, but the copy at %d", got, end.Revision)
	}
	return end.Revision
}

// copyKilled kills each copier one write later than the previous one, until one finishes.
func (w *keyedWorld) copyKilled() {
	w.t.Helper()
	for writes := 0; ; writes++ {
		_, err := w.copier(w.master, killed(rand.New(rand.NewPCG(uint64(writes), 0)), writes)).Once(w.t.Context())
		if end := w.recovered(); err == nil && end == w.end() {
			return
		} else if !errors.Is(err, objectstore.ErrPermanent) {
			w.t.Fatalf("the copy ends at %d of %d: %v", end, w.end(), err)
		}
	}
}

// plainFiles returns the data files in a bucket that have records and are not encrypted.
func plainFiles(t *testing.T, st objectstore.Store) (keys []string) {
	c := list(t, st)
	for _, f := range append(c.Chunks, c.Snapshots...) {
		h, err := objectlog.ReadHeader(t.Context(), st, f.Key)
		if must(t, err); !h.Encrypted() && !h.Tombstone() {
			keys = append(keys, f.Key)
		}
	}
	return keys
}

func TestCopyFollowsTheKeyring(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		w.copyKilled()
		plain := plainFiles(t, w.copy)
		for _, step := range []func(){func() { w.chunks(2) }, w.write, w.rotate, w.write, w.retireAllOld, w.rotate, w.write} {
			if step(); w.ring == nil {
				w.switchOn()
			}
			w.copyKilled()
		}
		if now := plainFiles(w.t, w.copy); len(plain) == 0 || !slices.Equal(now, plain) {
			w.t.Errorf("the copy had the plain files %v before the switch, and has %v now", plain, now)
		}
		// The source has retired plain files, and the first data key.
		for _, rev := range []record.Revision{w.snapshots[0] - 14, w.snapshots[0] - 8} {
			w.restores(keyring.OpenReadOnly(w.t.Context(), w.copy, w.recovery), restore.Target{Revision: rev})
		}
	})
}

func TestCopyThatSleptThroughItAll(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		w.copyKilled()
		before := w.snapshots[len(w.snapshots)-1]
		w.switchOn()
		w.write()
		w.rotate()
		w.retireAllOld()
		w.copyKilled()
		w.restores(keyring.OpenReadOnly(w.t.Context(), w.copy, w.recovery), restore.Target{Revision: before})

		m := w.keyedMover(w.master)
		if _, err := m.Move(w.t.Context()); err == nil || !strings.Contains(err.Error(), "has retired") {
			w.t.Errorf("a move into a copy with plain files that the cluster refuses: %v", err)
		}
	})
}

func TestCopierWithoutTheKeyStops(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		w.copyKilled()
		before := w.end()
		w.switchOn()
		w.write()
		other := filepath.Join(w.t.TempDir(), "other")
		_, err := keyring.GenerateKeyFile(other)
		must(w.t, err)
		for _, key := range []string{"", other} {
			r, err := w.copier(key).Once(w.t.Context())
			if !errors.Is(err, keyring.ErrWrongKey) || !strings.Contains(err.Error(), w.ring.MasterID()) || len(r.Damaged) > 0 {
				w.t.Errorf("with the key %q: %v, and damaged are %v", key, err, r.Damaged)
			}
		}
		if end := w.recovered(); end != before {
			w.t.Errorf("the copy went from revision %d to %d", before, end)
		}
	})
}

func TestReportNamesTheKeysOfTheCopy(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		ctx := w.t.Context()
		blocks := func(id datafile.KeyID) bool {
			r, err := backup.ReadReport(ctx, w.Store)
			must(w.t, err)
			return r.Keys.Blocks(w.ring.Document(), id)
		}
		pass := func() {
			o := backup.Options{Source: keyring.OpenReadOnly(ctx, w.Store, w.master), Copy: w.copy, ClusterID: clusterID, Report: true}
			must(w.t, backup.New(o).Pass(ctx))
		}
		w.switchOn()
		w.write()
		pass()
		first := w.ring.Document().Active
		if blocks(datafile.KeyID{}) {
			w.t.Error("a copy that began after the switch needs plain files")
		}
		w.rotate()
		w.retireAllOld()
		if pass(); !blocks(first) {
			w.t.Error("the copy is said not to need the key of its older files")
		}
		w.copy = memstore.New(nil)
		if pass(); blocks(first) {
			w.t.Error("a new copy is said to need a key that no file has")
		}
	})
}

// A key that the copy needs stays in the report while another copier takes over, even one that
// can't reach the copy. The successor then counts the keys itself.
func TestKeyReportSurvivesTakeover(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		t := w.t
		run := func(name string) *runner {
			r := &runner{second: fault.New(w.copy)}
			source := keyring.OpenReadOnly(t.Context(), w.Store, w.master)
			w.start(r, name, backup.Options{Source: source, Copy: r.second, ClusterID: clusterID})
			awaitPolls()
			return r
		}
		w.switchOn()
		w.write()
		old, lastOld := w.ring.Document().Active, w.end()
		a, b := run("a"), run("b")
		w.rotate()
		w.write()
		w.write()
		active := w.ring.Document().Active
		check := func(when string, want ...datafile.KeyID) {
			t.Helper()
			if r := w.report(); r.Keys == nil || !slices.Equal(r.Keys.Needs, want) {
				t.Fatalf("%s: %s reports %+v, want the keys %v", when, r.Copier, r.Keys, want)
			}
		}
		b.second.Inject(fault.Fail(objectstore.ErrPermanent))
		a.stop()
		for range 120 {
			check("during the takeover", old, active)
			time.Sleep(time.Second)
		}
		if r := w.report(); r.Copier != "b" || r.Error == "" {
			t.Fatalf("got %+v, want b's failure", r)
		}
		c := list(t, w.copy)
		for _, f := range append(c.Chunks, c.Snapshots...) {
			if f.Revision <= lastOld {
				must(t, w.copy.Delete(t.Context(), f.Key, objectstore.Always()))
			}
		}
		b.second.Heal()
		awaitPolls()
		check("after the old files have expired", active)
		w.rotate()
		w.write()
		check("after the next rotation", active, w.ring.Document().Active)
	})
}

// After a change of key, snapshots are sent until all that the copy keeps as its newest have that key.
func TestSendsSnapshotsAfterKeyChange(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		t := w.t
		w.chunks(200) // so that no snapshot is sent for the length of the log
		w.snapshot()
		w.copyAll()
		o := w.options()
		o.Source = keyring.OpenReadOnly(t.Context(), o.Source, w.master)
		o.Retention = func(context.Context) backup.Retention { return backup.Retention{Period: 24 * time.Hour, Newest: 3} }
		c := backup.New(o)
		for i, change := range []func(){w.switchOn, w.rotate} {
			change()
			var sent []bool
			for range 4 {
				w.write()
				must(t, c.Pass(t.Context()))
				_, err := w.copy.Stat(t.Context(), objectlog.SnapshotKey(w.end()))
				sent = append(sent, err == nil)
			}
			if want := []bool{true, true, true, false}; !slices.Equal(sent, want) || w.recovered() != w.end() {
				t.Errorf("change %d: sent %v, want %v and the whole log", i, sent, want)
			}
		}
	})
}

func (w *keyedWorld) keyedMover(key string) *backup.Mover {
	o := backup.Options{Source: keyring.OpenReadOnly(w.t.Context(), w.Store, key), Copy: w.copy, ClusterID: clusterID}
	return &backup.Mover{Copier: backup.New(o), Step: func(string, ...any) {}}
}

func TestMoveJustAfterTheSwitch(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		t, ctx := w.t, w.t.Context()
		w.switchOn()
		w.write()
		if _, err := w.keyedMover("").Move(ctx); !errors.Is(err, keyring.ErrWrongKey) || errors.Is(err, backup.ErrUnfinished) {
			t.Errorf("without the key: %v", err)
		}
		_, err := w.keyedMover(w.master).Move(ctx)
		must(t, err)
		if plain := plainFiles(t, w.copy); len(plain) > 0 || len(plainFiles(t, w.Store)) == 0 {
			t.Errorf("the new bucket has the plain files %v", plain)
		}
		home := keyring.OpenReadOnly(ctx, w.copy, w.recovery)
		verifytest.Check(t, home)
		c, versions := list(t, w.copy), func(o objectstore.Info) bool { return strings.HasPrefix(o.Key, keyring.CopyPrefix) }
		if !c.Has(bucket.KeyringKey) || slices.ContainsFunc(c.Documents, versions) || w.restores(home, restore.Target{Time: time.Unix(4e9, 0)}) != w.end() {
			t.Errorf("the new bucket has %v", c.Documents)
		}
	})
}
