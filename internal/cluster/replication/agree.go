package replication

import (
	"fmt"
	"sort"

	"github.com/netsy-io/netsy/pkg/record"
)

// history is an outline of the Primary's copy. starts holds the first position of each term, ascending, and ends with
// the Primary's own term. end is the last assigned position.
//
// The oldest starts may be missing, because compaction keeps only the newest start that it covers. The remaining starts
// have no gaps.
type history struct {
	starts []record.Pos
	end    record.Pos
}

// commonWith returns the newest position that this history can share with a copy that has the position held. It returns
// the zero position if the two share nothing.
//
// One Primary assigns each revision of an epoch, and only once. So two copies that hold the same (epoch, revision) are
// equal up to there. There are two cases:
//
//   - This history has held's epoch. The answer is certain: held or the end of that epoch, whichever is earlier.
//   - It doesn't. The copies then diverged below held, in a lower epoch, and the newest such position is the best
//     guess. A replica that has another record there asks again with that record's position, whose revision is lower
//     than held's. It asks at most once for each epoch.
//
// known is false if the answer lies below the oldest remaining start. An error means that no copy of this history can
// have the position held.
func (h history) commonWith(held record.Pos) (pos record.Pos, known bool, err error) {
	i := h.termBelow(func(start record.Pos) bool { return start.Epoch <= held.Epoch })
	if i < 0 {
		return record.Pos{}, h.whole(), nil
	}
	start, last := h.starts[i], h.last(i)
	if start.Epoch == held.Epoch {
		if held.Revision < start.Revision {
			return record.Pos{}, false, fmt.Errorf("%w: it holds %v, but that epoch begins at revision %d", ErrProtocol, held, start.Revision)
		}
		return record.Pos{Epoch: held.Epoch, Revision: min(held.Revision, last)}, true, nil
	}
	return h.at(min(last, held.Revision-1))
}

// at returns the position that this history has at rev. known is as for commonWith.
func (h history) at(rev record.Revision) (pos record.Pos, known bool, err error) {
	i := h.termBelow(func(start record.Pos) bool { return start.Revision <= rev })
	if i < 0 {
		return record.Pos{}, h.whole(), nil
	}
	return record.Pos{Epoch: h.starts[i].Epoch, Revision: rev}, true, nil
}

// termBelow returns the index of the last start for which ok is true, or -1. ok must be true for all starts before that
// one.
func (h history) termBelow(ok func(record.Pos) bool) int {
	return sort.Search(len(h.starts), func(i int) bool { return !ok(h.starts[i]) }) - 1
}

// last returns the last revision of term i.
func (h history) last(i int) record.Revision {
	if i+1 < len(h.starts) {
		return h.starts[i+1].Revision - 1
	}
	return h.end.Revision
}

// whole reports whether the starts go back to revision 1, so that no record lies below them.
func (h history) whole() bool { return len(h.starts) > 0 && h.starts[0].Revision == 1 }

// descends reports whether next may follow last as the proposed point of agreement. Each point must be lower than the
// one before it, so the handshake always ends.
func descends(last, next record.Pos) bool {
	return next.Revision < last.Revision && next.Epoch <= last.Epoch
}
