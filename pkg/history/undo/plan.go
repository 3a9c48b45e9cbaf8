// Package undo puts old values back into a running cluster, as new writes. They come from the cluster's own history, or
// from an exported file. DESIGN.md explains the rules for Kubernetes' objects.
package undo

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// Options configures a plan. By default, a plan only restores missing keys.
type Options struct {
	Overwrite bool // also put back the values of keys that have changed
	DeleteNew bool // also delete the keys of the selection that the state doesn't have
	// CancelDeletion also puts back the old versions of objects that are still terminating.
	CancelDeletion bool
	Destination    Destination // only for a file

	// Advice names the cluster in the commands that the plan suggests.
	Advice advice.Target
	// NoHistory means that no bucket has the cluster's history, so the plan suggests no undo.
	NoHistory bool
	// Progress receives the number of keys compared or written. It may be nil, and is called concurrently.
	Progress func(what string, n, of int64)
	// Waiting is called before Apply pauses for Kubernetes to start watching restored CRDs. It may be nil.
	Waiting func(time.Duration)
}

// Plan lists the writes that make a cluster's keys match a State.
//
// MakePlan builds it without writing, so that the user can review it:
//
//  1. It compares each key that may differ with the cluster. A difference becomes a Step, or is LeftOut with a reason.
//  2. It orders the steps in levels, so that Kubernetes sees an object's owners before the object.
//  3. It runs the methods whose names begin with check. Each looks for one way in which the writes could do harm or be
//     reverted, such as a terminating namespace or a reclaimed volume, and may add warnings or remove steps.
//
// Apply then writes level by level, each key in a transaction of its own. A step is guarded by the mod revision that
// the plan saw, so it overwrites nothing that the user wasn't shown. There is no journal: after an interruption, a new
// plan for the same State has exactly the remaining steps.
type Plan struct {
	Steps      []*Step      `json:"steps"`    // in execution order
	LeftOut    []LeftOut    `json:"left_out"` // keys that may differ and are not written, ordered by key
	Unchanged  int          `json:"unchanged"`
	Warnings   []string     `json:"warnings,omitempty"`
	Later      []Later      `json:"later_changes,omitempty"` // ordered by key
	Unreadable []Unreadable `json:"unreadable,omitempty"`    // their warnings are also in Warnings
	// NodePorts maps the key of each kube-apiserver port bitmap to the ports that Apply reserves in it.
	NodePorts map[string][]int `json:"node_ports,omitempty"`

	state       *State
	cluster     *Cluster
	o           Options
	replaced    []*Step                // steps skipped because a different object now has the same name
	terminating []*Step                // steps skipped because the object is still being deleted
	volumes     map[string]volumeIndex // by prefix; see volumesLostWith
	endangered  []string               // volumes whose reclaim policy should be set to Retain
	earlier     []record.Revision      // see Earlier
	restored    map[string]bool        // the keys that an earlier run may have written, bypassing kube-apiserver
	mu          sync.Mutex             // guards the exported fields while keys are handled concurrently
}

// Step is one guarded write.
type Step struct {
	query.Name
	Action Action          `json:"action"`
	From   record.Revision `json:"from_revision,omitempty"` // revision of the value being restored
	Size   int             `json:"size"`
	Guard  int64           `json:"if_mod_revision"` // expected mod revision; 0 means the key must not exist

	value      spooled
	kube       kube.Key
	uid        string
	apiVersion string
	cipher     kube.Cipher
	opaque     string // why the object can't be decoded; see kube.Undecodable
	owners     []kube.Owner
	level      int
	finalizers []string
	content    content // of the object that the step deletes
	retain     bool    // see Plan.retains

	ahead   record.Revision // revision written by writeAhead, if any
	written bool
}

// LeftOut is a key that is not written, and why.
type LeftOut struct {
	query.Name
	Reason string `json:"reason"`
}

// MakePlan compares a state with the cluster. It writes nothing. The state must stay open until the plan is applied.
func MakePlan(ctx context.Context, state *State, cluster *Cluster, o Options) (*Plan, error) {
	if o.Progress == nil {
		o.Progress = func(string, int64, int64) {}
	}
	if o.Waiting == nil {
		o.Waiting = func(time.Duration) {}
	}
	p := &Plan{
		Steps: []*Step{}, LeftOut: []LeftOut{}, Warnings: slices.Clone(state.Warnings), NodePorts: map[string][]int{},
		state: state, cluster: cluster, o: o, volumes: map[string]volumeIndex{}, restored: map[string]bool{},
	}
	candidates, err := p.candidates(ctx)
	if err != nil {
		return nil, err
	}
	if err := forEach(ctx, candidates, readsAtOnce, p.progress("keys compared", len(candidates)), p.compare); err != nil {
		return nil, err
	}
	if err := p.checkDestination(ctx); err != nil {
		return nil, err
	}
	if err := p.useIntactVersions(ctx); err != nil {
		return nil, err
	}
	order(p.Steps)
	p.checkPrefix()
	p.checkSkipped()
	for _, check := range []func(context.Context) error{
		p.checkContainers, p.checkTerminating, p.checkLater, p.checkReplaced, p.checkServices, p.checkVolumes, p.checkOwners, p.checkDeletes,
	} {
		if err := check(ctx); err != nil {
			return nil, err
		}
	}
	p.checkOpaque()
	if err := p.checkReadable(ctx); err != nil {
		return nil, err
	}
	p.warnFirst()
	sortByKey(p.LeftOut)
	return p, nil
}

