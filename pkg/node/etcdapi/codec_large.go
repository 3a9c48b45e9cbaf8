package etcdapi

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/watch"
)

const (
	// inPieces is the minimum size of a response that is encoded in pieces. For smaller ones, one pooled buffer is
	// cheaper.
	inPieces = 16 << 10
	// byReference is the minimum size of a value that is referenced instead of copied. For smaller ones, copying is
	// cheaper.
	byReference = 512
	// scratchBytes is the size of the buffers that hold the small fields.
	scratchBytes = 16 << 10
)

// pieces builds an encoded message from several buffers. Small fields are copied into scratch buffers. Large values are
// referenced in place, and the transport copies them only as it sends them. So a large response needs no large buffer.
type pieces struct {
	size    int // of the whole message
	out     mem.BufferSlice
	smalls  []mem.SliceBuffer // backing array for the scratch pieces in p.out, to avoid an allocation per piece
	scratch []byte
	done    int // p.scratch[:p.done] has already been appended to p.out
}

// newPieces preallocates for about n values. The caller has just measured the message, so that all of its parts know
// their sizes: see sized.
func newPieces(size, n int) *pieces {
	return &pieces{
		size:    size,
		out:     make(mem.BufferSlice, 0, 2*n+2),
		smalls:  make([]mem.SliceBuffer, 0, n+2),
		scratch: make([]byte, 0, min(2*small*(n+1), scratchBytes)), // most watch responses have one event
	}
}

// reserve makes room for n bytes in p.scratch.
func (p *pieces) reserve(n int) {
	if cap(p.scratch)-len(p.scratch) >= n {
		return
	}
	p.cut()
	p.scratch, p.done = make([]byte, 0, max(n, scratchBytes)), 0
}

// cut appends the pending part of p.scratch to p.out.
func (p *pieces) cut() {
	if n := len(p.scratch); p.done < n {
		p.smalls = append(p.smalls, p.scratch[p.done:n:n])
		p.out = append(p.out, &p.smalls[len(p.smalls)-1])
		p.done = n
	}
}

// finish returns the encoding of m. If the pieces add up to the wrong size, m has a field that this file doesn't know,
// and finish falls back to the standard encoder.
func (p *pieces) finish(m proto.Message) (mem.BufferSlice, error) {
	p.cut()
	if p.out.Len() != p.size {
		return standard.Marshal(m)
	}
	return p.out, nil
}

// message appends the encoding of m to p.scratch.
func (p *pieces) message(m proto.Message) (err error) {
	p.reserve(sized.Size(m))
	p.scratch, err = sized.MarshalAppend(p.scratch, m)
	return err
}

// small is an upper bound for the encoding of a KeyValue or an event, excluding its key and value.
const small = 128

// prefix begins an embedded message of the given size.
func (p *pieces) prefix(field protowire.Number, size int) {
	p.reserve(small)
	p.scratch = protowire.AppendTag(p.scratch, field, protowire.BytesType)
	p.scratch = protowire.AppendVarint(p.scratch, uint64(size))
}

// keyValue appends a KeyValue field.
func (p *pieces) keyValue(field protowire.Number, kv *mvccpb.KeyValue) error {
	p.prefix(field, sized.Size(kv))
	if len(kv.Value) < byReference {
		return p.message(kv)
	}
	p.reserve(small + len(kv.Key))
	p.bytes(1, kv.Key)
	p.varint(2, kv.CreateRevision)
	p.varint(3, kv.ModRevision)
	p.varint(4, kv.Version)
	p.scratch = protowire.AppendTag(p.scratch, 5, protowire.BytesType)
	p.scratch = protowire.AppendVarint(p.scratch, uint64(len(kv.Value)))
	p.cut()
	p.out = append(p.out, (*mem.SliceBuffer)(&kv.Value))
	p.varint(6, kv.Lease)
	return nil
}

// varint and bytes omit zero values, as proto3 does.
func (p *pieces) varint(field protowire.Number, v int64) {
	if v != 0 {
		p.scratch = protowire.AppendVarint(protowire.AppendTag(p.scratch, field, protowire.VarintType), uint64(v))
	}
}

