package server

import (
	"context"
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
)

// etcdOfSize only reports the size of its database.
type etcdOfSize struct {
	pb.UnimplementedMaintenanceServer
	size int64
}

func (e *etcdOfSize) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{DbSize: e.size}, nil
}

func TestFollowersCheckNeedsRoomForASnapshot(t *testing.T) {
	testutil.RealTime(t)
	for size, want := range map[int64]error{1: nil, 1 << 60: fsutil.ErrNoRoom} {
		server, port := grpc.NewServer(), bufconn.Listen(32<<10)
		pb.RegisterMaintenanceServer(server, &etcdOfSize{size: size})
		go server.Serve(port)
		defer server.Stop()
		dial := func(ctx context.Context, _ string) (net.Conn, error) { return port.DialContext(ctx) }
		etcd, err := remote.New(remote.Config{Endpoints: []string{"http://127.0.0.1:2379"}, Dialer: dial})
		testutil.Must(t, err)
		defer etcd.Close()
		testutil.ErrorIs(t, "the check", checkDir(t.Context(), etcd, t.TempDir()), want)
	}
}
