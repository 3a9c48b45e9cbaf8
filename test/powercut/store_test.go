//go:build linux

package powercut

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// playReplica begins with no directory, stores records and promises, gives up records for a new Primary, and restarts.
func playReplica(t *testing.T, r *run) {
	r.reached(emptyStore)
	s, recs := newReplica(t, r), history(40, 20)
	s.promise(1)
	s.did(s.SetLineage([]byte("a history")))
	s.append(recs[:20], 7)
	s.append(orphanAfter(20), 1)
	s.promise(2)
	s.did(s.Follow(t.Context(), 2, recs[19].Pos()))
	s.did(s.AppendFollowed(t.Context(), 2, recs[20:30]))
	must(t, s.Close())
	s = newReplica(t, r)
	s.append(recs[30:], 5)
	must(t, s.Close())
}

// playJournal appends small batches until the journal has wrapped, while the store folds them in the background.
func playJournal(t *testing.T, r *run) {
	s := newReplica(t, r)
	s.promise(1)
	s.append(history(720, 720), 8)
	must(t, s.Close())
}

// playCompaction removes most of the history and shrinks the file, twice. The WAL is reused on the way.
func playCompaction(t *testing.T, r *run) {
	s, recs := newReplica(t, r), history(400, 400)
	s.promise(1)
	for half := range slices.Chunk(recs, 200) {
		s.append(half[:180], 90)
		w, err := s.NewWorking(t.Context())
		must(t, err)
		must(t, s.Publish(w.Snapshot()))
		s.SetLogged(s.Tail().Revision, s.Tail())
		s.did(s.Compact(t.Context(), s.Tail().Revision-5))
		must(t, s.AwaitPurged(t.Context()))
		s.append(half[180:190], 5)
		s.Shrink()
		must(t, s.AwaitShrunk(t.Context()))
		s.append(half[190:], 5)
	}
	if s.Purged() < 300 {
		t.Fatalf("the history is purged only up to revision %d", s.Purged())
	}
	must(t, s.Close())
}

// playFirstLoad loads a snapshot into an empty store, which uses a rollback journal for that.
func playFirstLoad(t *testing.T, r *run) {
	s := newReplica(t, r)
	s.promise(1)
	s.loadAndClose(history(130, 20))
}

// playLaterLoad replaces a history by a snapshot. The staged records go through the WAL without a sync.
func playLaterLoad(t *testing.T, r *run) {
	s, recs := newReplica(t, r), history(130, 20)
	s.promise(1)
	s.append(recs[:20], 20)
	s.append(orphanAfter(20), 1)
	s.loadAndClose(recs)
}

// playConversion opens a file of testdata that needs a conversion. Every cut must leave the state that an undisturbed
// conversion gives.
//
// The files were written by the store of 0.10.0, with one promise and puts like those of history. Their values share
// their bytes, so that gzip shrinks them. mvcc.Downgrade of that version then converted the file with 2,600 puts to
// schema 1, and was stopped before it had moved a record of the file with 100.
func playConversion(name string) func(*testing.T, *run) {
	return func(t *testing.T, r *run) {
		undisturbed := t.TempDir()
		unpack(t, name, undisturbed)
		unpack(t, name, r.Dir)
		must(t, lookAtStore(t, undisturbed, r.reached))
		must(t, newReplica(t, r).Close())
	}
}

// unpack durably writes a file of testdata as the database of the store in dir.
func unpack(t *testing.T, name, dir string) {
	packed, err := os.ReadFile(filepath.Join("testdata", name))
	must(t, err)
	database, err := gzip.NewReader(bytes.NewReader(packed))
	must(t, err)
	must(t, fsutil.MkdirAll(filepath.Join(dir, "data"), 0o700))
	must(t, fsutil.Replace(filepath.Join(dir, "data", "netsy.db"), database, 0o600))
}

// playDamaged marks a file as damaged, sets it aside, and begins a new one.
func playDamaged(t *testing.T, r *run) {
	s := newReplica(t, r)
	s.promise(1)
	s.append(history(10, 10), 10)
	must(t, s.MarkCorrupt(errors.New(markedStore)))
	r.reached(markedStore)
	must(t, s.Close())
	_, err := disklog.SetAside(s.Dir())
	must(t, err)
	r.reached(emptyStore)
	s = newReplica(t, r)
	s.promise(2)
	must(t, s.Close())
}

// history returns n puts to a few keys. The revisions after lastOfEpoch1 belong to epoch 2.
func history(n, lastOfEpoch1 int) []record.Record {
	const keys = 17
	recs := make([]record.Record, n)
	for i := range recs {
		recs[i] = record.Record{
			Revision: record.Revision(i + 1), Epoch: record.Epoch(1 + min(1, i/lastOfEpoch1)), LeaderID: "primary",
			Key: fmt.Appendf(nil, "key-%d", i%keys), Value: noise(i, 1+i*997%7000), Version: int64(i/keys + 1),
			Created: i < keys, CreateRevision: record.Revision(i%keys + 1), PrevRevision: record.Revision(max(0, i+1-keys)),
		}
	}
	return recs
}

