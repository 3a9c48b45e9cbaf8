package remote

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// busyLeader is always behind its log, and takes a second to say so, as etcd does.
type busyLeader struct{ pb.UnimplementedLeaseServer }

func (*busyLeader) LeaseTimeToLive(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	time.Sleep(time.Second)
	return nil, rpctypes.ErrGRPCTimeoutWaitAppliedIndex
}

func TestMemberThatStaysBusyGivesItsReason(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			server, listener := grpc.NewServer(grpc.WaitForHandlers(true)), bufconn.Listen(1<<16)
			pb.RegisterLeaseServer(server, &busyLeader{})
			go func() { _ = server.Serve(listener) }()
			defer server.Stop()
			dial := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
			c, err := New(Config{Endpoints: []string{"http://127.0.0.1:2379"}, Dialer: dial, Timeout: timeout})
			testutil.Must(t, err)
			defer c.Close()

			began := time.Now()
			_, err = LeaseTTLs(t.Context(), c.Endpoints()[0], []int64{1})
			if !errors.Is(err, rpctypes.ErrGRPCTimeoutWaitAppliedIndex) {
				t.Errorf("with a timeout of %v, the error is %v", timeout, err)
			}
			testutil.Equal(t, "the time until it gives up", time.Since(began).Round(5*time.Second), requestTimeout)
		})
	}
}

func TestPatienceWithAnUnreachableServer(t *testing.T) {
	for configured, want := range map[time.Duration]time.Duration{0: patience, 15 * time.Second: 15 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			dial := func(context.Context, string) (net.Conn, error) { return nil, errors.New("connection refused") }
			c, err := New(Config{Endpoints: []string{"http://127.0.0.1:2379"}, Dialer: dial, Patience: configured})
			testutil.Must(t, err)
			defer c.Close()

			began := time.Now()
			_, err = Revision(t.Context(), c)
			if err == nil {
				t.Error("the request succeeded, want an error")
			}
			testutil.Equal(t, "the time until it gives up", time.Since(began).Round(time.Second), want)
		})
	}
}
