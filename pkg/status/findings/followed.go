package findings

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// FollowedReport is the diagnosis of a bucket that follows an etcd. Down means that copying has
// stopped, or that needed objects are missing.
type FollowedReport struct {
	Report
	*clusterview.Followed
	LagSeconds *float64 `json:"lag_seconds"` // at the last report, unless copying has stalled; nil until the bucket has been up to date
}

// OfFollowed diagnoses a bucket that follows an etcd.
func OfFollowed(v *clusterview.Followed, now time.Time) FollowedReport {
	stalls := copyingFindings(v, now)
	found := slices.Concat(stalls, restorableFindings(v), followerFindings(v, now))
	d := FollowedReport{Followed: v, Report: Report{Verdict: Healthy, Findings: append([]Finding{}, found...)}}
	switch {
	case len(found) == 0:
	case found[0].Level == Trouble:
		d.Verdict = Down
	case found[0].Level == Attention:
		d.Verdict = Degraded
	}
	r := v.Follower
	asOf := r.At // a follower that works has uploaded more since its report
	if len(stalls) > 0 {
		asOf = now
	}
	if r.Synced.IsZero() {
		d.Summary = "The bucket has not caught up with etcd yet."
		return d
	}
	lag := max(asOf.Sub(r.Synced), 0)
	d.LagSeconds = new(lag.Seconds())
	bound := text.Age(lag.Truncate(time.Second) + time.Second)
	d.Summary = fmt.Sprintf("The bucket is up to %s behind etcd.", bound)
	if len(stalls) == 0 { // the follower may have died since, which only several missed reports show
		d.Summary = fmt.Sprintf("At the follower's last report, %s, the bucket was up to %s behind etcd.", text.Ago(now, r.At), bound)
	}
	if len(restorableFindings(v)) > 0 {
		d.Summary = "The latest state can't be restored."
	}
	return d
}

// copyingFindings returns why etcd's writes don't reach the bucket, if they don't.
func copyingFindings(v *clusterview.Followed, now time.Time) []Finding {
	r := v.Follower
	var what string
	next := "Start `netsy-compactor --follow-etcd`, or see its log. What it misses meanwhile may become a gap. " +
		"A restored etcd needs a new prefix."
	switch stopped := v.Document.Cutover.Followed.Stopped; {
	case v.Document.Cutover.State == registry.CutoverRevoked:
		return []Finding{revoked}
	case v.Document.Kind == registry.KindCuttingOver:
		what = "A cutover has taken the follower's place, and etcd may refuse writes."
		next = "If the import was interrupted, run it with `--cutover` again, or free etcd with `--abort`."
	case stopped != "":
		what = "Following has stopped, because " + stopped + ". Either etcd was restored, or its members differ."
		next = "Check `etcdctl endpoint hashkv --cluster`, and follow into a new prefix. " +
			"This one keeps the old history until you delete it."
	case r.At.IsZero():
		what = "No follower has reported."
	case r.Exited:
		what = fmt.Sprintf("The follower %s exited %s: %s.",
			r.By, text.Ago(now, r.At), cmp.Or(r.Error, "it was told to stop"))
	case r.Gone(now):
		what = fmt.Sprintf("The follower %s last reported %s: it has died, or can't write to the bucket.",
			r.By, text.Ago(now, r.At))
	case r.Error != "":
		what, next = fmt.Sprintf("The follower %s can't copy: %s.", r.By, r.Error), "It keeps trying."
	default:
		return nil
	}
	return []Finding{trouble(what, next)}
}

func restorableFindings(v *clusterview.Followed) []Finding {
	hasBase := v.Reach != nil && v.Reach.Since != nil
	switch {
	case v.KeyringLost:
		return []Finding{trouble("keyring.json is missing or damaged, so nothing can be decrypted.",
			"Keep the follower running: it writes the keyring again. If none runs, put back an earlier version of the object.")}
	case !hasBase && v.Follower.Revision == 0:
		return []Finding{trouble("Nothing can be restored yet.",
			"Wait for the first copy. The follower's log shows its progress.")}
	case !hasBase, v.Follower.Damaged:
		return []Finding{trouble("Objects that a restore needs are missing or can't be read.",
			"A running follower replaces lost and damaged ones from etcd. "+
				"If etcd is lost, an export names the last moment that is left.")}
	}
	return nil
}

// followerFindings returns what doesn't prevent a restore, most severe first.
func followerFindings(v *clusterview.Followed, now time.Time) (found []Finding) {
	r := v.Follower
	add := func(applies bool, f Finding) {
		if applies {
			found = append(found, f)
		}
	}
	patience := etcdfollower.Patience(r.Interval)
	isWorking := r.Error == "" && !r.Gone(now)
	add(isWorking && r.Lags(r.At), attention("The follower is still copying.", "If this lasts, see its log."))
	add(v.DocumentLost, attention("The bucket has lost its cluster.json.", "A running follower writes it again."))
	add(r.OldUsers, attention("etcd's users or roles have changed, and a restore would bring back the earlier ones.",
		"The follower reads them from a snapshot, and stores them with etcd's next revision. "+
			"If etcd is idle, write any key."))
	add(r.UpkeepError != "", attention("The follower's upkeep fails: "+r.UpkeepError+".", "See its log."))
	add(r.At.Sub(now) > patience, attention(
		fmt.Sprintf("This machine's clock is %s behind the bucket's, so a dead follower would go unnoticed.",
			text.Age(r.At.Sub(now))),
		"Synchronize the clocks."))
	add(r.Ahead.Abs() > patience, attention(
		fmt.Sprintf("The follower's clock differs from the bucket's by %s, so times may be wrong.", text.Age(r.Ahead.Abs())),
		"Synchronize the clocks, and restore by revision."))
	for _, h := range r.Hazards {
		add(true, attention(h.Describe(now), h.Next()))
	}
	if n := len(v.Gaps); n > 0 {
		add(now.Sub(v.Gaps[n-1].Ended) < etcdfollower.GapShown, attention(
			"The history has a gap: "+clusterview.GapText(v.Gaps[n-1])+".", "The other moments can be restored."))
	}
	add(v.Document.Cutover.State == registry.CutoverAborted,
		note("A cutover was aborted.", "If etcd still refuses writes, run the import with `--abort`."))
	return found
}