func (p *pieces) bytes(field protowire.Number, b []byte) {
	if len(b) != 0 {
		p.scratch = protowire.AppendBytes(protowire.AppendTag(p.scratch, field, protowire.BytesType), b)
	}
}

// event appends an Event field.
func (p *pieces) event(field protowire.Number, e *mvccpb.Event) error {
	p.prefix(field, sized.Size(e))
	p.varint(1, int64(e.Type))
	for i, kv := range [...]*mvccpb.KeyValue{e.Kv, e.PrevKv} {
		if kv == nil {
			continue
		}
		if err := p.keyValue(protowire.Number(2+i), kv); err != nil {
			return err
		}
	}
	return nil
}

// inReference counts the values that are large enough to be referenced instead of copied. Its count is 0 if the
// response is better encoded in one buffer, which is always the case if all values are small.
type inReference struct{ n, bytes int }

func (c *inReference) add(kv *mvccpb.KeyValue) {
	if kv != nil && len(kv.Value) >= byReference {
		c.n, c.bytes = c.n+1, c.bytes+len(kv.Value)
	}
}

func (c *inReference) count() int {
	if c.bytes < inPieces {
		return 0
	}
	return c.n
}

func largeRange(r *pb.RangeResponse) int {
	var c inReference
	for _, kv := range r.Kvs {
		c.add(kv)
	}
	return c.count()
}

func rangePieces(r *pb.RangeResponse, n int) (mem.BufferSlice, error) {
	p := newPieces(proto.Size(r), n)
	if err := p.rangeResponse(r); err != nil {
		return nil, err
	}
	return p.finish(r)
}

// largePart counts the large values in one part of a RangeStream, and partPieces encodes such a part.
func largePart(m *pb.RangeStreamResponse) int {
	r := m.RangeResponse
	if r == nil {
		return 0
	}
	return largeRange(r)
}

func partPieces(m *pb.RangeStreamResponse, n int) (mem.BufferSlice, error) {
	p, r := newPieces(proto.Size(m), n), m.RangeResponse
	p.prefix(1, sized.Size(r))
	if err := p.rangeResponse(r); err != nil {
		return nil, err
	}
	return p.finish(m)
}

func (p *pieces) rangeResponse(r *pb.RangeResponse) error {
	if err := p.message(&pb.RangeResponse{Header: r.Header}); err != nil {
		return err
	}
	for _, kv := range r.Kvs {
		if err := p.keyValue(2, kv); err != nil {
			return err
		}
	}
	return p.message(&pb.RangeResponse{More: r.More, Count: r.Count})
}

func largeWatch(r *pb.WatchResponse) int {
	var c inReference
	for _, e := range r.Events {
		c.add(e.Kv)
		c.add(e.PrevKv)
	}
	return c.count()
}

// eventsField is the last field of a watch response.
const eventsField = 11

// watchPieces encodes a watch response in pieces.
func watchPieces(r *pb.WatchResponse, n int) (mem.BufferSlice, error) {
	p := newPieces(proto.Size(r), n)
	if err := p.message(withoutEvents(r)); err != nil {
		return nil, err
	}
	for _, e := range r.Events {
		if err := p.event(eventsField, e); err != nil {
			return nil, err
		}
	}
	return p.finish(r)
}

// sharedPieces encodes a response as its header, and references to what all streams share.
func sharedPieces(r watch.Response) (mem.BufferSlice, error) {
	p := newPieces(r.Size(), len(r.Shared)+1) // an event may have two values
	if err := p.message(r.Own); err != nil {
		return nil, err
	}
	for _, run := range r.Shared {
		if encoded := run.Encoding(); encoded != nil {
			p.cut()
			p.out = append(p.out, mem.SliceBuffer(encoded))
		} else if err := p.event(eventsField, run.Events()[0]); err != nil {
			return nil, err
		}
	}
	p.cut()
	if p.out.Len() != p.size { // see finish
		return standard.Marshal(r.Message())
	}
	return p.out, nil
}

func withoutEvents(r *pb.WatchResponse) *pb.WatchResponse {
	return &pb.WatchResponse{
		Header: r.Header, WatchId: r.WatchId, Created: r.Created, Canceled: r.Canceled,
		CompactRevision: r.CompactRevision, CancelReason: r.CancelReason, Fragment: r.Fragment,
	}
}
