package undo

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// The rules that decide which removals belong to one deletion. They do no I/O, and DESIGN.md gives the reasons.

const (
	// notYet is the revision of an event that has not happened.
	notYet = record.Revision(math.MaxInt64)
	// burstPause is the longest pause between the removals of one command, such as kubectl delete -f.
	burstPause = 2 * time.Second
	// A write to an encrypted object is assumed to have set its deletionTimestamp if it precedes the tombstone by at
	// most finalizerLag, and adds at most deletionGrowth bytes. The deletion fields take 32 bytes in protobuf, and
	// about 110 in JSON.
	finalizerLag   = 10 * time.Second
	deletionGrowth = 128
)

// within reports whether later is known to have been written at most d after earlier.
func within(d time.Duration, earlier, later replay.Point) bool {
	if earlier.Revision == later.Revision {
		return true
	}
	return earlier.Timed() && later.Timed() && later.Time.Sub(earlier.Time) <= d
}

// A removal is the deletion of a single key, from its start to its tombstone. A key that is recreated can have several.
type removal struct {
	key     string
	kube    kube.Key // zero for a non-Kubernetes key
	created record.Revision
	began   replay.Point    // the first version with a deletionTimestamp, or the tombstone if there is no such version
	gone    record.Revision // the revision of the tombstone or of the cancellation, or notYet
	back    record.Revision // when the object was restored with the same UID, or notYet
	kept    bool            // the removal ended without a tombstone
	bulk    bool            // the tombstone's revision deletes other keys, too

	versions []version // versions written before the removal began, oldest first
	size     int       // size of the last value

	uid, account string
	owners       []kube.Owner
	encrypted    bool
	transient    bool
	automatic    bool // the object is a Helm hook, or a Job whose TTL has passed

	release    string // the Helm release that the object or release record belongs to
	lastRecord bool   // the release has no other record left
	uninstall  bool   // helm uninstall has marked this record

	commandBegan record.Revision // start of the burst; set only for chosen removals

	cause *removal // the earlier removal that made Kubernetes remove this object
}

// A version is one value of a removed key.
type version struct {
	spooled
	at     replay.Point
	length int
	sum    uint64
}

// empties reports whether r removes a Namespace or CustomResourceDefinition whose contents Kubernetes deleted first.
func (r *removal) empties() bool { return isContainer(r.kube) && r.began.Revision < r.gone }

// root returns the first removal in r's chain of causes.
func (r *removal) root() *removal {
	for r.cause != nil {
		r = r.cause
	}
	return r
}

// routine reports whether a removal without a cause is normal cluster churn.
func (r *removal) routine() bool {
	switch kind := r.kube.Kind(); {
	case r.transient || len(r.versions) == 0:
		return true
	case r.bulk || isContainer(r.kube):
		return false
	case r.automatic || kind == "certificatesigningrequests" || kind == "volumeattachments" || (kind == "pods" && r.encrypted):
		return true
	}
	return regenerated(r.kube, r.owners)
}

// automatic reports whether an object was removed because its work was done. A restored Helm hook would run again.
func automatic(f facts, value []byte, removed replay.Point) bool {
	switch f.key.Kind() {
	case "secrets", "persistentvolumeclaims": // Helm charts create these in hooks so that they persist
		return false
	case "jobs":
		const clockSkew = 2 * time.Second
		expiry := kube.JobExpiry(value)
		if !expiry.IsZero() && removed.Timed() && expiry.Sub(removed.Time) <= clockSkew {
			return true
		}
	}
	return f.object.Helm.Hook
}

// intact returns the last version written before the deleting command began. For an object created after that, it
// returns the first version.
func (r *removal) intact() (last spooled) {
	versions, root := r.versions, r.root()
	if r.seemsMarked() {
		versions = versions[:len(versions)-1]
	}
	for i, v := range versions {
		if i == 0 || v.at.Revision < cmp.Or(root.commandBegan, root.began.Revision) {
			last = v.spooled
		}
	}
	return last
}

// seemsMarked reports whether the last version of an encrypted object probably has a deletionTimestamp, as it would
// after a foreground deletion. It returns false if the removal has a known cause, because guessing is then unnecessary.
func (r *removal) seemsMarked() bool {
	n := len(r.versions)
	if !r.encrypted || r.cause != nil || r.uninstall || r.bulk || n < 2 {
		return false
	}
	growth := r.versions[n-1].length - r.versions[n-2].length
	return growth > 0 && growth <= deletionGrowth && within(finalizerLag, r.versions[n-1].at, r.began)
}

