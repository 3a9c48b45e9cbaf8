package query

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// Usage is the space used by a set of keys, in uncompressed bytes of keys and values.
type Usage struct {
	Keys         int64 `json:"keys"`
	LiveBytes    int64 `json:"live_bytes"`
	OldVersions  int64 `json:"old_versions"` // replaced or deleted versions
	HistoryBytes int64 `json:"history_bytes"`
}

func (u *Usage) add(v Usage) {
	u.Keys, u.LiveBytes = u.Keys+v.Keys, u.LiveBytes+v.LiveBytes
	u.OldVersions, u.HistoryBytes = u.OldVersions+v.OldVersions, u.HistoryBytes+v.HistoryBytes
}

// Group is the usage of one prefix, kind or namespace.
type Group struct {
	Name string `json:"name"`
	Usage
}

// KeyUsage is the usage of one key.
type KeyUsage struct {
	Name
	Usage
}

// Report breaks down space usage. Each list holds the largest entries in descending order.
type Report struct {
	Total       Usage      `json:"total"`
	Internal    Usage      `json:"internal"` // Netsy's own records of leases, users and terms; not part of Total
	Prefixes    []Group    `json:"prefixes"`
	Kinds       []Group    `json:"kinds"`
	Namespaces  []Group    `json:"namespaces"`
	Largest     []KeyUsage `json:"largest_keys"` // ordered by LiveBytes
	MostHistory []KeyUsage `json:"most_history"` // live keys, ordered by HistoryBytes

	MostWritten []KeyWrites `json:"most_written,omitempty"` // only with UsageOptions.Since
}

// UsageOptions configures Measure.
type UsageOptions struct {
	Selection
	Since replay.Target // start of the counted history; zero means as far back as the newest snapshot reaches
	Depth int           // number of key segments after the selection's prefix to group by
	Top   int           // maximum length of each list; 0 means all groups and defaultTopKeys keys
}

const defaultTopKeys = 100

// Measure reports the usage at the end of the history.
func Measure(ctx context.Context, src replay.Source, o UsageOptions) (Report, replay.Result, error) {
	m := &meter{o: o}
	read, err := ReadSpan(ctx, src, o.Since, replay.Target{}, replay.Visitor{Reset: m.reset, Record: m.take, Since: m.forgetHistory})
	if err != nil {
		return Report{}, read, err
	}
	if read.Since.Revision == read.At.Revision { // nothing has changed since o.Since
		m.forgetHistory()
	}
	return m.report(), read, nil
}

type meter struct {
	o     UsageOptions
	keys  map[string]*meteredKey // live keys only
	cells map[cellName]*Usage

	written writeCounts // nil until the read has passed o.Since
}

// cellName is the combination of all attributes by which a report groups keys.
type cellName struct {
	prefix, group, resource, namespace string
	internal                           bool
}

type meteredKey struct {
	cell              *Usage
	size              int32
	kube              kubePrefix
	versions, history int64
}

func (m *meter) reset(replay.Base) error {
	m.keys, m.cells = map[string]*meteredKey{}, map[cellName]*Usage{}
	m.written = nil
	return nil
}

func (m *meter) forgetHistory() {
	if !m.o.Since.IsZero() {
		m.written = writeCounts{}
	}
	for _, k := range m.keys {
		k.versions, k.history = 0, 0
	}
	for _, cell := range m.cells {
		cell.OldVersions, cell.HistoryBytes = 0, 0
	}
}

func (m *meter) take(r *record.Record) error {
	if m.o.Selection != (Selection{}) && !m.o.MayContain(r.Key) {
		return nil
	}
	k := m.keys[string(r.Key)]
	if k != nil {
		size := int64(k.size)
		k.cell.add(Usage{Keys: -1, LiveBytes: -size, OldVersions: 1, HistoryBytes: size})
		k.versions, k.history = k.versions+1, k.history+size
	} else if k = m.newKey(r); k == nil {
		return nil
	}
	if m.written != nil {
		m.written.add(r, k.kube)
	}
	if r.Deleted {
		delete(m.keys, string(r.Key))
		return nil
	}
	k.size = int32(r.Size())
	k.cell.add(Usage{Keys: 1, LiveBytes: int64(k.size)})
	return nil
}

