package undo

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// The rules that decide which removals belong to one deletion. They do no I/O, and DESIGN.md gives the reasons.

const (
	// notYet is the revision of something that has not happened.
	notYet = record.Revision(math.MaxInt64)
	// burstPause is the longest pause between the removals of one command, such as kubectl delete -f.
	burstPause = 2 * time.Second
)

// A removal is the end of one life of a key.
type removal struct {
	key     string
	kube    kube.Key // zero unless the key is Kubernetes'
	created record.Revision
	began   replay.Point    // the first version with a deletionTimestamp, or else the tombstone
	gone    record.Revision // the tombstone or the cancellation, or notYet
	back    record.Revision // when the object came back with its UID, or notYet
	kept    bool            // the removal ended without a tombstone
	bulk    bool            // the tombstone's revision deletes other keys, too

	versions []spooled // from before began, oldest first
	size     int       // of the last value

	uid, account string
	owners       []kube.Owner
	encrypted    bool
	transient    bool

	cause *removal // that made Kubernetes remove this object; it began earlier
}

// empties reports whether r is of a Namespace or a CustomResourceDefinition that Kubernetes has emptied first.
func (r *removal) empties() bool { return isContainer(r.kube) && r.began.Revision < r.gone }

// root returns the removal that has caused r and has no cause itself.
func (r *removal) root() *removal {
	for r.cause != nil {
		r = r.cause
	}
	return r
}

// routine reports whether a removal without a cause is part of a cluster's daily work.
func (r *removal) routine() bool {
	switch kind := r.kube.Kind(); {
	case r.transient || len(r.versions) == 0:
		return true
	case r.bulk || isContainer(r.kube):
		return false
	case kind == "certificatesigningrequests" || kind == "volumeattachments" || kind == "pods" && r.encrypted:
		return true
	}
	return regenerated(r.kube, r.owners)
}

// intact returns the last version from before the root's deletion began. An object that was created after that has only
// later versions, and intact returns the first of them.
func (r *removal) intact() (version spooled) {
	began := r.root().began.Revision
	for i, v := range r.versions {
		if i == 0 || v.place.Revision < began {
			version = v
		}
	}
	return version
}

// linkCauses sorts removals by their beginnings, and sets their causes.
func linkCauses(all []*removal) {
	slices.SortFunc(all, func(a, b *removal) int {
		return cmp.Or(cmp.Compare(a.began.Revision, b.began.Revision), strings.Compare(a.key, b.key))
	})
	byUID, byKey := map[string]*removal{}, map[string]*removal{}
	for _, r := range all {
		if r.kube.Name == "" {
			continue
		}
		r.cause = causeOf(r, byUID, byKey)
		if byKey[r.key] = r; r.uid != "" {
			byUID[r.uid] = r
		}
	}
}

// causeOf looks for r's cause among the latest earlier removals. An owner counts before a container, so that the
// dependents of an object that was deleted on purpose don't come back with their namespace.
func causeOf(r *removal, byUID, byKey map[string]*removal) (cause *removal) {
	at := r.began.Revision
	for _, o := range r.owners {
		if owner := byUID[o.UID]; owner != nil && at < owner.back && (cause == nil || owner.began.Revision > cause.began.Revision) {
			cause = owner
		}
	}
	if cause != nil {
		return cause
	}
	if owner := byKey[impliedOwner(r)]; owner != nil && r.created < owner.gone && at < owner.back {
		return owner
	}
	for _, key := range containerKeys(r.kube) {
		if c := byKey[key]; c != nil && c.empties() && at < c.gone && (cause == nil || c.began.Revision < cause.began.Revision) {
			cause = c
		}
	}
	return cause
}

// impliedOwner returns the key of the object with which a controller deletes r although no ownerReference says so, or "".
func impliedOwner(r *removal) string {
	switch k := r.kube; {
	case k.Kind() == "endpoints":
		return k.Prefix + "/services/specs/" + k.Namespace + "/" + k.Name
	case k.Kind() == "secrets" && r.account != "":
		return k.Prefix + "/serviceaccounts/" + k.Namespace + "/" + r.account
	}
	return ""
}

// A burst is the removals that one command seems to have asked for, in their order.
type burst []*removal

func (b burst) last() *removal { return b[len(b)-1] }

func (b burst) span() Span { return Span{b[0].began.Revision, b.last().began.Revision} }

// takes reports whether r continues b, given that r follows without a pause.
func (b burst) takes(r *removal) bool {
	first := b[0]
	switch {
	case r.began.Revision == b.last().began.Revision:
		return true
	case r.empties() || first.empties():
		return false
	case r.bulk:
		return first.bulk
	}
	return r.created < first.began.Revision // or an application's steady churn would be one endless burst
}

// bursts groups removals that are sorted by their beginnings. The burst that ends last comes first.
func bursts(removals []*removal) (all []burst) {
	open := 0 // the bursts before this index have ended
	for _, r := range removals {
		ended := func(b burst) bool { return r.began.Time.Sub(b.last().began.Time) > burstPause }
		for open < len(all) && ended(all[open]) {
			open++
		}
		if i := slices.IndexFunc(all[open:], func(b burst) bool { return !ended(b) && b.takes(r) }); i >= 0 {
			all[open+i] = append(all[open+i], r)
		} else {
			all = append(all, burst{r})
		}
	}
	slices.SortFunc(all, func(a, b burst) int { return cmp.Compare(b.span().Last, a.span().Last) })
	return all
}
