package auth

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestNames(t *testing.T) {
	longest := strings.Repeat("n", maxNameBytes)
	for name, want := range map[string]codes.Code{
		"café": codes.OK, longest: codes.OK, "caf\xe9": codes.InvalidArgument, longest + "n": codes.InvalidArgument,
	} {
		_, user := New().Change(&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: name}})
		_, role := New().Change(&pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: name}})
		for what, err := range map[string]error{"user": user, "role": role, "common name": (&Caller{Name: name}).Check()} {
			if status.Code(err) != want {
				t.Errorf("%s %.10q of %d bytes: %v, want %v", what, name, len(name), err, want)
			}
		}
	}
}

func TestTokensThatCanTravel(t *testing.T) {
	longest := strings.Repeat("t", maxTokenBytes)
	for token, want := range map[string]codes.Code{
		"": codes.OK, longest: codes.OK, "caf\xe9": codes.Unauthenticated, longest + "t": codes.Unauthenticated,
	} {
		if err := (&Caller{Token: token}).Check(); status.Code(err) != want {
			t.Errorf("%.10q of %d bytes: %v, want %v", token, len(token), err, want)
		}
	}
}
