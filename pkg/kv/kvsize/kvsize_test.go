package kvsize

import (
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// fill sets most fields of m. It goes by the descriptor, so it also sets the fields that a later version of etcd's API
// adds, and that this package and the encoder in etcdapi would drop.
func fill(r *rand.Rand, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f, n := fields.Get(i), r.Uint64()>>r.IntN(65)
		if r.IntN(4) == 0 {
			continue
		}
		switch {
		case f.IsList():
			for range r.IntN(4) {
				fill(r, m.Mutable(f).List().AppendMutable().Message())
			}
		case f.Message() != nil:
			fill(r, m.Mutable(f).Message())
		default:
			m.Set(f, protoreflect.ValueOf(map[protoreflect.Kind]any{
				protoreflect.BoolKind: n%2 == 1, protoreflect.EnumKind: protoreflect.EnumNumber(n),
				protoreflect.Int64Kind: int64(n), protoreflect.Uint64Kind: n,
				protoreflect.BytesKind: make([]byte, n%300), protoreflect.StringKind: string(make([]byte, n%300)),
			}[f.Kind()]))
		}
	}
}

func TestSizesAreProtobufs(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		list, watch := new(pb.RangeResponse), new(pb.WatchResponse)
		fill(r, list.ProtoReflect())
		fill(r, watch.ProtoReflect())
		if got, want := Range(list), proto.Size(list); got != want {
			t.Fatalf("got %d, want %d for %v", got, want, list)
		}
		if got, want := Watch(watch), proto.Size(watch); got != want {
			t.Fatalf("got %d, want %d for %v", got, want, watch)
		}
	}
}
