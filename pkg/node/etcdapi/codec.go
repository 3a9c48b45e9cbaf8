package etcdapi

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// codec encodes exactly as gRPC's own does, but sends large answers in pieces, and checks the limits of a transaction
// before it decodes it.
type codec struct{ limits Limits }

var _ encoding.CodecV2 = codec{}

// standard is gRPC's own codec.
var standard = encoding.GetCodecV2(grpcproto.Name)

// sized reuses the sizes that proto.Size has left in a message and in those within it. Use it only on a message that
// hasn't changed since proto.Size, or the encoding has wrong lengths.
var sized = proto.MarshalOptions{UseCachedSize: true}

func newCodec(l Limits) codec { return codec{l} }

func (c codec) Name() string { return standard.Name() }

// largestPooled is the size above which gRPC's pool hands out 1 MiB, too much for every stalled watch.
const largestPooled = 32 << 10

// Marshal encodes v. The result may point into v, which must not be modified afterwards. The values in responses and
// events are immutable.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *pb.RangeResponse:
		if n := largeRange(m); n > 0 {
			return rangePieces(m, n)
		}
	case *pb.RangeStreamResponse:
		if n := largePart(m); n > 0 {
			return partPieces(m, n)
		}
	case *watchMessage:
		data, err := c.marshalResponse(m.Response)
		if err != nil {
			return nil, err
		}
		return m.trackProgress(data), nil
	case *pb.WatchResponse:
		if n := largeWatch(m); n > 0 {
			return watchPieces(m, n)
		}
		return marshalWatch(m)
	}
	return standard.Marshal(v)
}

func (c codec) marshalResponse(r watch.Response) (mem.BufferSlice, error) {
	if len(r.Shared) > 0 {
		return sharedPieces(r)
	}
	return c.Marshal(r.Own)
}

// marshalWatch encodes m into one buffer.
func marshalWatch(m *pb.WatchResponse) (mem.BufferSlice, error) {
	size := proto.Size(m)
	if size <= largestPooled && !mem.IsBelowBufferPoolingThreshold(size) {
		return standard.Marshal(m)
	}
	b, err := sized.MarshalAppend(make([]byte, 0, size), m)
	return mem.BufferSlice{mem.SliceBuffer(b)}, err
}

// Unmarshal decodes data into v. It doesn't retain data.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	txn, ok := v.(*pb.TxnRequest)
	if !ok {
		return standard.Unmarshal(data, v)
	}
	b := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer b.Free()
	txn.Reset()
	return c.limits.unmarshalTxn(b.ReadOnlyData(), txn)
}
