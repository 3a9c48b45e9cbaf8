package findings

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func bucketFindings(s *Observation) []Finding {
	err := s.Trouble
	next := "Check this process's log (`status_page_blind`) and `storage` in the cluster file."
	switch {
	case err == nil:
		return nil
	case s.Replaces != "" && s.Filled && len(s.Waiting) == 0:
		return []Finding{trouble(fmt.Sprintf("%s holds the restore of %s, and no elector has run there yet.", s.View.Store, s.Replaces),
			"Give the machines this bucket, if you haven't, and wait until they have restarted. Their nodes set their old data aside by themselves.")}
	case s.Replaces != "" && !s.Filled:
		return []Finding{trouble(fmt.Sprintf("A restore of %s into %s has begun, and has not ended. Nodes that start here wait for it.", s.Replaces, s.View.Store),
			"Run `netsyctl restore` with `--retire-source`, and with the old bucket as `--bucket`. If it was interrupted, give the same flags. "+
				"If it was only prepared and is no longer wanted, delete `probe/predecessor` here.")}
	case s.Filled && len(s.Waiting) == 0:
		return []Finding{trouble(fmt.Sprintf("%s was filled by `netsyctl init`, a restore or an import, and no elector has run there yet.", s.View.Store),
			"Start the nodes there, with their old data directories moved aside, and any separate electors.")}
	case NotBegun(err) && len(s.Waiting) > 0:
		return []Finding{trouble(fmt.Sprintf("The cluster hasn't begun: no elector is running, and %s %s waiting for one.",
			strings.Join(s.Waiting, ", "), text.IsAre(len(s.Waiting))), "Start an elector on this bucket. If one is running, its `/readyz` reports why it is blocked.").
			withFix(advice.Command{"netsy-elector", "--bucket", s.URL}, "").blames(OnElection)}
	case NotBegun(err) && len(s.Below) > 0:
		return []Finding{trouble(fmt.Sprintf("%s holds no cluster itself, but prefixes below it do, such as %s.", s.View.Store, strings.Join(s.Below, ", ")),
			"Add one of them to `--bucket`, or show them all.").withFix(advice.Netsyctl("status", "--all"), "")}
	case NotBegun(err) && s.Unused: // running nodes would have registered again, so there are none to rebuild it from
		return []Finding{trouble(fmt.Sprintf("There is no `cluster.json` and no node: no cluster was created in %s, or the bucket was emptied.", s.View.Store),
			"Check `--bucket` or `storage` in the cluster file. If the bucket was emptied, run the old nodes with their data directories, "+
				"and then this command again. Only for a new, empty cluster, run `netsyctl init`.")}
	case NotBegun(err) && s.URL != "": // unlike a node, netsyctl may be inspecting a bucket with no running cluster
		return []Finding{trouble(fmt.Sprintf("There is no `cluster.json`: no cluster has begun in %s, or the bucket was emptied.", s.View.Store),
			"Check `--bucket` or `storage` in the cluster file. If the bucket was emptied, "+
				"run the old nodes with their data directories, and rebuild it from them. A cluster with a CA needs `--tls-ca`, `--tls-cert` and `--tls-key` for that.").withFix(advice.Netsyctl("cluster", "recover", "--from-nodes"), "")}
	case NotBegun(err):
		return []Finding{trouble("The cluster hasn't begun: there is no `cluster.json`.",
			"Start an elector: `netsy-elector`, or `netsy-node --with-elector`. If one is running, its `/readyz` reports why it is blocked.")}
	case objectlog.Damaged(err):
		return []Finding{attention("The end of the object log is damaged.", "Verify the whole bucket to find the fix.").
			withFix(advice.Netsyctl("bucket", "verify"), "")}
	case damaged(err):
		return []Finding{trouble("A document in the bucket is malformed, or belongs to another cluster.", next)}
	case refused(err):
		return []Finding{trouble("Object storage refuses this process"+dataAgeClause(s)+".", "Check the credentials, permissions and name of the bucket. "+next)}
	}
	mode := s.View.Durability.Mode
	if _, noPrimary := primaryFinding(s); noPrimary {
		mode = "" // without a Primary, writes stop in every mode
	}
	return []Finding{trouble("Object storage doesn't answer this process"+dataAgeClause(s)+".", unavailableNext(mode))}
}

// unwritableFindings reports a bucket that the observer can read, but not write.
func unwritableFindings(s *Observation) []Finding {
	if s.Unwritable == nil {
		return nil
	}
	return []Finding{trouble(sentence("The bucket takes no writes: "+objectstore.Message(s.Unwritable)),
		"Fix that, and keep the nodes and their disks: everything resumes automatically. Until then, a node's status page shows whether it still serves.")}
}

// NotBegun reports whether err means that cluster.json doesn't exist.
func NotBegun(err error) bool { return errors.Is(err, registry.ErrNotFound) }

// refused reports whether object storage rejected the request, as opposed to being unavailable.
func refused(err error) bool { return errors.Is(err, objectstore.ErrPermanent) }

