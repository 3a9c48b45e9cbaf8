package block

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// A Put names the record of a key in a revision, as the field PrevRevision of the key's next record does.
type Put struct {
	Revision record.Revision
	Key      []byte
}

func (p Put) compare(q Put) int {
	if p.Revision != q.Revision {
		return cmp.Compare(p.Revision, q.Revision)
	}
	return bytes.Compare(p.Key, q.Key)
}

// FindPuts calls found with each element of wanted whose put is stored, and with that put's entry. It sorts wanted, and
// so reads each block once. If an imported revision has several puts of a key, it reports them in order.
func (r *Reader) FindPuts[T any](wanted []T, putOf func(T) Put, found func(T, *Entry)) error {
	slices.SortFunc(wanted, func(a, b T) int { return putOf(a).compare(putOf(b)) })
	for len(wanted) > 0 {
		var err error
		if wanted, err = r.findAdjacent(wanted, putOf, found); err != nil {
			return err
		}
	}
	return nil
}

// findAdjacent scans from the first of the wanted puts for as long as the next one is in the same block. It returns those
// in later blocks.
func (r *Reader) findAdjacent[T any](wanted []T, putOf func(T) Put, found func(T, *Entry)) (rest []T, _ error) {
	compare := func(w T, p Put) int { return putOf(w).compare(p) }
	for e, err := range r.Revisions(putOf(wanted[0]).Revision, kvbase.MaxRevision) {
		if err != nil {
			return nil, err
		}
		at := Put{e.Pos.Revision(), e.Key}
		if putOf(wanted[0]).Revision < at.Revision {
			passed, _ := slices.BinarySearchFunc(wanted, Put{Revision: at.Revision}, compare)
			if wanted = wanted[passed:]; len(wanted) == 0 || kvbase.FirstOf(putOf(wanted[0]).Revision) > r.keys.Block.Last {
				return wanted, nil
			}
		}
		if e.Deleted || putOf(wanted[0]).Revision > at.Revision {
			continue
		}
		i, _ := slices.BinarySearchFunc(wanted, at, compare)
		for ; i < len(wanted) && compare(wanted[i], at) == 0; i++ {
			found(wanted[i], e)
		}
	}
	return nil, nil
}
