package etcdapi

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"

	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// codec encodes exactly as gRPC's own does, but sends large answers in pieces, and checks the limits of a transaction
// before it decodes it.
type codec struct{ limits Limits }

var _ encoding.CodecV2 = codec{}

// standard is gRPC's own codec.
var standard = encoding.GetCodecV2(grpcproto.Name)

func newCodec(l Limits) codec { return codec{l} }

func (c codec) Name() string { return standard.Name() }

// Marshal encodes v. The result may point into v, which must not be modified afterwards. The values in responses and
// events are immutable.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *pb.RangeResponse:
		return encodeRange(m), nil
	case *pb.RangeStreamResponse:
		if m.RangeResponse != nil {
			return encodePart(m), nil
		}
	case *pb.WatchResponse:
		return encodeWatch(m), nil
	case *watchMessage:
		return m.trackProgress(encodeResponse(m.Response)), nil
	}
	return standard.Marshal(v)
}

func encodeResponse(r watch.Response) mem.BufferSlice {
	if len(r.Shared) > 0 {
		return encodeShared(r)
	}
	return encodeWatch(r.Own)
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
