package disklog

import (
	"errors"
	"io"
	"reflect"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Compacting at the revision of a delete frees the deleted values. The delete remains an event, a Copy is the same
// before and after, and the file stays usable.
func TestCompactionAtADeleteFreesItsValues(t *testing.T) {
	for keys, size := range map[int]int{20: 100_000, rangedel.Large: 400} {
		b := begin(t)
		b.put(t, "stays", "v")
		b.putKeys(t, 0, keys, size)
		b.deleteRange(t, "t/", "t0")
		rev := b.w.Revision()
		if err := b.Compact(t.Context(), rev); err != nil {
			t.Fatal(err)
		}
		before := placesInCopy(t, b.Log) // nothing is purged until it is in the object log
		purged := func() {
			t.Helper()
			b.SetLogged(1, b.Tail())
			if err := b.AwaitPurged(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		purged()
		if _, inUse := b.Size(); inUse > int64(keys*size/5) {
			t.Errorf("%d keys: %d bytes are in use", keys, inUse)
		}
		if after := placesInCopy(t, b.Log); !reflect.DeepEqual(after, before) || len(after) != 2+keys {
			t.Errorf("%d keys: a copy has %d records before and %d after", keys, len(before), len(after))
		}
		events := 0
		if err := b.Events(t.Context(), rev, rev, []byte("t/"), []byte("t0"), func(_ record.Revision, evs []*mvccpb.Event) error {
			events += len(evs)
			return nil
		}); err != nil || events != keys {
			t.Errorf("%d events of %d: %v", events, keys, err)
		}
		b.Shrink()
		err := b.AwaitShrunk(t.Context())
		if total, inUse := b.Size(); err != nil || total != inUse {
			t.Errorf("after shrinking %d of %d bytes are in use: %v", inUse, total, err)
		}

		b.Log = reopen(t, b.Log, b.db.dir)
		b.term(t, 2)
		if err := b.Compact(t.Context(), b.w.Revision()); err != nil {
			t.Fatal(err)
		}
		purged()
		if state, left := contents(t, b.Log), revisions(t, b.Log); len(state) != 1 || len(left) != 3 {
			t.Errorf("%d keys and %d records are left", len(state), len(left))
		}
	}
}

func placesInCopy(t *testing.T, s *Log) (all []record.Place) {
	t.Helper()
	c, err := s.Copy(t.Context(), 0)
	if err != nil || !c.Trimmed {
		t.Fatalf("%+v, %v", c, err)
	}
	defer c.Close()
	for {
		r, err := c.Next(t.Context())
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, r.Place())
	}
}
