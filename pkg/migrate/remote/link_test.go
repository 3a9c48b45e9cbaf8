package remote

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// balancedMember answers reads as a test decides, and echoes a watch's requests.
type balancedMember struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	answer func(context.Context) error
}

func (m *balancedMember) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{}, m.answer(ctx)
}

func (m *balancedMember) Watch(stream pb.Watch_WatchServer) error {
	for {
		if _, err := stream.Recv(); err != nil {
			return err
		}
		if err := stream.Send(&pb.WatchResponse{}); err != nil {
			return err
		}
	}
}

// behindBalancer returns a client whose n-th connection leads to the n-th member, or else the last.
func behindBalancer(t *testing.T, answers ...func(context.Context) error) (c *Client, dials *atomic.Int64) {
	var ports []*bufconn.Listener
	for _, answer := range answers {
		server, port := grpc.NewServer(grpc.WaitForHandlers(true)), bufconn.Listen(1<<16)
		pb.RegisterKVServer(server, &balancedMember{answer: answer})
		pb.RegisterWatchServer(server, &balancedMember{})
		go func() { _ = server.Serve(port) }()
		t.Cleanup(server.Stop)
		ports = append(ports, port)
	}
	dials = new(atomic.Int64)
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return ports[min(int(dials.Add(1)), len(ports))-1].DialContext(ctx)
	}
	c, err := New(Config{Endpoints: []string{"http://127.0.0.1:2379"}, Dialer: dial})
	testutil.Must(t, err)
	t.Cleanup(c.Close)
	return c, dials
}

func works(context.Context) error       { return nil }
func hasNoLeader(context.Context) error { return rpctypes.ErrGRPCNoLeader }

func hangs(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestFailedMemberBehindABalancerIsLeft(t *testing.T) {
	for name, failure := range map[string]func(context.Context) error{"it hangs": hangs, "it has no leader": hasNoLeader} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := behindBalancer(t, failure, works)
				ctx, endWatch := context.WithCancel(t.Context())
				defer endWatch()
				watch, err := pb.NewWatchClient(c).Watch(ctx)
				testutil.Must(t, err)
				time.Sleep(time.Minute)

				_, err = Revision(t.Context(), c)
				testutil.Must(t, err)

				testutil.Must(t, watch.Send(&pb.WatchRequest{}))
				if _, err := watch.Recv(); err != nil {
					t.Errorf("the new connection has ended a watch on the old one: %v", err)
				}
				endWatch()
				synctest.Wait()
				testutil.Equal(t, "the number of open connections", len(c.Endpoints()[0].direct.calls), 1)
			})
		})
	}
}

func TestEtcdWithoutALeaderGetsFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dials := behindBalancer(t, hasNoLeader)
		began := time.Now()
		for range 10 {
			if _, err := Revision(t.Context(), c); err == nil {
				t.Fatal("a read has succeeded")
			}
		}
		if got, most := dials.Load(), 1+int64(time.Since(began)/patience); got > most {
			t.Errorf("%d connections were opened in %v", got, time.Since(began))
		}
	})
}
