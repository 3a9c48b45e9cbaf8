package replication

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/netsy-io/netsy/pkg/base/compress"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// An element of a message is a record, a compressed record, or a large deletion. The first byte
// tells them apart: no protobuf message begins with the 0 of a deletion, or with compressedMark.
const compressedMark = 1

// element is shared between replicas, and never modified.
type element struct {
	rev   record.Revision
	msg   []byte
	size  int           // its size in a message as plain records, which is what the replica holds in memory
	value compress.Span // where msg has the record's compressed value, if it has
}

// wireSize returns the size of an element in a message. The field's tag takes 1 byte.
func wireSize(msg []byte) int { return 1 + protowire.SizeBytes(len(msg)) }

// encoder makes the elements of records. It compresses those for which that pays, because clouds bill the traffic
// between zones.
type encoder struct {
	plain, value []byte
	splicer      compress.Splicer
}

func (c *encoder) encode(r *record.Record) element {
	c.plain = datafile.AppendRecord(c.plain[:0], r)
	e := element{rev: r.Revision, size: wireSize(c.plain)}
	compressed := r.Compressed
	if compressed == nil {
		c.value, _ = compress.Append(c.value[:0], r.Value)
		compressed = c.value
	}
	if len(compressed) == 0 {
		e.msg = bytes.Clone(c.plain)
		return e
	}
	end := len(c.plain) - datafile.SizeAfterValue(r)
	value := compress.Part{From: end - len(r.Value), To: end, Compressed: compressed}
	msg := append(make([]byte, 0, len(compressed)+len(r.Key)+recordOverhead), compressedMark)
	msg, spans := c.splicer.Splice(msg, c.plain, []compress.Part{value})
	e.msg, e.value = msg, spans[0]
	return e
}

// decompress returns the plain form of a compressed record, and any other element unchanged.
func decompress(msg []byte) ([]byte, error) {
	if len(msg) == 0 || msg[0] != compressedMark {
		return msg, nil
	}
	return compress.Decode(nil, msg[1:])
}

// elements are the records of one message.
type elements []element

func (es elements) messages() [][]byte {
	msgs := make([][]byte, len(es))
	for i := range es {
		msgs[i] = es[i].msg
	}
	return msgs
}

// compressedValues returns the field of that name in an Append. Its numbers take fewer bytes than compression has saved.
func (es elements) compressedValues() (numbers []uint32) {
	for i, e := range es {
		if e.value != (compress.Span{}) {
			numbers = append(numbers, uint32(i), uint32(e.value.From), uint32(e.value.To))
		}
	}
	return numbers
}

// takeCompressedValues gives recs, which were decoded from a, the compressed values that a points out.
func takeCompressedValues(recs []record.Record, a *peerpb.Append) (err error) {
	for numbers := range slices.Chunk(a.CompressedValues, 3) {
		if len(numbers) < 3 || int(numbers[0]) >= len(recs) {
			return fmt.Errorf("%w: %v names no compressed value in %d records", ErrProtocol, numbers, len(recs))
		}
		i, at := numbers[0], compress.Span{From: int(numbers[1]), To: int(numbers[2])}
		if recs[i].Compressed, err = compress.Extract(a.Records[i], at, len(recs[i].Value)); err != nil {
			return fmt.Errorf("%w: record %d of %d: %w", ErrProtocol, i+1, len(recs), err)
		}
	}
	return nil
}
