package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// aftermath is how long a Namespace's deletion is preferred to later deletions in a new namespace of that name.
	aftermath = time.Hour
	// collectorLag is the window after an owner's deletion in which removals are attributed to the garbage collector.
	collectorLag = time.Minute
)

// ReadDeletion returns the keys that a deletion removed, as they were just before the deletion began. It picks the
// deletion that began within the given span, or the latest deletion in the selection if the span is zero. The temporary
// file is created in dir, as with ReadState. It fails with *UnreadError if it can't tell which deletion is the latest.
func ReadDeletion(ctx context.Context, src replay.Source, sel query.Selection, span Span, dir string) (*State, error) {
	s, err := newState(fromDeletion, sel, dir)
	if err != nil {
		return nil, err
	}
	keep := func(rec *record.Record, r *removal) (spooled, error) {
		if sel.Namespace != "" && r.kube.Namespace != sel.Namespace && !sel.Names(r.key, r.kube) && (r.transient || r.kube.Name == "") {
			return spooled{}, nil // no plan writes this value, so it needn't be saved
		}
		return s.spool(rec)
	}
	f := &finder{scan: scan{src: src, wanted: scanFilter(sel), keep: keep}, sel: sel, span: span}
	if err = f.find(ctx); err == nil {
		f.fill(s)
		err = errors.Join(s.finish(), f.lookElsewhere(ctx, s))
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// scanFilter returns a predicate for the keys that a deletion in sel may have removed. One command can delete objects
// anywhere in its Kubernetes cluster, so only other namespaces' Events are excluded, because of their volume.
func scanFilter(sel query.Selection) func(key []byte) bool {
	under := query.Selection{Prefix: sel.Prefix}
	return func(key []byte) bool {
		if sel.Namespace != "" && bytes.Contains(key, []byte("/events/")) {
			if k, _ := kube.ParseKey(string(key)); k.Kind() == "events" && k.Namespace != sel.Namespace {
				return false
			}
		}
		return under.MayContain(key) || kube.Accompanies(sel.Prefix, key)
	}
}

// A finder looks for one deletion.
type finder struct {
	scan
	sel  query.Selection
	span Span

	heads  []*removal // the removals in the selection that weren't caused by another removal in the selection
	chosen burst
}

// find widens the window until it includes the start of the deletion.
func (f *finder) find(ctx context.Context) error {
	recently := replay.Target{Time: replay.BucketTime(ctx, f.src.Store).Add(-2 * aftermath)}
	for windows := []window{{}, {since: recently}, {whole: true}}; len(windows) > 0; {
		w := windows[0]
		windows = windows[1:]
		if err := f.run(ctx, w); err != nil {
			return err
		}
		if f.tailErr != nil {
			return fmt.Errorf("the deletion may be among the writes that are not in the bucket yet, and no node supplied them (%v): "+
				"try again in a minute", f.tailErr)
		}
		f.choose()
		if f.sawAll() || f.sawBeginning() {
			break
		}
		if first := f.first(); w == (window{}) && first.Time.After(recently.Time) {
			// The newest snapshot is recent. The one before it may be hours closer than the next.
			windows = slices.Insert(windows, 0, window{since: replay.Target{Revision: first.Revision - 1}})
		}
	}
	return f.check()
}

func (f *finder) names(r *removal) bool { return f.sel.Names(r.key, r.kube) }

func (f *finder) isHead(r *removal) bool {
	for c := r.cause; c != nil; c = c.cause {
		if f.sel.Contains(c.key, c.kube) {
			return false
		}
	}
	return f.names(r) || (f.sel.Contains(r.key, r.kube) && !r.root().routine())
}

func (f *finder) choose() {
	f.heads = slices.DeleteFunc(slices.Clone(f.removals), func(r *removal) bool { return !f.isHead(r) })
	span := f.span
	if span == (Span{}) {
		span = f.latest()
	}
	f.chosen = nil
	// If a Namespace and a CustomResourceDefinition are terminating at the same time, some objects belong to both
	// deletions.
	emptiedUntil := map[string]record.Revision{} // by cluster
	for _, r := range f.heads {
		cluster := r.kube.Cluster()
		if !span.contains(r.began.Revision) && r.began.Revision > emptiedUntil[cluster] {
			continue
		}
		f.chosen = append(f.chosen, r)
		if f.names(r) && r.empties() {
			emptiedUntil[cluster] = max(emptiedUntil[cluster], r.gone)
		}
	}
}

// latest returns the span of the deletion that the user most likely means, or zero if there is none.
func (f *finder) latest() Span {
	all := bursts(f.heads)
	for _, b := range all {
		i := slices.IndexFunc(b, f.names)
		if i < 0 {
			continue
		}
		named, newest := b[i], all[0][0].began
		inAftermath := named.back > newest.Revision && within(aftermath, named.began, newest)
		if f.sel.Object != "" || newest.Revision < named.gone || inAftermath {
			return b.span()
		}
		break
	}
	if len(all) == 0 || f.sel.Object != "" {
		return Span{}
	}
	return all[0].span()
}

// sawBeginning reports whether the scan has seen the start of the chosen deletion, so that scanning more history would
// not change the choice.
func (f *finder) sawBeginning() bool {
	first := f.first()
	if len(f.chosen) == 0 || first.Revision == 0 || (f.span != (Span{}) && f.span.First < first.Revision) {
		return false
	}
	lead := finalizerLag
	mayBeUninstall := slices.ContainsFunc(f.chosen, func(r *removal) bool { return r.encrypted && r.lastRecord })
	if mayBeUninstall || (f.sel.Namespace != "" && f.span == (Span{}) && !slices.ContainsFunc(f.chosen, f.names)) {
		lead = aftermath
	}
	began := f.chosen[0].root().began
	return began.Timed() && began.Time.Sub(first.Time) > lead
}

// check returns an error if no deletion was found, if the choice is ambiguous, or if the chosen deletion can't be
// undone.
func (f *finder) check() error {
	if len(f.chosen) == 0 {
		first := f.first()
		where := fmt.Sprintf("since %v", &first)
		orObject := ""
		if f.sel.Namespace == "" {
			orObject = f.sel.OrObject()
		}
		if f.span != (Span{}) {
			where = fmt.Sprintf("that began in revision %v", f.span)
		}
		if len(f.warnings) > 0 {
			where += " in the history that can be read (" + strings.Join(f.warnings, "; ") + ")"
		}
		return fmt.Errorf("the bucket has no deletion of %v%s %s: check the name and --namespace. "+
			"Without a selection, this command lists the deletions. "+
			"For keys that were overwritten, or deleted earlier, give a moment with --at", f.sel, orObject, where)
	}
	for _, r := range f.heads {
		chosen := f.chosen[0]
		otherCluster := f.sel.Namespace != "" && r.kube.Cluster() != chosen.kube.Cluster()
		if f.span == (Span{}) && (otherCluster || (f.names(r) && f.names(chosen) && r.key != chosen.key)) {
			return fmt.Errorf("%v matches both %q and %q: choose one with --prefix, or give its key", f.sel, chosen.key, r.key)
		}
	}
	for _, r := range f.chosen {
		switch {
		case r.encrypted && isContainer(r.kube):
			return fmt.Errorf("kube-apiserver has encrypted %q, so nothing shows where its deletion began: give a moment with --at", r.key)
		case !slices.ContainsFunc(f.covered, func(s replay.Segment) bool { return Span{s.First.Revision, s.Last.Revision}.contains(r.began.Revision) }):
			return fmt.Errorf("the bucket no longer has the moment at which the deletion of %q began: give an earlier one with --at", r.key)
		}
	}
	if err := f.unread(); err != nil && f.span == (Span{}) {
		return err
	}
	return nil
}

// fill adds the chosen deletion's keys to s.
func (f *finder) fill(s *State) {
	effects := effectsOf(f.removals)
	members := effects.of(f.chosen)
	if f.sel.Namespace != "" {
		members = slices.DeleteFunc(members, func(r *removal) bool {
			return r.kube.Namespace != "" && r.kube.Namespace != f.sel.Namespace && !r.root().uninstall
		})
	}
	for _, b := range bursts(f.chosen) {
		for _, r := range b {
			r.commandBegan = b[0].began.Revision
		}
	}
	d := describe(f.chosen, members, f.sel)
	s.Deletion, s.Warnings = &d, f.warnings
	if err := f.unread(); err != nil {
		err.Causes = nil // f.warnings has them
		s.Warnings = append(s.Warnings, err.Error())
	}
	if isObject := f.chosen[0].kube.Name != ""; isObject && f.touchesUntimed() {
		s.Warnings = append(s.Warnings, "the times of the writes around this deletion are unknown, because they come from "+
			"a catch-up with etcd or an import. So the same command may have deleted more: check the other deletions, "+
			"and give --deletion a range of revisions to undo several")
	}
	for _, r := range members {
		s.takeRemoval(r, false)
	}
	for _, r := range members {
		if lives := f.byKey[definitionKey(r.kube)]; len(lives) > 0 {
			s.takeRemoval(lives[len(lives)-1], true)
		}
	}
	f.relate(s, effects)
	others := slices.DeleteFunc(slices.Clone(f.heads), func(r *removal) bool { return d.Span.contains(r.began.Revision) })
	for _, b := range bursts(others) {
		s.Others = append(s.Others, describe(b, effects.of(b), f.sel))
	}
	for _, r := range f.removals {
		namespace := d.First.Namespace
		justAfter := r.began.Revision >= d.Began.Revision && within(collectorLag, d.Began, r.began)
		if f.sel.Object != "" && r.encrypted && r.cause == nil && s.keys[r.key] == nil && justAfter &&
			((namespace == "" && d.First.Kind != "") || namespace == r.kube.Namespace) {
			s.Suspects = append(s.Suspects, describe(burst{r}, effects.of(burst{r}), burst{r}.selection()))
		}
	}
}

// touchesUntimed reports whether the chosen deletion may have been cut short for lack of times. That
// includes one that was under way when a catch-up ended.
func (f *finder) touchesUntimed() bool {
	began := f.chosen[0].began
	return !began.Timed() || slices.ContainsFunc(f.heads, func(r *removal) bool {
		return r.began.CatchUp && began.Time.Sub(r.began.Time).Abs() <= burstPause
	})
}

// takeRemoval adds a removed key. If the key was removed twice, it keeps the first object, because a controller created
// the second during the deletion.
func (s *State) takeRemoval(r *removal, dependency bool) {
	intact := r.intact()
	if k := s.keys[r.key]; intact == (spooled{}) || (k != nil && k.created <= r.created) {
		return
	}
	k := &oldKey{kube: r.kube, last: intact, intact: intact, created: r.created, dependency: dependency}
	s.keys[r.key] = k
	switch last := r.versions[len(r.versions)-1].place; {
	case r.encrypted && r.lastRecord && r.cause == nil:
		s.Warnings = append(s.Warnings, fmt.Sprintf("the record of Helm release %q is encrypted. If helm history shows its last revision "+
			"as uninstalling afterwards, helm rollback to that revision repairs it", r.release))
	case last == intact.place || !holdsData(r.kube):
	case r.encrypted && r.cause == nil:
		k.skipped = last.Revision
	case !r.encrypted:
		s.Warnings = append(s.Warnings, fmt.Sprintf("%q comes back as it was before the deletion began, without its change in revision %d",
			r.key, last.Revision))
	}
}

// holdsData reports whether an object has no status, so that every change to it is a real edit.
func holdsData(k kube.Key) bool { return k.Kind() == "secrets" || k.Kind() == "configmaps" }
