package etcddiff

import (
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
)

// Netsy defines the Lock and Election services itself. It derives the descriptors from its messages' tags, so this test
// covers those too.
func TestSameDescriptors(t *testing.T) {
	describe := func(file protoreflect.FileDescriptor) proto.Message {
		d := protodesc.ToFileDescriptorProto(file)
		d.Dependency, d.Options = nil, nil
		slices.SortFunc(d.MessageType, func(a, b *descriptorpb.DescriptorProto) int { return strings.Compare(*a.Name, *b.Name) })
		return d
	}
	ours := lockpb.Files()
	for _, etcds := range []protoreflect.FileDescriptor{v3lockpb.File_v3lock_proto, v3electionpb.File_v3election_proto} {
		i := slices.IndexFunc(ours, func(f protoreflect.FileDescriptor) bool { return f.Path() == etcds.Path() })
		if i < 0 {
			t.Fatalf("Netsy lacks %s", etcds.Path())
		}
		if got, want := describe(ours[i]), describe(etcds); !proto.Equal(got, want) {
			t.Errorf("got  %v\nwant %v", got, want)
		}
	}
}