// linkCauses sorts removals by start revision, and sets their causes.
func linkCauses(all []*removal) {
	slices.SortFunc(all, func(a, b *removal) int {
		return cmp.Or(cmp.Compare(a.began.Revision, b.began.Revision), strings.Compare(a.key, b.key))
	})
	byUID, byKey, uninstalls := map[string]*removal{}, map[string]*removal{}, map[scope]*removal{}
	for _, r := range all {
		if r.kube.Name == "" {
			continue
		}
		r.cause = causeOf(r, byUID, byKey, uninstalls[r.scope()])
		if r.uninstall {
			uninstalls[r.scope()], uninstalls[scope{prefix: r.kube.Cluster(), namespace: r.kube.Namespace}] = r, r
		}
		byKey[r.key] = r
		if r.uid != "" {
			byUID[r.kube.Cluster()+r.uid] = r // a cloned cluster has the same UIDs
		}
	}
}

// causeOf finds r's cause among the most recent earlier removals. An owner takes precedence over a container, so that
// undoing a namespace doesn't restore the dependents of a deliberately deleted object.
func causeOf(r *removal, byUID, byKey map[string]*removal, uninstall *removal) (cause *removal) {
	at := r.began.Revision
	for _, o := range r.owners {
		owner := byUID[r.kube.Cluster()+o.UID]
		if owner != nil && at < owner.back && (cause == nil || owner.began.Revision > cause.began.Revision) {
			cause = owner
		}
	}
	if cause != nil {
		return cause
	}
	if owner := byKey[impliedOwner(r)]; owner != nil && r.created < owner.gone && at < owner.back {
		return owner
	}
	if uninstall != nil && at < uninstall.gone {
		cause = uninstall
	}
	for _, key := range containerKeys(r.kube) {
		if c := byKey[key]; c != nil && c.empties() && at < c.gone && (cause == nil || c.began.Revision < cause.began.Revision) {
			cause = c
		}
	}
	return cause
}

// impliedOwner returns the key of the object whose deletion makes a controller delete r without an ownerReference, or
// "".
func impliedOwner(r *removal) string {
	switch k := r.kube; {
	case k.Kind() == "endpoints":
		return k.Cluster() + "/services/specs/" + k.Namespace + "/" + k.Name
	case k.Kind() == "secrets" && r.account != "":
		return k.Cluster() + "/serviceaccounts/" + k.Namespace + "/" + r.account
	}
	return ""
}

// A burst is a sequence of removals that appear to come from one command.
type burst []*removal

func (b burst) last() *removal { return b[len(b)-1] }

func (b burst) span() Span { return Span{b[0].began.Revision, b.last().began.Revision} }

// takes reports whether the removal of an object belongs to b, although it has a later revision. The caller has checked
// that there is no pause between them.
func (b burst) takes(r *removal) bool {
	first := b[0]
	switch {
	case r.empties() || first.empties() || r.uninstall || first.uninstall:
		return false
	case r.bulk || first.bulk:
		return r.bulk && first.bulk
	}
	return r.created < first.began.Revision // otherwise steady churn would form one endless burst
}

// bursts groups removals, which must be sorted by start revision. The burst that ends last comes first.
//
// Only Kubernetes' objects are joined across revisions, because kubectl deletes them one by one. Nothing tells another
// application's mistake from its routine deletions, such as those of finished jobs, which must not come back.
func bursts(removals []*removal) (all []burst) {
	var (
		open    []int // the indexes of the bursts of objects that have not ended
		current int   // the index of the previous removal's burst
	)
	for i, r := range removals {
		if i > 0 && r.began.Revision == removals[i-1].began.Revision {
			all[current] = append(all[current], r)
			continue
		}
		open = slices.DeleteFunc(open, func(b int) bool { return !within(burstPause, all[b].last().began, r.began) })
		isObject := r.kube.Name != ""
		if taker := slices.IndexFunc(open, func(b int) bool { return isObject && all[b].takes(r) }); taker >= 0 {
			current = open[taker]
			all[current] = append(all[current], r)
			continue
		}
		current, all = len(all), append(all, burst{r})
		if isObject {
			open = append(open, current)
		}
	}
	slices.SortFunc(all, func(a, b burst) int { return cmp.Compare(b.span().Last, a.span().Last) })
	return all
}
