package etcdapi

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/netsy-io/netsy/pkg/kv/kvsize"
	"github.com/netsy-io/netsy/pkg/kv/watch"
)

const (
	// inPieces is the minimum size of a response that is encoded in pieces. For smaller ones, one pooled buffer is
	// cheaper.
	inPieces = 16 << 10
	// byReference is the minimum size of a value that is referenced instead of copied. For smaller ones, copying is
	// cheaper.
	byReference = 512
	// largestPooled is the size above which gRPC's pool hands out 1 MiB, too much for every stalled watch.
	largestPooled = 32 << 10
)

// largeValues counts the values of a response that are large enough to be referenced instead of copied.
type largeValues struct{ n, bytes int }

func (l *largeValues) add(kv *mvccpb.KeyValue) {
	if kv != nil && len(kv.Value) >= byReference {
		l.n, l.bytes = l.n+1, l.bytes+len(kv.Value)
	}
}

func largeInRange(r *pb.RangeResponse) (l largeValues) {
	for _, kv := range r.Kvs {
		l.add(kv)
	}
	return l
}

func (l *largeValues) addEvents(events []*mvccpb.Event) {
	for _, e := range events {
		l.add(e.Kv)
		l.add(e.PrevKv)
	}
}

// An encoder writes the responses that carry keys and values, with the same bytes as protobuf's own encoder. It copies
// the small fields into one buffer. It can reference large values in place, and the transport then copies them only as
// it sends them. So a large response needs no large buffer.
type encoder struct {
	buf    []byte
	pooled *[]byte // buf's memory, if it is from gRPC's pool

	// Without references, out is nil.
	out    mem.BufferSlice
	smalls []mem.SliceBuffer // backing array for the parts of buf in out, to avoid an allocation for each
	done   int               // buf[:done] has already been appended to out
}

// newEncoder returns an encoder for a message of the given size.
func newEncoder(size int, large largeValues, mayPool bool) encoder {
	switch {
	case large.bytes >= inPieces:
		return referencing(size, large)
	case mayPool && !mem.IsBelowBufferPoolingThreshold(size):
		pooled := mem.DefaultBufferPool().Get(size)
		return encoder{buf: (*pooled)[:0], pooled: pooled}
	}
	return encoder{buf: make([]byte, 0, size)}
}

func referencing(size int, large largeValues) encoder {
	return encoder{
		buf:    make([]byte, 0, size-large.bytes),
		out:    make(mem.BufferSlice, 0, 2*large.n+1),
		smalls: make([]mem.SliceBuffer, 0, large.n+1),
	}
}

// reference makes b the next bytes of the message, without a copy.
func (e *encoder) reference(b mem.Buffer) {
	e.cut()
	e.out = append(e.out, b)
}

// cut appends the pending part of e.buf to e.out.
func (e *encoder) cut() {
	if n := len(e.buf); e.done < n {
		e.smalls = append(e.smalls, e.buf[e.done:n:n])
		e.out = append(e.out, &e.smalls[len(e.smalls)-1])
		e.done = n
	}
}

func (e *encoder) finish() mem.BufferSlice {
	switch {
	case e.out != nil:
		e.cut()
		return e.out
	case e.pooled != nil:
		*e.pooled = e.buf
		return mem.BufferSlice{mem.NewBuffer(e.pooled, mem.DefaultBufferPool())}
	}
	return mem.BufferSlice{mem.SliceBuffer(e.buf)}
}

// prefix begins a field whose content has the given size.
func (e *encoder) prefix(field protowire.Number, size int) {
	e.buf = protowire.AppendVarint(protowire.AppendTag(e.buf, field, protowire.BytesType), uint64(size))
}

// number, flag and bytes omit zero values, as proto3 does.
func (e *encoder) number(field protowire.Number, v int64) {
	if v != 0 {
		e.buf = protowire.AppendVarint(protowire.AppendTag(e.buf, field, protowire.VarintType), uint64(v))
	}
}

