package undo

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
)

// A Deletion describes the keys that one command deleted, and those that Kubernetes removed as a result.
type Deletion struct {
	Began        replay.Point `json:"began"`
	First        query.Name   `json:"first"`  // the first key that the command deleted directly
	Direct       int          `json:"direct"` // number of directly deleted keys
	Keys         int          `json:"keys"`   // number of keys that an undo would restore
	Size         int64        `json:"size"`
	Terminating  bool         `json:"terminating,omitempty"` // Kubernetes has not finished the deletion
	Undone       bool         `json:"undone,omitempty"`      // its keys have since been restored
	PartlyUndone bool         `json:"partly_undone,omitempty"`
	Release      string       `json:"helm_release,omitempty"` // the uninstalled Helm release, as NAMESPACE/NAME

	// Selection and Span identify the deletion to ReadDeletion.
	Selection query.Selection `json:"-"`
	Span      Span            `json:"-"`
}

// Listing is the result of List.
type Listing struct {
	Since     replay.Target
	Deletions []Deletion // newest first
	Routine   int        // number of routine removals, which are not listed
	Warnings  []string
	TailErr   error // see replay.Result
}

// List finds the deletions after the given moment. If the moment is zero, List searches the last hour, and falls back
// to the whole history if that hour has no deletions.
func List(ctx context.Context, src replay.Source, since replay.Target) (Listing, error) {
	if since.IsZero() {
		l, err := List(ctx, src, replay.Target{Time: replay.BucketTime(ctx, src.Store).Add(-time.Hour).Truncate(time.Second)})
		if err != nil || len(l.Deletions) > 0 {
			return l, err
		}
	}
	s := &scan{src: src, wanted: query.Selection{}.MayContain, keep: keepNothing}
	if err := s.run(ctx, window{since: since, whole: since.IsZero()}); err != nil {
		return Listing{}, err
	}
	l := Listing{Since: since, Warnings: s.warnings, TailErr: s.tailErr}
	recent := func(p replay.Point) bool { return p.Revision > since.Revision && !p.Time.Before(since.Time) }
	if first := s.first(); recent(first) {
		l.Since = replay.Target{Time: first.Time.Truncate(time.Second)}
	}
	var roots []*removal
	for _, r := range s.removals {
		if root := r.root(); root.routine() && recent(r.began) {
			l.Routine++
		} else if r == root && !r.routine() {
			roots = append(roots, r)
		}
	}
	effects := effectsOf(s.removals)
	for _, b := range burstsByArea(roots, effects) {
		if recent(b.last().began) {
			l.Deletions = append(l.Deletions, describe(b, effects.of(b), b.selection()))
		}
	}
	return l, nil
}

// burstsByArea groups the removals that have no cause into bursts, separately for each area (see areaOf). The bursts
// are sorted by their start, newest first.
func burstsByArea(roots []*removal, e effects) (all []burst) {
	areas := map[string][]*removal{}
	for _, r := range roots {
		area := areaOf(r, len(e[r]) > 0)
		areas[area] = append(areas[area], r)
	}
	for _, area := range areas {
		all = append(all, bursts(area)...)
	}
	slices.SortFunc(all, func(a, b burst) int {
		return cmp.Or(cmp.Compare(b.span().First, a.span().First), strings.Compare(a[0].key, b[0].key))
	})
	return all
}

// areaOf returns a grouping key that separates concurrent deletions by different users. It is the namespace, the kind
// for cluster-scoped objects, or the first segment for keys that kube-apiserver did not delete.
func areaOf(r *removal, hasEffects bool) string {
	switch k := r.kube; {
	case k.Name == "" || r.bulk:
		return r.key[:strings.IndexByte(r.key[1:], '/')+2]
	case k.Namespace != "":
		return k.Cluster() + "/" + k.Namespace
	case hasEffects:
		return r.key // a key prefix would not select the removals that r caused
	}
	return r.kube.Cluster() + "//" + r.kube.Kind()
}

// selection returns the narrowest selection that covers a burst's keys, as a user would write it.
func (b burst) selection() (sel query.Selection) {
	k := b[0].kube
	if k.Name != "" && k.Cluster() != kube.DefaultPrefix {
		sel.Prefix = k.Cluster() + "/"
	}
	switch {
	case b[0].uninstall:
		sel.Namespace = k.Namespace
	case len(b) == 1 && k.Name == "":
		sel.Object = b[0].key
	case len(b) == 1 && k.Kind() == "namespaces":
		sel.Namespace = k.Name
	case len(b) == 1 && k.Kind() == kube.Definitions:
		sel.Object = "crd/" + k.Name
	case len(b) == 1:
		sel.Namespace, sel.Object = k.Namespace, k.Kind()+"/"+k.Name
	case k.Namespace != "" && !b[0].bulk:
		sel.Namespace = k.Namespace
	default:
		sel.Prefix = b.commonPrefix()
	}
	return sel
}

// commonPrefix returns the longest common prefix of a burst's keys, trimmed to whole segments if possible.
func (b burst) commonPrefix() string {
	prefix := b[0].key
	for _, r := range b {
		for !strings.HasPrefix(r.key, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return cmp.Or(prefix[:strings.LastIndexByte(prefix, '/')+1], prefix)
}

// effects maps each removal to the removals that it caused.
type effects map[*removal][]*removal

func effectsOf(all []*removal) effects {
	e := effects{}
	for _, r := range all {
		if r.cause != nil {
			e[r.cause] = append(e[r.cause], r)
		}
	}
	return e
}

// of returns a burst's removals and their transitive effects.
func (e effects) of(b burst) []*removal {
	all := slices.Clone(b)
	for i := 0; i < len(all); i++ {
		all = append(all, e[all[i]]...)
	}
	return all
}

func describe(b burst, members []*removal, sel query.Selection) Deletion {
	d := Deletion{Began: b[0].began, First: query.NameOf(b[0].key, b[0].kube), Direct: len(b), Selection: sel, Span: b.span()}
	if b[0].uninstall {
		d.Release = b[0].release
	}
	var back, missing bool
	for _, r := range members {
		if !r.routine() { // skip routine removals, whose objects controllers may have replaced
			back, missing = back || r.back != notYet, missing || r.back == notYet
		}
		if !r.transient {
			d.Keys, d.Size, d.Terminating = d.Keys+1, d.Size+int64(r.size), d.Terminating || r.gone == notYet
		}
	}
	d.Undone, d.PartlyUndone = back && !missing, back && missing
	return d
}
