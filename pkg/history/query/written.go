package query

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// KeyWrites counts the puts and deletions of one key.
type KeyWrites struct {
	Name
	Writes  int64          `json:"writes"`
	Bytes   int64          `json:"written_bytes"`
	Writers []WriterWrites `json:"written_by"` // most writes first; empty unless the key holds a Kubernetes object
}

// WriterWrites counts the writes of one field manager.
type WriterWrites struct {
	Writer string `json:"writer"` // empty for the writes that name none
	Writes int64  `json:"writes"`
}

// writeCounts counts the writes to each key, including keys that are deleted by now.
type writeCounts map[string]*writeCount

type writeCount struct {
	key           string
	kube          kubePrefix
	writes, bytes int64

	// Both are nil until the key has held an object.
	writers  *writers
	byWriter map[string]int64
}

func (c writeCounts) add(r *record.Record, prefix kubePrefix) {
	if r.Internal() {
		return
	}
	k := c[string(r.Key)]
	if k == nil {
		k = &writeCount{key: string(r.Key), kube: prefix}
		c[k.key] = k
	}
	k.writes, k.bytes = k.writes+1, k.bytes+int64(r.Size())
	o, _ := kube.ParseObject(r.Value)
	if o.Kind == "" {
		return
	}
	if k.writers == nil {
		k.writers, k.byWriter = &writers{}, map[string]int64{}
	}
	if writer := k.writers.next(r, o); writer != "" {
		k.byWriter[writer]++
	}
}

// most returns the n keys with the most writes.
func (c writeCounts) most(n int) []KeyWrites {
	keys := slices.SortedFunc(maps.Values(c), func(a, b *writeCount) int {
		return cmp.Or(cmp.Compare(b.writes, a.writes), strings.Compare(a.key, b.key))
	})
	var all []KeyWrites
	for _, k := range keys[:min(n, len(keys))] {
		all = append(all, KeyWrites{k.kube.name(k.key), k.writes, k.bytes, k.sortedWriters()})
	}
	return all
}

// sortedWriters returns the field managers, followed by the writes that name none.
func (k *writeCount) sortedWriters() []WriterWrites {
	all, unknown := []WriterWrites{}, k.writes
	for writer, writes := range k.byWriter {
		all, unknown = append(all, WriterWrites{writer, writes}), unknown-writes
	}
	slices.SortFunc(all, func(a, b WriterWrites) int {
		return cmp.Or(cmp.Compare(b.Writes, a.Writes), strings.Compare(a.Writer, b.Writer))
	})
	if k.byWriter != nil && unknown > 0 {
		all = append(all, WriterWrites{Writes: unknown})
	}
	return all
}
