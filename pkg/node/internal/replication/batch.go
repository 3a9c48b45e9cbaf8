package replication

import (
	"sync"

	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// recordOverhead is the memory per record, excluding key and value: either the struct, or the other encoded fields and
// a slice header.
const recordOverhead = 256

// batch is a run of whole revisions from the sequencer. It is encoded once, when the first replica needs it, and all
// replicas share the bytes. So the sequencer never pays for encoding, and neither does a Primary without replicas.
type batch struct {
	first, last record.Revision
	size        int

	once    sync.Once
	recs    []record.Record // nil once encoded
	encoded elements
}

func newBatch(recs []record.Record) *batch {
	b := &batch{first: recs[0].Revision, last: recs[len(recs)-1].Revision, recs: recs}
	for i := range recs {
		b.size += recs[i].Size() + recordOverhead
	}
	return b
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

// messages returns the encoded records.
func (b *batch) messages() elements {
	b.once.Do(func() {
		c := encoders.Get().(*encoder)
		defer encoders.Put(c)
		b.encoded = make(elements, len(b.recs))
		for i := range b.recs {
			r := &b.recs[i]
			if rangedel.Packed(r) {
				b.encoded[i] = element{rev: r.Revision, msg: r.Value, size: max(int(limit.RecordSize(r)), wireSize(r.Value))}
				continue
			}
			b.encoded[i] = c.encode(r)
		}
		b.recs = nil
	})
	return b.encoded
}

// gather collects the records that follow the given revision from consecutive batches. It takes as many whole revisions
// as fit into the given number of bytes, but at least one revision. It returns the records and their last revision.
func gather(batches []*batch, after record.Revision, most int) (msgs elements, last record.Revision) {
	var o outgoing
	for _, b := range batches {
		for _, e := range b.messages() {
			if e.rev <= after {
				continue
			}
			o.add(e)
			if o.overfull(most) {
				return o.cut()
			}
		}
	}
	return o.msgs, o.last
}

// outgoing gathers the records of the next message. The size of a revision is known only after its last record was
// added. If the message is then too large, that revision is moved to the following message.
type outgoing struct {
	msgs elements
	size int
	last record.Revision

	earlier, earlierSize int // number and total size of the records that precede the last revision
}

func (o *outgoing) add(e element) {
	if e.rev != o.last {
		o.earlier, o.earlierSize, o.last = len(o.msgs), o.size, e.rev
	}
	o.msgs, o.size = append(o.msgs, e), o.size+e.size
}

// overfull reports whether the message exceeds the given number of bytes and holds more than one revision.
func (o *outgoing) overfull(most int) bool { return o.size > most && o.earlier > 0 }

// cut removes all revisions except the last from o. It returns the removed records and the newest removed revision.
func (o *outgoing) cut() (msgs elements, last record.Revision) {
	msgs = o.msgs[:o.earlier:o.earlier]
	*o = outgoing{msgs: o.msgs[o.earlier:], size: o.size - o.earlierSize, last: o.last}
	return msgs, o.last - 1
}
