package etcdapi

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/identity"
)

// The gateway allows nothing that gRPC would refuse. The test calls every route with each role, under a policy that
// gives each method to a single role.
func TestGatewayAsksThePolicy(t *testing.T) {
	roles := identity.Roles()
	policy, i := identity.Policy{}, 0
	for _, r := range newGateway(nil, Limits{}).routes {
		if policy[r.method] == nil {
			policy[r.method] = []identity.Role{roles[i%len(roles)]}
			i++
		}
	}
	auth, err := identity.NewAuthorizer("c", policy, nil, nil)
	must(t, err)
	lockAndElection := func(any, grpc.ServerStream) error { return status.Error(codes.Unimplemented, "") }
	srv := grpc.NewServer(append(GRPCOptions(), grpc.UnknownServiceHandler(lockAndElection),
		grpc.UnaryInterceptor(auth.UnaryInterceptor()), grpc.StreamInterceptor(auth.StreamInterceptor()))...)
	defer srv.Stop()
	pb.RegisterKVServer(srv, &pb.UnimplementedKVServer{})
	pb.RegisterWatchServer(srv, &pb.UnimplementedWatchServer{})
	pb.RegisterLeaseServer(srv, &pb.UnimplementedLeaseServer{})
	pb.RegisterClusterServer(srv, &pb.UnimplementedClusterServer{})
	pb.RegisterMaintenanceServer(srv, &pb.UnimplementedMaintenanceServer{})
	pb.RegisterAuthServer(srv, &pb.UnimplementedAuthServer{})
	g := newGateway(srv, Limits{})
	if len(g.routes) < 50 { // etcd 3.6 has 51
		t.Errorf("only %d routes", len(g.routes))
	}
	ask := func(path string, state *tls.ConnectionState) int {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader("{}"))
		r.TLS = state
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		return w.Code
	}
	ca, err := identity.NewCA("c", time.Hour)
	must(t, err)
	for _, role := range roles {
		pair, err := ca.Issue(identity.IssueRequest{Role: role, Name: "x", Validity: time.Minute})
		must(t, err)
		for path, r := range g.routes {
			want := http.StatusForbidden
			if policy[r.method][0] == role {
				want = http.StatusNotImplemented
			}
			if got := ask(path, &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{pair.Certificate}}}); got != want {
				t.Errorf("%s by %s: %d, want %d", path, role, got, want)
			}
			if got := ask(path, nil); got != http.StatusForbidden {
				t.Errorf("%s without a certificate: %d", path, got)
			}
		}
	}
}
