package mvcc

import (
	"fmt"
	"testing"

	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestPackPosIsExactAndOrdered(t *testing.T) {
	revs := []record.Revision{1, 2, 3, 1 << 20, 1<<20 + 1, 1<<32 - 1, 1 << 32, maxRevision - 1, maxRevision}
	subs := []int32{0, 1, 2, 1000, maxSub - 1, maxSub}
	last := rowPos(0)
	for _, rev := range revs {
		if firstOf(rev) <= last {
			t.Fatalf("firstOf(%d) is not above all before", rev)
		}
		for _, sub := range subs {
			p, err := packPos(rev, sub)
			if err != nil {
				t.Fatal(err)
			}
			if p <= last || p.revision() != rev || p.sub() != sub {
				t.Fatalf("%d.%d became %d = %d.%d after %d", rev, sub, p, p.revision(), p.sub(), last)
			}
			if p < firstOf(rev) || p > lastOf(rev) || p*2+1 < 0 {
				t.Fatalf("%d.%d is outside its revision's bounds", rev, sub)
			}
			last = p
		}
		if lastOf(rev) != last {
			t.Fatalf("lastOf(%d) = %d, want %d", rev, lastOf(rev), last)
		}
	}
}

func TestPackPosRefusesWhatDoesNotFit(t *testing.T) {
	for _, c := range []struct {
		rev record.Revision
		sub int32
	}{{0, 0}, {-1, 0}, {maxRevision + 1, 0}, {1<<63 - 1, 0}, {1, -1}, {1, maxSub + 1}, {1, 1<<31 - 1}} {
		if p, err := packPos(c.rev, c.sub); err == nil {
			t.Errorf("packPos(%d, %d) = %d", c.rev, c.sub, p)
		}
	}
}

func TestPosBoundsClamp(t *testing.T) {
	top := lastOf(maxRevision)
	for _, c := range []struct {
		rev         record.Revision
		first, last rowPos
	}{
		{-1 << 63, 0, 0}, {0, 0, 0}, {1, 1 << 20, 2<<20 - 1}, {maxRevision + 1, top + 1, top}, {1<<63 - 1, top + 1, top},
	} {
		if f, l := firstOf(c.rev), lastOf(c.rev); f != c.first || l != c.last {
			t.Errorf("bounds of %d: %d..%d, want %d..%d", c.rev, f, l, c.first, c.last)
		}
	}
}

// In small and large deletions alike, a tombstone takes little more space than the part of its key that differs from
// the previous key. A large deletion is also compressed.
func TestDeletedKeysAreStoredOnce(t *testing.T) {
	const length = 200
	b := begin(t)
	for _, c := range []struct{ keys, least, most int64 }{{int64(rangedel.Large) - 1, 1, 20}, {10_000, 0, 20}} {
		recs := make([]record.Record, c.keys)
		for i := range recs {
			recs[i] = record.Record{
				Revision: b.Tail().Revision + 1, Sub: int32(i), Epoch: 1, Key: fmt.Appendf(nil, "%0*d", length, i), Deleted: true,
				CreateRevision: 1, PrevRevision: 1, CreatedAt: testNow, LeaderID: "n1",
			}
		}
		before := sizeNow(t, b.Store)
		if err := b.Append(t.Context(), recs); err != nil {
			t.Fatal(err)
		}
		if each := (sizeNow(t, b.Store) - before) / c.keys; each < c.least || each > c.most {
			t.Errorf("each of %d tombstones of keys of %d bytes takes %d", c.keys, length, each)
		}
	}
}