func sortByKey(all []LeftOut) {
	slices.SortFunc(all, func(a, b LeftOut) int { return strings.Compare(a.Key, b.Key) })
}

// Earlier returns the revisions at which keys of the deletion were already restored, for example by an interrupted
// undo.
func (p *Plan) Earlier() Revisions { return revisionsOf(p.earlier) }

// Selection returns the keys that the plan covers. For a namespace, it includes the prefix unless that is the default.
func (p *Plan) Selection() query.Selection {
	sel := p.state.sel
	if sel.Namespace != "" && sel.Prefix == "" && p.state.kubePrefix() != kube.DefaultPrefix {
		sel.Prefix = p.state.kubePrefix() + "/"
	}
	return sel
}

// verbatim reports whether the plan writes an object exactly as the state has it, even if Kubernetes maintains the
// object itself (see the function transient). Only a take-back and a move do that.
func (p *Plan) verbatim() bool { return p.state.origin == fromWrites || p.moves() }

// candidate is a key that may differ between the state and the cluster.
type candidate struct {
	key    string
	exists bool // false if the key was missing from a listing of the cluster
}

// candidates returns the keys to compare. It lists the cluster's keys, unless the state already determines a small,
// exact set of keys.
func (p *Plan) candidates(ctx context.Context) ([]candidate, error) {
	var all []candidate
	s := p.state
	hasAllKeys := s.origin == fromDeletion || (s.origin == fromFile && !p.o.DeleteNew)
	if s.origin == fromWrites || (hasAllKeys && s.Len() < keysPerPage) {
		keys := maps.Keys(s.keys)
		if s.origin == fromWrites {
			keys = maps.Keys(s.writes)
		}
		for key := range keys {
			all = append(all, candidate{key, true})
		}
		return all, nil
	}
	sel, listed := p.state.sel, map[*oldKey]bool{}
	prefix, kubePrefix := sel.Prefix, p.state.kubePrefix()
	if sel.Namespace != "" {
		prefix = kubePrefix + "/"
	}
	sameRevisions := s.origin != fromFile // a file may come from another cluster
	selected := func(key []byte) bool {
		if (p.state.origin != fromMoment && !p.o.DeleteNew) || !sel.MayContain(key) {
			return false
		}
		k, _ := kube.ParseKeyIn(kubePrefix, string(key))
		return sel.Contains(string(key), k)
	}
	err := p.cluster.list(ctx, kube.Prefixes(prefix), func(kv *mvccpb.KeyValue) {
		old := p.state.keys[string(kv.Key)]
		if old != nil {
			listed[old] = true
		}
		switch {
		case old != nil && old.dependency:
		case old != nil && sameRevisions && !old.deleting() && kv.ModRevision == int64(old.last.place.Revision):
			p.Unchanged++
		case old != nil || selected(kv.Key):
			all = append(all, candidate{string(kv.Key), true})
		}
	})
	for key, old := range p.state.keys {
		if !listed[old] {
			all = append(all, candidate{key, false})
		}
	}
	return all, err
}

// compare compares a candidate key's old and current versions, and records the key as a step, as left out, or as
// unchanged.
func (p *Plan) compare(ctx context.Context, c candidate) (err error) {
	var (
		before   record.Record
		present  *mvccpb.KeyValue
		old, now facts
	)
	k, value := p.state.keys[c.key], spooled{}
	if k != nil {
		value = k.last
		if !p.verbatim() {
			value = cmp.Or(k.intact, k.last)
		}
		if before, err = p.state.record(value); err != nil {
			return err
		}
		old = factsOf(c.key, before.Value, before.Lease)
	}
	if c.exists {
		if now, present, err = p.present(ctx, c.key); err != nil {
			return err
		}
	}
	// The listing had no values. If this one puts the key outside the selection, the state lacks it even if it is old.
	unselected := k == nil && !p.state.sel.Contains(c.key, now.key)
	if isObject := now.key != (kube.Key{}); unselected && isObject {
		return nil
	}
	s := newStep(c.key, old, now)
	s.value, s.From, s.Size = value, before.Revision, len(before.Value)
	s.cipher = kube.CipherOf(before.Value)
	if now.exists {
		s.Guard = present.ModRevision
	}
	if s.retain = p.retains(s, before.Value, present); s.retain {
		before.Value = kube.Retained(before.Value)
	}
	var reason string
	if w, ok := p.state.writes[c.key]; ok {
		s.Action, reason = decideTakeBack(old, now, w.stands(now, present), p.o.Overwrite)
	} else if p.moves() {
		s.Action, reason = decide(old.plain(), now.plain(), p.o, true)
	} else {
		o := p.o
		o.Overwrite = o.Overwrite || (p.state.origin == fromDeletion && now.object.Helm.Status == kube.Uninstalled)
		s.Action, reason = decide(old, now, o, p.verbatim())
	}
	if s.Action == Delete && now.exists {
		s.content = contentOf(now, present.Value)
	}
	if s.Action == Delete && s.kube.OfOpenShift() && p.state.mayOmitOpenShift {
		reason = reasonNotExported
	}
	if unselected {
		reason = reasonNoObject
	}
	equal := old.exists && now.exists && bytes.Equal(before.Value, present.Value)

	p.mu.Lock()
	defer p.mu.Unlock()
	if equal && s.Guard != int64(s.From) {
		p.restored[c.key] = true
	}
	switch {
	case !old.exists && !now.exists, old.exists && now.exists && k.dependency:
	case p.state.origin == fromDeletion && (equal || (reason == reasonChanged && s.uid != "")):
		p.Unchanged++
		// Otherwise the key was never removed, because its deletion was cancelled.
		if created := record.Revision(present.CreateRevision); created > s.From {
			p.earlier = append(p.earlier, created)
		}
	case equal:
		p.Unchanged++
	case reason != "":
		p.LeftOut = append(p.LeftOut, LeftOut{s.Name, reason})
		if reason == reasonOtherObject {
			p.replaced = append(p.replaced, s)
		} else if reason == reasonTerminating {
			p.terminating = append(p.terminating, s)
		}
	default:
		p.Steps = append(p.Steps, s)
	}
	return nil
}

