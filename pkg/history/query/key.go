package query

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// MaxListedValue is the size of the largest value that History returns.
const MaxListedValue = 1 << 10

// KeyHistory lists the retained changes to one key.
type KeyHistory struct {
	Name
	Versions []Version // oldest first
	Omitted  int       // number of older versions left out because of the limit
}

// History returns the newest versions of the selected key, up to the given limit. A limit of 0 returns all versions.
func History(ctx context.Context, src replay.Source, sel Selection, limit int) (KeyHistory, replay.Coverage, error) {
	m := &matches{sel: sel, blank: keyTracker{limit: limit, withFields: true}}
	covered, err := replay.Walk(ctx, src, m.visitor())
	if err != nil {
		return KeyHistory{}, covered, err
	}
	if covered.UnreadableEnd != nil { // a script would take an older version for the newest
		return KeyHistory{}, covered, covered.UnreadableEnd
	}
	h, err := m.only()
	if err != nil {
		return KeyHistory{}, covered, err
	}
	h.closeGap()
	return KeyHistory{Name: NameOf(h.key, h.kube), Versions: h.versions, Omitted: h.omitted}, covered, nil
}

// matches tracks every key that matches a selection. Only after reading the whole history is it known whether
// "deployment/web" is a literal key, one object, or objects in several Kubernetes clusters.
type matches struct {
	sel   Selection
	blank keyTracker
	keys  map[string]*keyTracker
}

func (m *matches) visitor() replay.Visitor {
	return replay.Visitor{
		Reset: func(replay.Base) error {
			m.keys = map[string]*keyTracker{}
			return nil
		},
		Record: m.take,
		Gap: func(after, until record.Revision) {
			for _, h := range m.keys {
				h.gap(after, until)
			}
		},
	}
}

func (m *matches) take(r *record.Record) error {
	if name := m.sel.Object[strings.IndexByte(m.sel.Object, '/')+1:]; !bytes.HasSuffix(r.Key, []byte(name)) {
		return nil
	}
	key := string(r.Key)
	if k, _ := kube.Recognize(key, r.Value); m.keys[key] != nil || m.sel.Names(key, k) {
		m.of(key).take(r)
	}
	return nil
}

func (m *matches) of(key string) *keyTracker {
	if m.keys[key] == nil {
		h := m.blank
		h.key, m.keys[key] = key, &h
	}
	return m.keys[key]
}

func (m *matches) only() (*keyTracker, error) {
	keys := slices.Sorted(maps.Keys(m.keys))
	switch {
	case len(keys) == 0 || m.keys[m.sel.Object] != nil:
		return m.of(m.sel.Object), nil
	case len(keys) > 1:
		return nil, fmt.Errorf("%v is ambiguous: give one of the keys %q", m.sel, keys)
	}
	return m.keys[keys[0]], nil
}

// keyTracker collects the versions of one key.
type keyTracker struct {
	key        string
	limit      int
	withFields bool
	kube       kube.Key
	versions   []Version
	omitted    int

	writers writers
	value   []byte          // value of the last version
	created record.Revision // the key's create revision, or 0 if it doesn't exist
	gapEnd  record.Revision // last revision of the most recent gap
	unseen  *Version        // a presumed deletion, reported if the key is missing after a gap in the history
}

func (h *keyTracker) take(r *record.Record) {
	if h.unseen != nil && r.Revision <= h.unseen.Revision {
		if r.CreateRevision == h.created {
			h.unseen = nil
		} else {
			h.unseen.Revision = r.CreateRevision - 1
		}
	}
	h.closeGap()
	if n := len(h.versions); n > 0 && r.Revision <= min(h.versions[n-1].Revision, h.gapEnd) {
		return // already seen; the state after a gap repeats this version
	}
	h.created = 0
	if !r.Deleted {
		h.created = r.CreateRevision
		h.kube, _ = kube.Recognize(h.key, r.Value)
	}
	v := describe(r, h.kube, &h.writers)
	if h.withFields && v.Change == Changed && v.Encoding != "" {
		v.Fields = ChangedFields(h.value, r.Value)
	}
	h.value = append([]byte{}, r.Value...)
	if !r.Deleted && len(r.Value) <= MaxListedValue {
		v.Value = h.value
	}
	h.add(v)
}

func (h *keyTracker) gap(after, until record.Revision) {
	h.gapEnd = until
	h.closeGap()
	if h.created > 0 {
		h.unseen = &Version{Change: Deleted, After: after, Revision: until}
	}
}

func (h *keyTracker) closeGap() {
	if h.unseen != nil {
		h.add(*h.unseen)
		h.unseen, h.created = nil, 0
	}
}

func (h *keyTracker) add(v Version) {
	if h.versions = append(h.versions, v); h.limit > 0 && len(h.versions) > h.limit {
		h.versions, h.omitted = h.versions[1:], h.omitted+1
	}
}

// NotFoundError means that a key did not exist at a moment.
type NotFoundError struct {
	Key       string
	Selection Selection
	At        replay.Point
	Deleted   *replay.Point // the key's deletion, if the reader came across it
}

func (e *NotFoundError) Error() string { return e.Advise(nil) }

// Advise implements advice.Error.
func (e *NotFoundError) Advise(t advice.Target) string {
	if e.Deleted != nil {
		return fmt.Sprintf("key %q was deleted in %v: revision %d still has it", e.Key, e.Deleted, e.Deleted.Revision-1)
	}
	history := advice.Netsyctl("history")
	if namespace := e.Selection.Namespace; namespace != "" {
		history = append(history, "--namespace", namespace)
	}
	if strings.HasPrefix(e.Key, "-") {
		history = append(history, "--")
	}
	return fmt.Sprintf("there is no key %q%s at %v: %s shows when it existed",
		e.Key, e.Selection.OrObject(), &e.At, t.Line(append(history, e.Key)))
}

// Get returns the version and value of the selected key at a moment. It returns *NotFoundError if the key did not exist
// then.
func Get(ctx context.Context, src replay.Source, sel Selection, at replay.Target) (Name, Version, replay.Result, error) {
	m := &matches{sel: sel, blank: keyTracker{limit: 1}}
	read, err := replay.Read(ctx, src, at, m.visitor())
	if err != nil {
		return Name{}, Version{}, read, err
	}
	h, err := m.only()
	if err != nil {
		return Name{}, Version{}, read, err
	}
	if len(h.versions) == 0 {
		return Name{}, Version{}, read, &NotFoundError{Key: h.key, Selection: sel, At: read.At}
	}
	v := h.versions[0]
	if v.Change == Deleted {
		err = &NotFoundError{Key: h.key, At: read.At, Deleted: new(v.Point())}
		return Name{}, Version{}, read, err
	}
	v.Value = h.value
	return NameOf(h.key, h.kube), v, read, nil
}
