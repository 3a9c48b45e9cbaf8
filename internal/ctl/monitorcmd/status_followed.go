package monitorcmd

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/etcd/follow"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
)

// followedStatus is the output of status for a bucket that follows an etcd.
type followedStatus struct {
	findings.Report
	Store      string                     `json:"store"`
	EtcdID     string                     `json:"etcd_cluster_id"`
	Follower   follow.Report              `json:"follower"`
	LagSeconds *float64                   `json:"lag_seconds"` // nil until the bucket has been up to date
	Gaps       []registry.Gap             `json:"gaps"`        // within the retained history
	Reach      *clusterview.RestoreWindow `json:"restorable"`
	Encrypted  bool                       `json:"encrypted"`
}

// notFollowingError is ErrTrouble where there is no cluster.
type notFollowingError struct{}

func (notFollowingError) Error() string { return "etcd's writes don't reach the bucket: see above" }
func (notFollowingError) Unwrap() error { return ErrTrouble }

func readFollowedStatus(c *command.Call, b *command.Bucket, doc registry.Cutover) (_ command.Result, err error) {
	if c.Bool("check") {
		return nil, advice.Errorf("--check is for a cluster: %s reads a bucket that follows an etcd", advice.Netsyctl("bucket", "verify"))
	}
	s := &followedStatus{
		Store: b.Store.String(), EtcdID: fmt.Sprintf("%x", doc.EtcdID), Gaps: []registry.Gap{}, Encrypted: doc.Followed.Encrypted,
	}
	if s.Follower, err = follow.ReadReport(c.Context, b.Store); err != nil {
		return nil, err
	}
	snapshots, err := bucket.Snapshots(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	origin := doc.Followed.Origin(objectlog.Newest(snapshots).Revision)
	if s.Reach, err = clusterview.ReadRestoreWindow(c.Context, b.Store, origin); err != nil {
		return nil, err
	}
	for _, g := range doc.Followed.Gaps {
		if len(snapshots) > 0 && g.After >= snapshots[0].Revision {
			s.Gaps = append(s.Gaps, g)
		}
	}
	if s.judge(doc, time.Now()); s.Verdict == findings.Down {
		return s, notFollowingError{}
	}
	return s, nil
}

// judge sets the lag, the findings and the verdict.
func (s *followedStatus) judge(doc registry.Cutover, now time.Time) {
	r := s.Follower
	asOf := r.At // a follower that works has uploaded more since its report
	s.Verdict, s.Findings = findings.Healthy, []findings.Finding{}
	if what, next := whyNotFollowing(doc, r, now); what != "" {
		s.Verdict, asOf = findings.Down, now
		s.Findings = append(s.Findings, findings.Finding{Level: findings.Trouble, What: what, Next: next})
	}
	attend := func(what, next string) {
		s.Findings = append(s.Findings, findings.Finding{Level: findings.Attention, What: what, Next: next})
		if s.Verdict == findings.Healthy {
			s.Verdict = findings.Degraded
		}
	}
	if s.Verdict != findings.Down && r.Lags(r.At) {
		attend("The follower is still copying.", "If this lasts, see its log.")
	}
	if r.UpkeepError != "" {
		attend("The follower's upkeep fails: "+r.UpkeepError+".", "See its log.")
	}
	for _, h := range r.Hazards {
		attend(h.Describe(now), h.Next())
	}
	if n := len(s.Gaps); n > 0 && now.Sub(s.Gaps[n-1].Ended) < follow.GapShown {
		attend("The history has a gap: "+gapText(s.Gaps[n-1])+".", "The moments before and after it can be restored.")
	}
	if doc.State == registry.CutoverAborted {
		s.Findings = append(s.Findings, findings.Finding{Level: findings.Note,
			What: "A cutover was aborted.", Next: "If etcd still refuses writes, run the import with `--abort`."})
	}
	s.Summary = "The bucket has not caught up with etcd yet."
	if !r.Synced.IsZero() {
		lag := max(asOf.Sub(r.Synced), 0)
		s.LagSeconds = new(lag.Seconds())
		s.Summary = fmt.Sprintf("The bucket is up to %s behind etcd.", text.Age(lag.Truncate(time.Second)+time.Second))
	}
}

// whyNotFollowing returns why etcd's writes don't reach the bucket, and the next step, or "".
func whyNotFollowing(doc registry.Cutover, r follow.Report, now time.Time) (what, next string) {
	const start = "Start `netsy-compactor --follow-etcd`, or see its log. Revisions that etcd compacts meanwhile become a gap. " +
		"A restored etcd needs a new prefix."
	switch {
	case doc.Followed.Stopped != "":
		return "Following has stopped, because " + doc.Followed.Stopped + ". Either etcd was restored, or its members differ.",
			"Check `etcdctl endpoint hashkv --cluster`, and follow into a new prefix. This one keeps the old history until you delete it."
	case r.At.IsZero():
		return "No follower has reported.", start
	case r.Exited:
		return fmt.Sprintf("The follower %s exited at %s: %s.", r.By, table.Time(r.At), cmp.Or(r.Error, "it was told to stop")), start
	case r.Gone(now):
		return fmt.Sprintf("The follower %s has not reported since %s: it has died, or can't write to the bucket.", r.By, table.Time(r.At)), start
	case r.Error != "":
		return fmt.Sprintf("The follower %s can't copy: %s.", r.By, r.Error), "It keeps trying."
	}
	return "", ""
}

func gapText(g registry.Gap) string {
	return fmt.Sprintf("between revisions %d and %d, until %s, because a revision %s", g.After, g.Before, table.Time(g.Ended), g.Cause)
}

func (s *followedStatus) Table(w io.Writer) {
	r := s.Follower
	fmt.Fprintf(w, "%s: %s\n", s.Verdict, s.Summary)
	table.Findings(w, s.Findings)
	table.Row(w)
	table.Row(w, "bucket", s.Store)
	table.Row(w, "follows", "the etcd with cluster id "+s.EtcdID)
	if !r.At.IsZero() {
		table.Row(w, "follower", fmt.Sprintf("%s, at revision %d when it reported at %s", text.Printable(r.By), r.Revision, table.Time(r.At)))
	}
	table.Row(w, "restorable", s.Reach.String())
	for _, g := range s.Gaps {
		table.Row(w, "gap", text.Printable(gapText(g)))
	}
	compared, encryption := "not yet", "off"
	if !r.Compared.IsZero() {
		compared = table.Time(r.Compared)
	}
	if s.Encrypted {
		encryption = "on"
	}
	table.Row(w, "compared", compared)
	table.Row(w, "encryption", encryption)
}
