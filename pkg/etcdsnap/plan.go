package etcdsnap

import "github.com/netsy-io/netsy/pkg/record"

// span computes the floor, the revision up to which history must be reduced to a state. It does no I/O, and is given
// the place of every entry in order.
//
// Above the floor, history is complete: revisions are consecutive, and sub-revisions count from 0. The floor starts at
// etcd's compaction revision. It is raised past any skipped revision (as with --bump-revision) or sub-revision, because
// a lost entry can't be distinguished from one that never existed. etcd has no entry at revision 1.
type span struct {
	floor record.Revision
	last  record.Revision // the current revision of etcd
	sub   int64           // the highest sub-revision seen in the current revision
	gaps  int64           // the number of times the floor was raised
}

func newSpan(compacted record.Revision) span {
	floor := max(compacted, 1)
	return span{floor: floor, last: floor, sub: -1}
}

func (s *span) add(p place, filler bool) {
	if p.revision <= s.floor {
		return
	}
	follows := (p.revision == s.last && p.sub == s.sub+1) || (p.revision == s.last+1 && p.sub == 0)
	switch {
	case filler || (!follows && p.sub != 0):
		s.raise(p.revision)
	case !follows:
		s.raise(p.revision - 1)
	}
	s.last, s.sub = p.revision, p.sub
}

func (s *span) raise(to record.Revision) {
	s.floor = to
	s.gaps++
}