// newStep returns a step that describes the key's old version f. If the key didn't exist then, the step describes its
// current version.
func newStep(key string, f, now facts) *Step {
	if !f.exists {
		f = now
	}
	o := &f.object
	return &Step{
		Name: query.NameOf(key, f.key), kube: f.key, level: levelOf(f.key, o.Encoding), opaque: f.opaque,
		uid: o.UID, owners: o.Owners, finalizers: o.Finalizers, apiVersion: o.APIVersion,
	}
}

// stepOf describes one of the cluster's present objects. The step has no action.
func stepOf(kv *mvccpb.KeyValue) *Step {
	return newStep(string(kv.Key), facts{}, factsOf(string(kv.Key), kv.Value, kv.Lease))
}

// present reads a key from the cluster. Both results are zero if it doesn't exist.
func (p *Plan) present(ctx context.Context, key string) (facts, *mvccpb.KeyValue, error) {
	kv, err := p.cluster.get(ctx, key)
	if kv == nil {
		return facts{}, nil, err
	}
	return factsOf(key, kv.Value, kv.Lease), kv, nil
}

func factsOf(key string, value []byte, lease int64) facts {
	f := facts{exists: true, leased: lease != 0}
	var isKube bool
	if f.key, isKube = kube.Recognize(key, value); isKube {
		f.object, _ = kube.ParseObject(value)
		f.opaque = kube.Undecodable(value)
		f.object.Deleting = f.object.Deleting || f.object.Helm.Status == kube.Uninstalling
	}
	return f
}

// useIntactVersions ensures that no step writes a terminating object, which Kubernetes would delete again.
func (p *Plan) useIntactVersions(ctx context.Context) error {
	var remedy, reason string
	switch p.state.origin {
	case fromMoment:
		remedy, reason = "use --namespace for it", reasonNoIntact
	case fromFile:
		remedy, reason = "use an earlier file", reasonNoIntactFile
	default:
		return nil
	}
	var unknown []string
	var again []candidate
	p.Steps = slices.DeleteFunc(p.Steps, func(s *Step) bool {
		k := p.state.keys[s.Key]
		if k == nil || p.moves() {
			return false
		}
		if k.deleting() && s.Kind == "namespaces" {
			p.warn("namespace %q was already being deleted, so some of its objects may be missing: %s", s.kube.Name, remedy)
		}
		if k.knowsIntact() {
			return false
		}
		unknown, again = append(unknown, s.Key), append(again, candidate{s.Key, s.Guard != 0})
		return true
	})
	if err := p.state.findIntact(ctx, unknown); err != nil {
		return err
	}
	for _, c := range again {
		if k := p.state.keys[c.key]; !k.knowsIntact() {
			p.LeftOut = append(p.LeftOut, LeftOut{query.NameOf(c.key, k.kube), reason})
		} else if err := p.compare(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// progress returns a function to call after each key. The second argument is the total number of keys.
func (p *Plan) progress(what string, of int) func() {
	var mu sync.Mutex
	n := int64(0)
	return func() {
		mu.Lock()
		defer mu.Unlock()
		n++
		p.o.Progress(what, n, int64(of))
	}
}

// readsAtOnce is the maximum number of concurrent reads. It is high enough to hide network latency, but limits the
// number of values in memory.
const readsAtOnce = 32

// forEach calls fn for each item, with at most atOnce calls in flight, and calls done() after each item. It stops at
// the first error.
func forEach[T any](ctx context.Context, items []T, atOnce int, done func(), fn func(context.Context, T) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for _, item := range items {
		if running.Err() != nil {
			break
		}
		g.Go(func() error {
			defer done()
			return fn(running, item)
		})
	}
	return cmp.Or(g.Wait(), ctx.Err())
}