// newKey starts tracking r's key. It returns nil for a tombstone or a key outside the selection.
func (m *meter) newKey(r *record.Record) *meteredKey {
	key := string(r.Key)
	meaning, _ := kube.Recognize(key, r.Value)
	if r.Deleted || !m.o.Contains(key, meaning) {
		return nil
	}
	name := cellName{internal: true}
	if !r.Internal() {
		name = cellName{prefixOf(key, len(m.o.Prefix), m.o.Depth), meaning.Group, meaning.Resource, meaning.Namespace, false}
	}
	k := &meteredKey{cell: m.cells[name], kube: kubePrefixOf(meaning)}
	if k.cell == nil {
		k.cell = &Usage{}
		m.cells[name] = k.cell
	}
	m.keys[key] = k
	return k
}

// prefixOf returns key[:from], extended by at most the given number of path segments. The last segment is the key's own
// name, and is never included.
func prefixOf(key string, from, depth int) string {
	end := from
	if strings.HasPrefix(key[end:], "/") {
		end++
	}
	for range depth {
		end += strings.IndexByte(key[end:], '/') + 1
	}
	return key[:end]
}

func (m *meter) report() Report {
	var r Report
	for name, cell := range m.cells {
		if name.internal {
			r.Internal = *cell
			delete(m.cells, name)
		} else {
			r.Total.add(*cell)
		}
	}
	r.Prefixes = m.groups(func(n cellName) (string, bool) { return n.prefix, true })
	r.Kinds = m.groups(func(n cellName) (string, bool) {
		return kube.Key{Group: n.group, Resource: n.resource}.Kind(), n.resource != ""
	})
	r.Namespaces = m.groups(func(n cellName) (string, bool) { return n.namespace, n.namespace != "" })
	r.Largest = m.topKeys(func(k *meteredKey) int64 { return int64(k.size) })
	r.MostHistory = m.topKeys(func(k *meteredKey) int64 { return k.history })
	r.MostWritten = m.written.most(cmp.Or(m.o.Top, defaultTopKeys))
	return r
}

// groups sums the usage in m.cells, grouped by the name that groupOf returns for each cell.
func (m *meter) groups(groupOf func(cellName) (string, bool)) []Group {
	all, index := []Group{}, map[string]int{}
	for name, cell := range m.cells {
		group, ok := groupOf(name)
		if !ok || *cell == (Usage{}) {
			continue
		}
		if _, ok := index[group]; !ok {
			index[group], all = len(all), append(all, Group{Name: group})
		}
		all[index[group]].add(*cell)
	}
	slices.SortFunc(all, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.LiveBytes+b.HistoryBytes, a.LiveBytes+a.HistoryBytes), strings.Compare(a.Name, b.Name))
	})
	if m.o.Top > 0 && len(all) > m.o.Top {
		return slices.Clone(all[:m.o.Top])
	}
	return all
}

// topKeys returns the keys with the highest weights.
func (m *meter) topKeys(weight func(*meteredKey) int64) []KeyUsage {
	type weighed struct {
		key    string
		weight int64
	}
	heavierFirst := func(a, b weighed) int { return cmp.Or(cmp.Compare(b.weight, a.weight), strings.Compare(a.key, b.key)) }
	var top []weighed
	n := min(cmp.Or(m.o.Top, defaultTopKeys), len(m.keys))
	trim := func() {
		slices.SortFunc(top, heavierFirst)
		top = top[:min(n, len(top))]
	}
	for key, k := range m.keys {
		if w := weight(k); w > 0 && !record.IsReserved([]byte(key)) {
			if top = append(top, weighed{key, w}); len(top) > 2*n {
				trim()
			}
		}
	}
	trim()
	all := make([]KeyUsage, len(top))
	for i, w := range top {
		k := m.keys[w.key]
		all[i] = KeyUsage{k.kube.name(w.key), Usage{1, int64(k.size), k.versions, k.history}}
	}
	return all
}
