package monitorcmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func (s *statusOutput) Table(w io.Writer) {
	v := s.View
	s.writeVerdict(w)
	table.Findings(w, s.Findings)
	table.Row(w)
	table.Row(w, "nodes", answers(v, s.unasked))
	table.Row(w)
	table.Nodes(w, v.Nodes, "NODE", "ROLE", "HEALTH", "STATE", "REVISION", "EPOCH", "LAG", "VERSION", "CLIENT", "NOTE")
	table.Row(w)
	table.Cluster(w, s.Name, v.ClusterID, v.Store)
	detailsTable(w, v, s.noElector)
}

// detailsTable writes the rows below the nodes. Package statuspage shows most of these subjects in other words, so a new
// row may belong there too.
func detailsTable(w io.Writer, v *clusterview.View, noElector bool) {
	elector := fmt.Sprintf("%s (elector term %d)", v.Elector, v.ElectorTerm)
	if noElector && v.Elector != nil {
		elector = "none active; the last was " + elector
	}
	table.Row(w, "elector", elector)
	if v.Roles != nil {
		table.Row(w, "waiting", v.Roles.Waiting())
	}
	table.Row(w, "primary", fmt.Sprintf("%s, epoch %d", v.Primary, v.Epoch))
	table.Row(w, "durability", v.Durability.String())
	table.Row(w, "object log", v.ObjectLog.String())
	table.Row(w, "backlog", unflushed(v))
	table.Row(w, "snapshot", v.Snapshot.String())
	table.Row(w, "restorable", restorable(v))
	table.Row(w, "full check", readWhole(v.Checks.Bucket))
	table.Row(w, "compacted", fmt.Sprintf("to revision %d", v.CompactionRevision))
	if v.Roles != nil {
		table.Row(w, "compactor", v.Roles.Compaction())
		table.Row(w, "last pass", v.Roles.Pass(time.Now()))
	} else if v.Compactor == nil { // it is normal for no compactor to be active between passes
		table.Row(w, "compactor", "none active")
	} else {
		table.Row(w, "compactor", v.Compactor.String())
	}
	table.Rows(w, "version", v.Versions())
	if v.Encryption != nil || len(v.Problems) == 0 { // if there are problems, a nil v.Encryption may mean an unreadable keyring
		table.Row(w, "encryption", v.Encryption.String())
	}
	if v.Backup != nil {
		table.Row(w, "second bucket", v.Backup.String())
		table.Row(w, "copy check", readWhole(v.Checks.Copy))
	}
	if v.Loss != nil {
		table.Row(w, "lost", v.Loss.String())
	}
	if v.Quota != nil {
		table.Row(w, "quota", v.Quota.String())
	}
	if v.Users != nil {
		table.Row(w, "users", v.Users.String())
	}
}

func restorable(v *clusterview.View) string {
	switch r := v.Checks.Bucket; {
	case r == nil || len(r.Lost) == 0:
		return v.Reach.String()
	case r.Broken:
		return "NOT the current state: the bucket has lost " + clusterview.LostIn(r)
	default:
		return v.Reach.String() + "; except " + clusterview.LostIn(r)
	}
}

// readWhole returns the time of the last check that read every object.
func readWhole(r *scrub.Record) string {
	if r == nil || r.ReadWhole.IsZero() {
		return "not yet"
	}
	return table.Time(r.ReadWhole)
}

// unflushed describes the acknowledged writes that are not yet in the object log.
func unflushed(v *clusterview.View) string {
	switch {
	case v.Unflushed == nil:
		return "unknown: the Primary wasn't asked or doesn't answer"
	case *v.Unflushed == 0:
		return "nothing"
	case v.OldestUnflushedSeconds != nil && v.Durability.Local != nil:
		return fmt.Sprintf("%s on %s alone, %s, the oldest for %s", text.Plural(int(*v.Unflushed), "revision"), v.Durability.Voters[0].NodeID, text.Size(*v.UnflushedBytes), table.Seconds(*v.OldestUnflushedSeconds))
	case v.OldestUnflushedSeconds != nil:
		return fmt.Sprintf("%s, %s, the oldest for %s", text.Plural(int(*v.Unflushed), "revision"), text.Size(*v.UnflushedBytes), table.Seconds(*v.OldestUnflushedSeconds))
	case v.ObjectLog == nil || v.ObjectLog.Written == nil:
		return text.Plural(int(*v.Unflushed), "revision")
	}
	return fmt.Sprintf("%s, since about %s", text.Plural(int(*v.Unflushed), "revision"), table.Time(*v.ObjectLog.Written))
}

func answers(v *clusterview.View, unasked error) string {
	answer, registered := countNodes(v)
	if !v.Asked {
		return fmt.Sprintf("%d registered; not asked: %s", registered, whyUnasked(unasked))
	}
	return fmt.Sprintf("%d of %d answer", answer, registered)
}

func countNodes(v *clusterview.View) (answer, registered int) {
	for i := range v.Nodes {
		if v.Nodes[i].Registered {
			registered++
		}
		if v.Nodes[i].State != nil {
			answer++
		}
	}
	return answer, registered
}

func whyUnasked(err error) string {
	if err == nil || errors.Is(err, target.ErrNeedsCertificate) {
		return "an admin's certificate is needed (--tls-ca, --tls-cert, --tls-key), or without a CA the right to write trust/admin/"
	}
	return err.Error()
}
