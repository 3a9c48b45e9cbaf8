package etcdapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// partStream is the client's side of a RangeStream.
type partStream struct{ pb.KV_RangeStreamClient }

func openRangeStream(ctx context.Context, conn *grpc.ClientConn, req *pb.RangeRequest) (partStream, error) {
	s, err := pb.NewKVClient(conn).RangeStream(ctx, req)
	return partStream{s}, err
}

// next returns the next part.
func (s partStream) next() (*pb.RangeResponse, error) {
	part, err := s.Recv()
	return part.GetRangeResponse(), err
}

// rest merges the parts that are left, as protobuf does.
func (s partStream) rest() (*pb.RangeResponse, int, error) {
	var all pb.RangeResponse
	for parts := 0; ; parts++ {
		part, err := s.next()
		if errors.Is(err, io.EOF) {
			return &all, parts, nil
		}
		if err != nil {
			return nil, parts, err
		}
		proto.Merge(&all, part)
	}
}

func streamed(ctx context.Context, conn *grpc.ClientConn, req *pb.RangeRequest) (*pb.RangeResponse, int, error) {
	s, err := openRangeStream(ctx, conn, req)
	if err != nil {
		return nil, 0, err
	}
	return s.rest()
}

func putSized(t *testing.T, kv pb.KVClient, key string, size int) int64 {
	t.Helper()
	resp, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Value: bytes.Repeat([]byte(key[:1]), size)})
	if err != nil {
		t.Fatal(err)
	}
	return resp.Header.Revision
}

// TestRangeStreamIsRange compares merged parts with Range's answer, for random requests.
func TestRangeStreamIsRange(t *testing.T) {
	conn := start(t, etcdapi.ProfileEtcd).dial(t, "client")
	kv := pb.NewKVClient(conn)
	r := rand.New(rand.NewPCG(1, 2))
	var last int64
	for range 60 {
		last = putSized(t, kv, fmt.Sprint(r.IntN(20)), []int{0, 1000, 600_000}[r.IntN(3)])
	}
	several := 0
	for range 200 {
		req := &pb.RangeRequest{
			Key: fmt.Append(nil, r.IntN(20)), RangeEnd: [][]byte{nil, {0}, []byte("2"), []byte("5")}[r.IntN(4)],
			Limit: r.Int64N(20) - 1, Revision: max(0, r.Int64N(2*last)-last), SortOrder: pb.RangeRequest_SortOrder(r.IntN(2)),
			Serializable: r.IntN(2) == 0, KeysOnly: r.IntN(5) == 0, CountOnly: r.IntN(5) == 0,
		}
		want, wantErr := kv.Range(t.Context(), req, grpc.MaxCallRecvMsgSize(math.MaxInt32))
		got, parts, err := streamed(t.Context(), conn, req)
		if wantErr != nil || err != nil {
			t.Fatal(wantErr, err)
		}
		if !proto.Equal(got, want) {
			t.Errorf("%v: got\n%.500s\nwant\n%.500s", req, got, want)
		}
		if parts > 1 {
			several++
		}
	}
	if several < 10 {
		t.Errorf("only %d answers came in several parts", several)
	}
}

func TestRangeStreamRefusals(t *testing.T) {
	conn := start(t, etcdapi.ProfileKubernetes).dial(t, "client")
	order := status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	filter := status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	for _, c := range []struct {
		req  *pb.RangeRequest
		want error
	}{
		{&pb.RangeRequest{}, rpctypes.ErrGRPCEmptyKey},
		{&pb.RangeRequest{Key: []byte("k"), SortOrder: 3}, rpctypes.ErrGRPCInvalidSortOption},
		{&pb.RangeRequest{Key: []byte("k"), SortOrder: pb.RangeRequest_DESCEND}, order},
		{&pb.RangeRequest{Key: []byte("k"), SortOrder: pb.RangeRequest_ASCEND, SortTarget: pb.RangeRequest_MOD}, order},
		{&pb.RangeRequest{Key: []byte("k"), SortTarget: pb.RangeRequest_VALUE}, order},
		{&pb.RangeRequest{Key: []byte("k"), MinModRevision: 1}, filter},
		{&pb.RangeRequest{Key: []byte("k"), MaxModRevision: 1}, filter},
		{&pb.RangeRequest{Key: []byte("k"), MinCreateRevision: 1}, filter},
		{&pb.RangeRequest{Key: []byte("k"), MaxCreateRevision: 1, CountOnly: true}, filter},
		{&pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte{0}, Revision: 1 << 40}, rpctypes.ErrGRPCFutureRev},
	} {
		_, _, err := streamed(t.Context(), conn, c.req)
		wantErr(t, err, c.want)
	}
}

// A client that stops reading blocks no other requests. When it resumes it sees the same revision, or an error if that
// has been compacted.
func TestRangeStreamUnread(t *testing.T) {
	conn := start(t, etcdapi.ProfileEtcd).dial(t, "client")
	kv := pb.NewKVClient(conn)
	const keys, size = 10, 1_000_000
	var rev int64
	for i := range keys {
		rev = putSized(t, kv, fmt.Sprint(i), size)
	}
	unread := make([]partStream, 2)
	for i := range unread {
		s, err := openRangeStream(t.Context(), conn, &pb.RangeRequest{Key: []byte("0"), RangeEnd: []byte{0}})
		if err != nil {
			t.Fatal(err)
		}
		if first, err := s.next(); err != nil || len(first.Kvs) != 1 {
			t.Fatalf("%d keys, %v", len(first.GetKvs()), err)
		}
		unread[i] = s
	}
	for i := range keys {
		putSized(t, kv, fmt.Sprint(i), 1)
	}
	rest, _, err := unread[0].rest()
	if err != nil || len(rest.Kvs) != keys-1 || rest.Header.Revision != rev || rest.Count != keys || len(rest.Kvs[keys-2].Value) != size {
		t.Errorf("%d keys, %v, %v", len(rest.GetKvs()), rest.GetHeader(), err)
	}
	if _, err := kv.Compact(t.Context(), &pb.CompactionRequest{Revision: rev + 1}); err != nil {
		t.Fatal(err)
	}
	_, _, err = unread[1].rest()
	wantErr(t, err, rpctypes.ErrGRPCCompacted)
}

// Reflection lists etcd's services and describes KV.
func TestReflection(t *testing.T) {
	conn := start(t, etcdapi.ProfileKubernetes).dial(t, "admin")
	s, err := grpc_reflection_v1.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ask := func(req *grpc_reflection_v1.ServerReflectionRequest) *grpc_reflection_v1.ServerReflectionResponse {
		if err := s.Send(req); err != nil {
			t.Fatal(err)
		}
		resp, err := s.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	services := map[string]bool{}
	list := ask(&grpc_reflection_v1.ServerReflectionRequest{MessageRequest: &grpc_reflection_v1.ServerReflectionRequest_ListServices{}})
	for _, s := range list.GetListServicesResponse().GetService() {
		services[s.Name] = true
	}
	for _, name := range []string{"etcdserverpb.KV", "etcdserverpb.Watch", "grpc.health.v1.Health"} {
		file := ask(&grpc_reflection_v1.ServerReflectionRequest{
			MessageRequest: &grpc_reflection_v1.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: name},
		})
		if !services[name] || len(file.GetFileDescriptorResponse().GetFileDescriptorProto()) == 0 {
			t.Errorf("%s: listed: %v, described as %v", name, services[name], file)
		}
	}
}
