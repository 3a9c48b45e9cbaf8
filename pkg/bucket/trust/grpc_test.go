package trust

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/identity"
)

// serve serves gRPC's health service to peers, and returns a function that opens a stream to it.
func (f *fixture) serve(server *Member, shared bool) (watch func(as *Member) (healthpb.Health_WatchClient, error)) {
	policy := identity.Policy{"/grpc.health.v1.Health/*": {identity.RolePeer}}
	opts, err := server.Source.ServerOptions(identity.PeerPort, policy, nil, nil)
	f.must(err)
	if shared {
		creds, _, err := server.Source.SharedPort(identity.Ciphers{}, identity.ClientPort, policy, nil, nil)
		f.must(err)
		opts = append(opts, creds)
	}
	srv, l := grpc.NewServer(opts...), bufconn.Listen(1<<16)
	healthpb.RegisterHealthServer(srv, health.NewServer())
	var wg sync.WaitGroup
	wg.Go(func() { _ = srv.Serve(l) })
	f.Cleanup(func() { srv.Stop(); wg.Wait() })
	return func(as *Member) (healthpb.Health_WatchClient, error) {
		conn, err := identity.Dial("a", as.Source.ClientCredentials(identity.ExpectNode("demo", "a")),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
		f.must(err)
		f.Cleanup(func() { conn.Close() })
		ctx, cancel := context.WithTimeout(f.Context(), time.Hour)
		f.Cleanup(cancel)
		stream, err := healthpb.NewHealthClient(conn).Watch(ctx, &healthpb.HealthCheckRequest{})
		if err == nil {
			_, err = stream.Recv()
		}
		return stream, err
	}
}

func TestConnections(t *testing.T) {
	for name, shared := range map[string]bool{"peer port": false, "client port": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				a := f.published(identity.RolePeer, "a")
				watch := f.serve(a, shared)

				// These outsiders can read the bucket, and so know the server's certificate.
				for _, outsider := range []*Member{f.unpublished("demo", identity.RolePeer, "reader"), f.unpublished("demo", identity.RolePeer, "a")} {
					if _, err := watch(outsider); status.Code(err) != codes.Unavailable {
						f.Errorf("%s, which isn't published: %v", outsider.Source.Identity(), err)
					}
				}
				if _, err := watch(newFixture(f.T).published(identity.RolePeer, "b")); status.Code(err) != codes.Unavailable {
					f.Errorf("a peer of another bucket: %v", err)
				}
				if _, err := watch(f.published(identity.RoleElector, "e")); status.Code(err) != codes.PermissionDenied {
					f.Errorf("another role: %v", err)
				}

				// Each end closes an open connection by itself, without help from the revoked one.
				b, c := f.published(identity.RolePeer, "b"), f.published(identity.RolePeer, "c")
				for _, step := range []struct{ client, revoked, polls *Member }{{b, b, a}, {c, a, c}} {
					stream, err := watch(step.client)
					f.must(err)
					f.delete(step.revoked.key)
					step.polls.dir.poll(f.Context())
					if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
						f.Errorf("a stream after %s was deleted: %v", step.revoked.key, err)
					}
				}
			})
		})
	}
}