func (e *encoder) flag(field protowire.Number, v bool) {
	e.number(field, int64(protowire.EncodeBool(v)))
}

func (e *encoder) bytes(field protowire.Number, b []byte) {
	if len(b) != 0 {
		e.prefix(field, len(b))
		e.buf = append(e.buf, b...)
	}
}

func (e *encoder) header(h *pb.ResponseHeader) {
	if h == nil {
		return
	}
	e.prefix(1, kvsize.Header(h))
	e.number(1, int64(h.ClusterId))
	e.number(2, int64(h.MemberId))
	e.number(3, h.Revision)
	e.number(4, int64(h.RaftTerm))
}

func (e *encoder) keyValue(field protowire.Number, kv *mvccpb.KeyValue) {
	if kv == nil {
		return
	}
	e.prefix(field, kvsize.KeyValue(kv))
	e.bytes(1, kv.Key)
	e.number(2, kv.CreateRevision)
	e.number(3, kv.ModRevision)
	e.number(4, kv.Version)
	if e.out != nil && len(kv.Value) >= byReference {
		e.prefix(5, len(kv.Value))
		e.reference((*mem.SliceBuffer)(&kv.Value))
	} else {
		e.bytes(5, kv.Value)
	}
	e.number(6, kv.Lease)
}

// events writes the last field of a watch response.
func (e *encoder) events(events []*mvccpb.Event) {
	for _, ev := range events {
		e.prefix(11, kvsize.Event(ev))
		e.number(1, int64(ev.Type))
		e.keyValue(2, ev.Kv)
		e.keyValue(3, ev.PrevKv)
	}
}

func (e *encoder) rangeResponse(r *pb.RangeResponse) {
	e.header(r.Header)
	for _, kv := range r.Kvs {
		e.keyValue(2, kv)
	}
	e.flag(3, r.More)
	e.number(4, r.Count)
}

func (e *encoder) watchResponse(r *pb.WatchResponse) {
	e.header(r.Header)
	e.number(2, r.WatchId)
	e.flag(3, r.Created)
	e.flag(4, r.Canceled)
	e.number(5, r.CompactRevision)
	e.bytes(6, []byte(r.CancelReason))
	e.flag(7, r.Fragment)
	e.events(r.Events)
}

func encodeRange(r *pb.RangeResponse) mem.BufferSlice {
	e := newEncoder(kvsize.Range(r), largeInRange(r), true)
	e.rangeResponse(r)
	return e.finish()
}

// encodePart encodes one part of a RangeStream, which must have a RangeResponse.
func encodePart(m *pb.RangeStreamResponse) mem.BufferSlice {
	size := kvsize.Range(m.RangeResponse)
	e := newEncoder(kvsize.Field(size), largeInRange(m.RangeResponse), true)
	e.prefix(1, size)
	e.rangeResponse(m.RangeResponse)
	return e.finish()
}

func encodeWatch(r *pb.WatchResponse) mem.BufferSlice {
	var large largeValues
	large.addEvents(r.Events)
	size := kvsize.Watch(r)
	e := newEncoder(size, large, size <= largestPooled)
	e.watchResponse(r)
	return e.finish()
}

// encodeShared encodes a response as its header, and references to what all streams share.
func encodeShared(r watch.Response) mem.BufferSlice {
	var large largeValues
	for _, run := range r.Shared {
		if encoded := run.Encoding(); encoded != nil {
			large.n, large.bytes = large.n+1, large.bytes+len(encoded)
		} else {
			large.addEvents(run.Events())
		}
	}
	e := referencing(r.Size(), large)
	e.watchResponse(r.Own)
	for _, run := range r.Shared {
		if encoded := run.Encoding(); encoded != nil {
			e.reference(mem.SliceBuffer(encoded))
		} else {
			e.events(run.Events())
		}
	}
	return e.finish()
}
