package statuspage

import (
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

const unknown = "unknown"

// facts returns the tiles of the page's first section. netsyctl status shows most of these subjects in other words (see
// monitorcmd.detailsTable), so a new tile may belong there too.
func facts(s *pageData) []fact {
	v := s.View
	all := []fact{
		primaryFact(s), electorFact(s), durabilityFact(&v.Durability), revisionFact(v), unflushedFact(s), logFact(s), snapshotFact(s),
		compactedFact(s), compactorFact(s),
	}
	if v.Quota != nil {
		all = append(all, quotaFact(v.Quota))
	}
	if u := v.Users; u != nil {
		f := fact{Name: "Users", Value: "not in force", Detail: fmt.Sprintf("%s, %s", plural(u.Users, "user"), plural(u.Roles, "role"))}
		if u.Enabled {
			f.Value = "in force"
		}
		all = append(all, f)
	}
	return all
}

func quotaFact(q *clusterview.Quota) fact {
	f := fact{Name: "Quota", Value: text.Size(q.InUse) + " in use", Detail: "of " + text.Size(q.Limit)}
	switch {
	case q.Reached:
		f.Level = findings.Trouble
	case q.Near:
		f.Level = findings.Attention
	}
	return f
}

func primaryFact(s *pageData) fact {
	v := s.View
	f := fact{Name: "Primary", Value: unknown}
	switch n := findings.NamedPrimary(v); {
	case !s.TermKnown():
		return f
	case v.Primary == nil, n != nil && findings.LostDisk(v, n):
		f.Value, f.Level = "none", findings.Trouble
	default:
		f.Value = v.Primary.NodeID
	}
	f.Detail = fmt.Sprintf("epoch %d", v.Epoch)
	for _, n := range v.Nodes {
		if n.Primary && n.State != nil {
			f.Detail += ", " + n.State.PrimaryState
		}
	}
	if s.Remembered {
		f.Detail += ", according to the elector"
	}
	return f
}

func electorFact(s *pageData) fact {
	e := s.View.Elector
	f := fact{Name: "Elector", Value: unknown}
	switch {
	case s.Leadership.IsZero():
		return f
	case e == nil:
		f.Value, f.Level = "no leader", findings.Attention
		return f
	case s.LacksElector():
		f.Value, f.Detail, f.Level = "none active", "the last was "+findings.ElectorName(e), findings.Attention
		return f
	}
	f.Value, f.Detail = findings.ElectorName(e), fmt.Sprintf("elector term %d", s.View.ElectorTerm)
	if e.BuiltIn() {
		f.Detail += ", within the node"
	}
	if r := s.View.Roles; r != nil {
		f.Detail += "; waiting: " + r.Waiting()
	}
	if silent, lapsed := s.LockLapsed(); lapsed {
		f.Detail, f.Level = fmt.Sprintf("not renewed for %s", text.Age(silent)), findings.Attention
	}
	return f
}

func durabilityFact(r *clusterview.Rule) fact {
	f := fact{Name: "Durability", Value: string(r.Mode)}
	switch r.Mode {
	case registry.ModeQuorum:
		f.Detail = fmt.Sprintf("%s; an election needs %d", plural(int64(len(r.Voters)), "voter"), r.Promises)
	case registry.ModeLocal:
		f.Detail = "the last " + text.Age(lossWindow(r)) + " of writes may be on the Primary's disk alone"
	case registry.ModeObjectStorage:
		f.Detail = "each write is in the bucket before it is acknowledged"
	default:
		f.Value = unknown
	}
	return f
}

func revisionFact(v *clusterview.View) fact {
	f := fact{Name: "Revision", Value: unknown}
	var newest record.Revision
	for _, n := range v.Nodes {
		if n.State != nil {
			newest = max(newest, n.State.Committed)
		}
	}
	if newest > 0 {
		f.Value, f.Detail = text.Grouped(int64(newest)), "latest committed"
	}
	return f
}

// unflushedFact describes the acknowledged writes that are not yet in object storage.
func unflushedFact(s *pageData) fact {
	f := fact{Name: "Not in object storage yet", Value: unknown, Detail: "only the Primary knows"}
	n := s.View.Unflushed
	switch {
	case n == nil:
		return f
	case *n == 0:
		f.Value, f.Detail = "nothing", "every committed record is in the bucket"
		return f
	}
	f.Value = plural(*n, "revision")
	switch {
	case s.Oldest == nil:
		f.Detail = "as of " + text.Ago(s.Now, s.End)
	case *s.Oldest > findings.FlushedBy:
		f.Level = findings.Attention
		fallthrough
	default:
		f.Detail = "the oldest has waited " + text.Age(*s.Oldest)
	}
	return f
}

func logFact(s *pageData) fact {
	f := fact{Name: "Object log", Value: unknown}
	l := s.View.ObjectLog
	switch {
	case l == nil:
		return f
	case l.Written == nil:
		f.Value, f.Detail = "empty", "as of "+text.Ago(s.Now, s.End)
		return f
	}
	f.Value, f.Detail = "to revision "+text.Grouped(int64(l.Revision)), "written "+text.Ago(s.Now, *l.Written)
	return f
}

func snapshotFact(s *pageData) fact {
	f := fact{Name: "Last snapshot", Value: unknown}
	switch n := s.View.Snapshot; {
	case s.Snapshots.IsZero():
	case n == nil:
		f.Value, f.Detail = "none", "the whole log is read at a node's first start"
	default:
		f.Value, f.Detail = "revision "+text.Grouped(int64(n.Revision)), text.Ago(s.Now, n.Written)+", "+text.Size(n.Size)
	}
	return f
}

func compactedFact(s *pageData) fact {
	f := fact{Name: "Compacted to", Value: unknown}
	switch r := s.View.CompactionRevision; {
	case !s.TermKnown():
	case r == 0:
		f.Value, f.Detail = "nothing", "all history is available"
	default:
		f.Value, f.Detail = "revision "+text.Grouped(int64(r)), "earlier history is compacted"
	}
	return f
}

func compactorFact(s *pageData) fact {
	f := fact{Name: "Compactor", Value: unknown}
	switch c := s.View.Compactor; {
	case s.Registered.IsZero():
	case s.View.Roles != nil:
		f.Value, f.Detail = s.View.Roles.Compaction(), "last pass "+s.View.Roles.Pass(s.Now)
	case c == nil:
		f.Value, f.Detail = "none active", "it may run on a schedule"
	default:
		f.Value = c.LeaderID
	}
	return f
}

// lossWindow returns the loss window in local mode, and 0 in other modes.
func lossWindow(r *clusterview.Rule) time.Duration {
	if r.Local == nil {
		return 0
	}
	return time.Duration(r.Local.Window * float64(time.Second))
}
