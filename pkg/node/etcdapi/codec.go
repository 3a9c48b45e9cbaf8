package etcdapi

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"

	"github.com/netsy-io/netsy/pkg/base/etcdmsg"
	"github.com/netsy-io/netsy/pkg/kv/watch"
)

// codec encodes exactly as gRPC's own does, but sends large answers in pieces, and checks the limits of a transaction
// before it decodes it. It also avoids gRPC's adapter for the messages of etcd 3.6, which encodes each one twice.
type codec struct {
	other  encoding.CodecV2
	limits Limits
}

var _ encoding.CodecV2 = codec{}

func newCodec(l Limits) codec { return codec{encoding.GetCodecV2(proto.Name), l} }

func (c codec) Name() string { return proto.Name }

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
	case *pb.ResponseOp:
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
		if etcdmsg.Size(m) > largestPooled {
			b, err := etcdmsg.Marshal(m)
			return mem.BufferSlice{mem.SliceBuffer(b)}, err
		}
	}
	if m, ok := v.(etcdmsg.Message); ok {
		return marshal(m)
	}
	return c.other.Marshal(v)
}

func (c codec) marshalResponse(r watch.Response) (mem.BufferSlice, error) {
	if len(r.Shared) > 0 {
		return sharedPieces(r)
	}
	return c.Marshal(r.Own)
}

// marshal encodes m into one buffer, which returns to gRPC's pool once it is sent.
func marshal(m etcdmsg.Message) (mem.BufferSlice, error) {
	size := etcdmsg.Size(m)
	if mem.IsBelowBufferPoolingThreshold(size) {
		b := make([]byte, size)
		if err := etcdmsg.MarshalTo(b, m); err != nil {
			return nil, err
		}
		return mem.BufferSlice{mem.SliceBuffer(b)}, nil
	}
	pool := mem.DefaultBufferPool()
	b := pool.Get(size)
	if err := etcdmsg.MarshalTo(*b, m); err != nil {
		pool.Put(b)
		return nil, err
	}
	return mem.BufferSlice{mem.NewBuffer(b, pool)}, nil
}

// Unmarshal decodes data into v. It doesn't retain data.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(etcdmsg.Message)
	if !ok {
		return c.other.Unmarshal(data, v)
	}
	b := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer b.Free()
	m.Reset()
	if txn, ok := v.(*pb.TxnRequest); ok {
		return c.limits.unmarshalTxn(b.ReadOnlyData(), txn)
	}
	return etcdmsg.Unmarshal(b.ReadOnlyData(), m)
}
