package disklog

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// The index of a large revision outlives that revision if a new Primary replaces it.
func TestOutdatedIndexOfALargeRevision(t *testing.T) {
	s := copyOf(t, term(1, 1, 1))
	for shift := range 2 {
		recs := make([]record.Record, 200)
		for i := range recs {
			recs[i] = record.Record{Revision: 2, Sub: int32(i), Epoch: 1, Key: fmt.Append(nil, i+shift), Created: true, CreateRevision: 2, Version: 1}
		}
		noErrors(t, s.TruncateAfter(ctx, 1), s.appendFolded(recs))
		noErrors(t, s.KeyReader().readOld(ctx, 1, func(r *block.Reader) error {
			for key := range 201 {
				key = (key + 100) % 201 // the first has an outdated hint
				e, err := r.EntryAt(2, fmt.Append(nil, key), &s.db.largeRevisions)
				sub := key - shift
				if there := sub >= 0 && sub < 200; err != nil || (e != nil) != there || (there && int(e.Pos.Sub()) != sub) {
					t.Errorf("key %d, shifted by %d: %+v, %v", key, shift, e, err)
				}
			}
			return nil
		}))
	}
}

// The damaged end of the history shows how far a read scans.
func TestPastKeyIsScannedOnlyToItsFirstChange(t *testing.T) {
	b := begin(t)
	old := b.put(t, "deleted", "v").Revision
	created := b.put(t, "created", "v").Revision
	b.del(t, "deleted")
	b.putKeys(t, 0, 5000, 1)
	b.tamper(t, "UPDATE key_blocks SET checksum = checksum + 1 WHERE id = (SELECT max(id) FROM key_blocks)")
	for key, modified := range map[string]record.Revision{"created": created, "deleted": 0} {
		then, err := b.KeyReader().EntryAt(ctx, []byte(key), old, b.Tail().Revision, modified)
		testutil.Must(t, err)
		testutil.Equal(t, "whether "+key+" existed", then != nil, key == "deleted")
	}
	_, err := b.KeyReader().EntryAt(ctx, []byte("never"), old, b.Tail().Revision, 0)
	testutil.ErrorIs(t, "a scan to the end", err, ErrCorrupt)
}

// TestOldStateOfABusyKey reads a key that has been written more than maxHops times since.
func TestOldStateOfABusyKey(t *testing.T) {
	b := begin(t)
	var recs []record.Record
	for i := range 2*maxHops + 3 {
		recs = append(recs, b.w.put("k", fmt.Sprint(i)))
	}
	b.commit(t, recs...)
	now := b.Tail().Revision
	for _, back := range []int{0, 1, maxHops - 1, maxHops, maxHops + 1, 2 * maxHops} {
		r := &recs[len(recs)-1-back]
		want, _ := kvbase.EntryOf(r)
		if got, err := b.KeyReader().EntryAt(ctx, r.Key, r.Revision, now, now); err != nil || !reflect.DeepEqual(got, &want) {
			t.Errorf("%d versions ago: got %+v and the error %v, want %+v", back, got, err, want)
		}
	}
}