// damaged reports whether err means that a document is malformed or belongs to another cluster.
func damaged(err error) bool { return registry.Permanent(err) && !refused(err) }

func dataAgeClause(s *Observation) string {
	if s.Leadership.IsZero() {
		return "; the bucket has not been read yet"
	}
	return fmt.Sprintf("; the bucket data shown here is %s old", text.Age(s.Now.Sub(s.Leadership)))
}

func unavailableNext(m registry.Mode) string {
	switch m {
	case registry.ModeQuorum:
		return "Reads and writes continue while the backlog has room; no Primary can be elected meanwhile. Check the network and the provider's status."
	case registry.ModeLocal:
		return "Writes continue until `durability.window` has passed, and then wait for it. Check the network and the provider's status."
	case registry.ModeObjectStorage:
		return "Writes wait for it. Check the network and the provider's status; everything resumes automatically once it answers."
	}
	return "Check the network, `storage` in the cluster file, and the provider's status; everything resumes automatically once it answers."
}

// writeFindings reports why writes are blocked on object storage. It returns a single finding, preferably based on the
// Primary's report, because the other nodes only repeat that report.
func writeFindings(s *Observation) []Finding {
	from := blockedOnStorage(s.View)
	if from == nil {
		return nil
	}
	return []Finding{trouble(sentence(from.NodeID+": "+from.State.ReadyReason),
		"Fix the problem that object storage reports: space, quota, credentials, network. Keep the nodes and their disks. Writes then resume automatically; `serializable` reads work in the meantime.").
		blames(OnBucket, from.NodeID)}
}

// blockedOnStorage returns a node whose writes are blocked on object storage, preferably the Primary, or nil.
func blockedOnStorage(v *clusterview.View) (from *clusterview.Node) {
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if n.State != nil && Code(n.State.ReadyCode) == CodeStorage && (from == nil || n.Primary) {
			from = n
		}
	}
	return from
}

func logFindings(s *Observation) []Finding {
	var out []Finding
	v := s.View
	if s.Oldest != nil && (*s.Oldest > FlushedBy || v.TimeLeftSeconds != nil) {
		left := ""
		if v.TimeLeftSeconds != nil {
			left = fmt.Sprintf(" Without uploads, puts are refused in about %s.", text.Age(time.Duration(*v.TimeLeftSeconds)*time.Second))
		}
		where := "a quorum of voters' disks"
		if v.Durability.Mode == registry.ModeLocal {
			where = "the Primary's disk alone"
		}
		out = append(out, attention(fmt.Sprintf("The oldest record that isn't in object storage has waited for %s.%s", text.Age(*s.Oldest), left),
			"It is on "+where+" meanwhile. Check whether the Primary reaches object storage: see its log, and `netsy_objectstore_*` in its metrics."))
	}
	var snapshot int64
	if v.Snapshot != nil {
		snapshot = int64(v.Snapshot.Revision)
	}
	if v.ObjectLog != nil && !s.Snapshots.IsZero() && int64(v.ObjectLog.Revision)-snapshot > longLog {
		out = append(out, attention(fmt.Sprintf("The object log goes %d revisions beyond the newest snapshot: a new node reads them one by one.", int64(v.ObjectLog.Revision)-snapshot),
			"Run `netsy-compactor`, or check its log for why it writes no snapshot."))
	}
	return out
}

// strayFindings reports foreign objects under Netsy's prefixes.
func strayFindings(s *Observation) []Finding {
	strays := s.View.Strays
	if len(strays) == 0 {
		return nil
	}
	f := attention(fmt.Sprintf("The bucket has %s that Netsy didn't make: %q.", text.Plural(len(strays), "object"), strays[:min(len(strays), 3)]),
		"Move such objects out of the bucket. A renamed or copied data file among them stops elections, new nodes and the compactor.")
	inLog := slices.ContainsFunc(strays, func(key string) bool { return !strings.HasPrefix(key, registry.NodesPrefix) })
	if inLog && !s.serves() && blockedOnStorage(s.View) != nil {
		f.Level = Trouble
	}
	return []Finding{f.withFix(advice.Netsyctl("cluster", "recover", "--move-strays", "netsy-strays"), "Nothing: the command keeps them in a local directory.")}
}

// problemFindings reports unreadable objects, other than strays.
func problemFindings(s *Observation) (out []Finding) {
	for _, p := range s.View.Problems {
		about := func(key string) bool { return strings.Contains(p, key) || strings.Contains(p, fmt.Sprintf("%q", key)) }
		if !slices.ContainsFunc(s.View.Strays, about) {
			out = append(out, attention(sentence("In the bucket: "+p), "Verify the whole bucket to find the fix for each object.").
				withFix(advice.Netsyctl("bucket", "verify"), ""))
		}
	}
	return out
}

// hazardFindings reports what will make a bucket fail later.
func hazardFindings(s *Observation) (out []Finding) {
	for _, h := range s.View.Hazards {
		what := h.Describe(s.Now)
		if h.Kind == expiry.Credentials {
			what = h.By + ": " + what
		}
		out = append(out, attention(sentence(what), h.Next()))
	}
	return out
}
