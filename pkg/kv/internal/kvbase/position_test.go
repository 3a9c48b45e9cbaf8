package kvbase

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/record"
)

func TestPackPosIsExactAndOrdered(t *testing.T) {
	revs := []record.Revision{1, 2, 3, 1 << 20, 1<<20 + 1, 1<<32 - 1, 1 << 32, MaxRevision - 1, MaxRevision}
	subs := []int32{0, 1, 2, 1000, MaxSub - 1, MaxSub}
	last := Pos(0)
	for _, rev := range revs {
		if FirstOf(rev) <= last {
			t.Fatalf("firstOf(%d) is not above all before", rev)
		}
		for _, sub := range subs {
			p, err := PackPos(rev, sub)
			if err != nil {
				t.Fatal(err)
			}
			if p <= last || p.Revision() != rev || p.Sub() != sub {
				t.Fatalf("%d.%d became %d = %d.%d after %d", rev, sub, p, p.Revision(), p.Sub(), last)
			}
			if p < FirstOf(rev) || p > LastOf(rev) || p*2+1 < 0 {
				t.Fatalf("%d.%d is outside its revision's bounds", rev, sub)
			}
			last = p
		}
		if LastOf(rev) != last {
			t.Fatalf("lastOf(%d) = %d, want %d", rev, LastOf(rev), last)
		}
	}
}

func TestPackPosRefusesWhatDoesNotFit(t *testing.T) {
	for _, c := range []struct {
		rev record.Revision
		sub int32
	}{{0, 0}, {-1, 0}, {MaxRevision + 1, 0}, {1<<63 - 1, 0}, {1, -1}, {1, MaxSub + 1}, {1, 1<<31 - 1}} {
		if p, err := PackPos(c.rev, c.sub); err == nil {
			t.Errorf("packPos(%d, %d) = %d", c.rev, c.sub, p)
		}
	}
}

func TestPosBoundsClamp(t *testing.T) {
	top := LastOf(MaxRevision)
	for _, c := range []struct {
		rev         record.Revision
		first, last Pos
	}{
		{-1 << 63, 0, 0}, {0, 0, 0}, {1, 1 << 20, 2<<20 - 1}, {MaxRevision + 1, top + 1, top}, {1<<63 - 1, top + 1, top},
	} {
		if f, l := FirstOf(c.rev), LastOf(c.rev); f != c.first || l != c.last {
			t.Errorf("bounds of %d: %d..%d, want %d..%d", c.rev, f, l, c.first, c.last)
		}
	}
}
