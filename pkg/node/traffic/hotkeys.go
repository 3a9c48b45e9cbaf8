package traffic

import (
	"bytes"
	"maps"
	"strings"

	"github.com/netsy-io/netsy/pkg/kube"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// maxSampledBytes bounds the values that one session keeps.
const maxSampledBytes = 8 << 20

// hotKeys counts the writes to each key. Of a key that is written repeatedly, it keeps an early and
// the latest value, whose field managers tell who wrote in between. It decodes them only for the
// result, so that no write waits for that.
type hotKeys struct {
	table
	samples map[string]*sample
	sampled int // the bytes in samples
}

type sample struct{ early, latest []byte }

// add counts a write. The value is nil for a deletion.
func (h *hotKeys) add(key string, value []byte, n counts) {
	key = truncate(key)
	_, repeated := h.rows[rowID{name: key}]
	rows := len(h.rows)
	h.table.add(rowID{name: key}, n)
	if len(h.rows) < rows {
		h.dropUncounted()
	}
	if repeated && len(value) > 0 {
		h.keep(key, value)
	}
}

func (h *hotKeys) keep(key string, value []byte) {
	s := h.samples[key]
	growth := len(value)
	if s != nil {
		growth -= len(s.latest)
	}
	if h.sampled+growth > maxSampledBytes {
		return
	}
	h.sampled += growth
	if s != nil {
		s.latest = bytes.Clone(value)
		return
	}
	if h.samples == nil {
		h.samples = map[string]*sample{}
	}
	h.samples[strings.Clone(key)] = &sample{early: bytes.Clone(value)}
}

// dropUncounted frees the samples of the keys that the table has given up.
func (h *hotKeys) dropUncounted() {
	maps.DeleteFunc(h.samples, func(key string, s *sample) bool {
		_, counted := h.rows[rowID{name: key}]
		if !counted {
			h.sampled -= len(s.early) + len(s.latest)
		}
		return !counted
	})
}

func (h *hotKeys) messages() []*pb.TopRow {
	rows := h.table.messages()
	for _, row := range rows {
		s := h.samples[string(row.Name)]
		if s == nil {
			continue
		}
		early, _ := kube.ParseObject(s.early) // other values have no managers
		latest, _ := kube.ParseObject(s.latest)
		for _, name := range latest.WritersSince(&early) {
			row.Managers = append(row.Managers, strings.ToValidUTF8(truncate(name), "\uFFFD"))
		}
	}
	return rows
}