// orphanKey is written by a record that the next Primary lacks. The node may hold its only copy.
const orphanKey = "orphan"

func orphanAfter(rev record.Revision) []record.Record {
	return []record.Record{{Revision: rev + 1, Epoch: 1, LeaderID: "primary", Key: []byte(orphanKey), Value: noise(0, 2000),
		Created: true, CreateRevision: rev + 1, Version: 1}}
}

// replica is a store whose every acknowledged state is noted in a run.
type replica struct {
	*mvcc.Store
	t   *testing.T
	run *run
}

func openStore(t *testing.T, dir string) (*mvcc.Store, error) {
	return mvcc.Open(t.Context(), mvcc.Options{Dir: filepath.Join(dir, "data"), ClusterID: "cluster", NodeID: "node"})
}

func newReplica(t *testing.T, r *run) replica {
	s, err := openStore(t, r.Dir)
	must(t, err)
	t.Cleanup(func() { s.Close() })
	return replica{s, t, r}
}

// did checks the error of a call that changed the store, and records the new state.
func (s replica) did(err error) {
	s.t.Helper()
	must(s.t, err)
	at := len(s.run.Trace()) // before the purger syncs anything more
	state, err := describeStore(s.t.Context(), s.Store)
	must(s.t, err)
	s.run.acks = append(s.run.acks, ack{at, state})
}

func (s replica) promise(e record.Epoch) {
	_, err := s.Promise(s.t.Context(), e)
	s.did(err)
}

func (s replica) append(recs []record.Record, batchSize int) {
	for batch := range slices.Chunk(recs, batchSize) {
		s.did(s.Append(s.t.Context(), batch))
	}
}

// loadAndClose loads all but the last ten records, makes a promise meanwhile, and then appends the rest.
func (s replica) loadAndClose(recs []record.Record) {
	ctx, end := s.t.Context(), len(recs)-10
	load, err := s.BeginLoad(ctx)
	must(s.t, err)
	for part := range slices.Chunk(recs[:30], 10) {
		must(s.t, load.Add(ctx, part))
	}
	s.promise(2)
	must(s.t, load.Add(ctx, recs[30:end]))
	s.did(load.Commit(ctx, recs[end-1].Pos(), 0))
	s.append(recs[end:], 5)
	must(s.t, s.Close())
}

const (
	emptyStore  = "an empty store"
	markedStore = "marked as damaged by the test"
)

func lookAtStore(t *testing.T, dir string, report func(string)) error {
	peeked, peekErr := disklog.Peek(t.Context(), filepath.Join(dir, "data"))
	s, err := openStore(t, dir)
	if errors.Is(err, disklog.ErrCorrupt) && strings.Contains(err.Error(), markedStore) {
		report(markedStore)
		return nil
	}
	if err != nil {
		return err
	}
	state, err := describeStore(t.Context(), s)
	report(state)
	if err == nil && peeked.Used != (state != emptyStore) { // the check against a wrong bucket relies on Peek
		err = fmt.Errorf("the directory holds %s, but Peek returned %+v, %v", state, peeked, peekErr)
	}
	if err == nil { // the store takes writes again
		err = s.CheckDisk(t.Context())
	}
	return errors.Join(err, s.Close())
}

// describeStore summarizes the state that a node must keep durable.
func describeStore(ctx context.Context, s *mvcc.Store) (string, error) {
	if s.ElectionState() == (disklog.ElectionState{}) {
		return emptyStore, nil
	}
	w, err := s.NewWorking(ctx)
	if err != nil {
		return "", err
	}
	present, err := s.Range(ctx, w.Snapshot(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil {
		return "", err
	}
	sum := crc32.NewIEEE()
	for _, kv := range present.Kvs {
		fmt.Fprintln(sum, kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, digest(kv.Value))
	}
	orphan, asideErr := orphanIsSetAside(s.Dir())
	err = s.Records(ctx, s.CompactRevision()+1, s.Tail().Revision, func(r *record.Record) error {
		fmt.Fprintln(sum, r.Key, r.Pos(), digest(r.Value))
		orphan = orphan || string(r.Key) == orphanKey
		return nil
	})
	lineage, lineageErr := s.Lineage(ctx)
	return fmt.Sprintf("incarnation %.8s, %+v, compacted %d, lineage %q, orphan %t, %d keys, sum %x", s.Incarnation(), s.ElectionState(),
		s.CompactRevision(), lineage, orphan, len(present.Kvs), sum.Sum32()), errors.Join(err, asideErr, lineageErr)
}

func orphanIsSetAside(dir string) (found bool, _ error) {
	paths, _ := filepath.Glob(filepath.Join(dir, disklog.SetAsideDir, "*.netsy"))
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			return false, err
		}
		reader, err := datafile.NewReader(bytes.NewReader(b))
		for err == nil {
			var r record.Record
			r, err = reader.Next()
			found = found || err == nil && string(r.Key) == orphanKey
		}
		if err != io.EOF {
			return false, fmt.Errorf("%s: %w", path, err)
		}
	}
	return found, nil
}
