package replication

import (
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/netsy-io/netsy/pkg/datafile"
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
	encoded []encoded
}

// encoded is an element of a message. It is shared between replicas and never modified.
type encoded struct {
	rev  record.Revision
	msg  []byte
	size int // its size in a message as plain records, which is what the replica holds in memory
}

// encode returns the element for a netsy.Record with its CRC. It may overwrite msg.
func (c *compressor) encode(rev record.Revision, msg []byte) encoded {
	size := wireSize(msg)
	return encoded{rev: rev, msg: c.compress(msg), size: size}
}

// wireSize returns the size of an element in a message. The field's tag takes 1 byte.
func wireSize(element []byte) int { return 1 + protowire.SizeBytes(len(element)) }

func newBatch(recs []record.Record) *batch {
	b := &batch{first: recs[0].Revision, last: recs[len(recs)-1].Revision, recs: recs}
	for i := range recs {
		b.size += recs[i].Size() + recordOverhead
	}
	return b
}

// messages returns the encoded records.
func (b *batch) messages() []encoded {
	b.once.Do(func() {
		var c compressor
		buf := make([]byte, 0, b.size) // recordOverhead covers the other encoded fields
		b.encoded = make([]encoded, len(b.recs))
		for i := range b.recs {
			r := &b.recs[i]
			if rangedel.Packed(r) {
				b.encoded[i] = encoded{rev: r.Revision, msg: r.Value, size: max(int(limit.RecordSize(r)), wireSize(r.Value))}
				continue
			}
			from := len(buf)
			buf = datafile.AppendRecord(buf, r)
			b.encoded[i] = c.encode(r.Revision, buf[from:len(buf):len(buf)])
		}
		b.recs = nil
	})
	return b.encoded
}

// gather collects the records that follow the given revision from consecutive batches. It takes as many whole revisions
// as fit into the given number of bytes, but at least one revision. It returns the records and their last revision.
func gather(batches []*batch, after record.Revision, most int) (msgs [][]byte, last record.Revision) {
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
	msgs [][]byte
	size int
	last record.Revision

	earlier, earlierSize int // number and total size of the records that precede the last revision
}

func (o *outgoing) add(e encoded) {
	if e.rev != o.last {
		o.earlier, o.earlierSize, o.last = len(o.msgs), o.size, e.rev
	}
	o.msgs, o.size = append(o.msgs, e.msg), o.size+e.size
}

// overfull reports whether the message exceeds the given number of bytes and holds more than one revision.
func (o *outgoing) overfull(most int) bool { return o.size > most && o.earlier > 0 }

// cut removes all revisions except the last from o. It returns the removed records and the newest removed revision.
func (o *outgoing) cut() (msgs [][]byte, last record.Revision) {
	msgs = o.msgs[:o.earlier:o.earlier]
	*o = outgoing{msgs: o.msgs[o.earlier:], size: o.size - o.earlierSize, last: o.last}
	return msgs, o.last - 1
}
