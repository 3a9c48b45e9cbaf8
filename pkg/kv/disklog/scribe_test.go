package disklog

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// scribe makes records as a Primary does, each at the next revision.
type scribe struct {
	epoch record.Epoch
	rev   record.Revision
	live  map[string]record.Record // the last record of each key that exists
}

func (w *scribe) Revision() record.Revision { return w.rev }

// note takes records that were made elsewhere.
func (w *scribe) note(recs ...record.Record) {
	for _, r := range recs {
		if w.rev, w.live[string(r.Key)] = r.Revision, r; r.Deleted {
			delete(w.live, string(r.Key))
		}
	}
}

func (w *scribe) successor(key string) record.Record {
	prev := w.live[key]
	return record.Record{
		Revision: w.rev + 1, Epoch: w.epoch, Key: []byte(key), CreateRevision: prev.CreateRevision, PrevRevision: prev.Revision,
		CreatedAt: testNow, LeaderID: "n1",
	}
}

func (w *scribe) put(key, value string) record.Record {
	r := w.successor(key)
	r.Value, r.Version = []byte(value), w.live[key].Version+1
	if r.Version == 1 {
		r.Created, r.CreateRevision = true, r.Revision
	}
	w.note(r)
	return r
}

// deleteRange returns the tombstones of the clients' keys that a request's key and range_end select.
func (w *scribe) deleteRange(from, end string) (recs []record.Record) {
	for _, key := range slices.Sorted(maps.Keys(w.live)) {
		if kvbase.NewKeyRange([]byte(from), []byte(end)).Contains([]byte(key)) && !record.IsReserved([]byte(key)) {
			r := w.successor(key)
			r.Sub, r.Deleted = int32(len(recs)), true
			recs = append(recs, r)
		}
	}
	w.note(recs...)
	return recs
}

func (w *scribe) grantLease(id int64) record.Record { return w.put(string(record.LeaseKey(id)), "60") }

// begun is a log that has started epoch 1 and published revision 1.
type begun struct {
	*Log
	w *scribe

	// keepsJournal makes commit leave the records in the journal. Otherwise it folds them, so that tests read from SQLite.
	keepsJournal bool
}

func begin(t testing.TB) *begun {
	t.Helper()
	return beginWith(t, options(t.TempDir()))
}

func beginWith(t testing.TB, o Options) *begun {
	t.Helper()
	b := &begun{Log: open(t, o), w: &scribe{live: map[string]record.Record{}}}
	b.term(t, 1)
	return b
}

// term promises, serves and starts an epoch on top of the stored history.
func (b *begun) term(t testing.TB, e record.Epoch) {
	t.Helper()
	_, err := b.Serve(t.Context(), e)
	testutil.Must(t, err)
	prev, err := b.LastEpochStart(t.Context())
	testutil.Must(t, err)
	b.w.epoch = e
	b.commit(t, record.EpochStart(b.Tail().Revision+1, e, "n1", prev, testNow))
}

// commit appends and publishes recs.
func (b *begun) commit(t testing.TB, recs ...record.Record) {
	t.Helper()
	b.w.note(recs...)
	testutil.Must(t, b.Append(t.Context(), recs))
	if !b.keepsJournal {
		testutil.Must(t, b.db.fold())
	}
	publishAt(t, b.Log, b.Tail().Revision)
}

func (b *begun) put(t testing.TB, key, value string) record.Record {
	t.Helper()
	r := b.w.put(key, value)
	b.commit(t, r)
	return r
}

func (b *begun) del(t testing.TB, key string) {
	t.Helper()
	b.deleteRange(t, key, "")
}

func (b *begun) deleteRange(t testing.TB, from, end string) {
	t.Helper()
	recs := b.w.deleteRange(from, end)
	if len(recs) == 0 {
		t.Fatalf("there is no key to delete in %q..%q", from, end)
	}
	b.commit(t, recs...)
}

func (b *begun) deleteAll(t testing.TB) {
	t.Helper()
	b.deleteRange(t, "\x00", "\x00")
}

func numberedKey(i int) string { return fmt.Sprintf("t/%04d", i) }

// putKeys writes the keys from..to-1, each at a revision of its own.
func (b *begun) putKeys(t testing.TB, from, to, valueSize int) {
	t.Helper()
	var recs []record.Record
	for i := from; i < to; i++ {
		recs = append(recs, b.w.put(numberedKey(i), testutil.Incompressible(valueSize)))
	}
	b.commit(t, recs...)
}

func publishAt(t testing.TB, l *Log, rev record.Revision) {
	t.Helper()
	testutil.Must(t, l.Publish(rev))
}
