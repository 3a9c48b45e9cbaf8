package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/dial"
	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

type answering struct{ pb.UnimplementedPeerServer }

func (answering) GetNodeState(context.Context, *pb.GetNodeStateRequest) (*pb.NodeState, error) {
	return &pb.NodeState{}, nil
}

// delayed delivers what is written to it after a round trip.
type delayed struct {
	net.Conn
	roundTrip time.Duration
	previous  *sync.WaitGroup
}

func (d *delayed) Write(p []byte) (int, error) {
	data, previous, this := append([]byte(nil), p...), d.previous, new(sync.WaitGroup)
	d.previous = this
	this.Go(func() {
		time.Sleep(d.roundTrip)
		previous.Wait()
		_, _ = d.Conn.Write(data)
	})
	return len(p), nil
}

// distantNode runs a node at the given distance, and returns a function that calls it over a new
// connection, with a timeout of one second without progress.
func distantNode(t *testing.T, roundTrip, lookup time.Duration) (call func() (took, measured time.Duration, err error)) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := identity.NewCA("c", 24*time.Hour)
	check(err)
	pair, err := ca.Issue(identity.IssueRequest{Role: identity.RolePeer, Name: "node", Validity: time.Hour})
	check(err)
	dir := t.TempDir()
	files := identity.Files{CA: filepath.Join(dir, "ca"), Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key")}
	check(os.WriteFile(files.CA, ca.CertPEM, 0o600))
	check(pair.WriteFiles(files.Cert, files.Key, false))
	source, err := identity.Open(identity.Options{Files: files})
	check(err)
	certificate, err := tls.X509KeyPair(pair.CertPEM, pair.KeyPEM)
	check(err)

	listener, server := bufconn.Listen(1<<16), grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&certificate)))
	pb.RegisterPeerServer(server, answering{})
	go server.Serve(listener)
	usual := dial.Default
	t.Cleanup(func() {
		server.Stop()
		time.Sleep(time.Minute) // let lookups and spare connections end
		dial.Default = usual
	})
	dial.Default = &dial.Dialer{
		Lookup: func(context.Context, string) ([]string, error) {
			time.Sleep(lookup)
			return []string{"192.0.2.1"}, nil
		},
		Connect: func(ctx context.Context, _ string) (net.Conn, error) {
			time.Sleep(roundTrip)
			conn, err := listener.DialContext(ctx)
			if err != nil {
				return nil, err
			}
			return &delayed{conn, roundTrip, new(sync.WaitGroup)}, nil
		},
	}
	return func() (took, measured time.Duration, err error) {
		began := time.Now()
		ctx, cancel := progress.WithTimeout(t.Context(), time.Second, nil)
		defer cancel()
		client, conn, err := Dialer{source, "c"}.Dial(ctx, registry.NodeRef{NodeID: "node"}, "node.test:2381")
		check(err)
		defer conn.Close()
		_, err = client.GetNodeState(ctx, &pb.GetNodeStateRequest{})
		return time.Since(began), RoundTrip(conn), err
	}
}

// TestDistantNodes checks that a timeout needs to allow for only one round trip, and that a later
// call waits neither for the name server nor for handshakes.
func TestDistantNodes(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ roundTrip, lookup, measured, later time.Duration }{
		{0, 0, 0, 0},
		{0, 5 * time.Second, 0, 50 * ms},
		{500 * ms, 0, 500 * ms, 500 * ms},
		{900 * ms, 10 * time.Second, 900 * ms, 900 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			call := distantNode(t, c.roundTrip, c.lookup)
			if _, measured, err := call(); err != nil || measured != c.measured {
				t.Errorf("%+v: the first call measured %v, %v", c, measured, err)
			}
			time.Sleep(10 * time.Second)
			if took, _, err := call(); err != nil || took != c.later {
				t.Errorf("%+v: a later call took %v, %v", c, took, err)
			}
		})
	}
}

func TestSilentNameServerIsTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, _, err := distantNode(t, 0, 30*time.Second)(); CauseOf(err) != NoNameServer {
			t.Errorf("got %v, want the name server as the cause", err)
		}
	})
}

// slowDirectory admits everybody after the given time.
type slowDirectory time.Duration

func (d slowDirectory) Admit(identity.Identity, *x509.Certificate) (context.Context, error) {
	time.Sleep(time.Duration(d))
	return context.Background(), nil
}

func TestAdminWaitsWhileTheNodeReadsTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := func(role identity.Role, dir slowDirectory) *identity.Source {
			s, err := identity.SelfSigned(identity.Identity{ClusterID: "c", Role: role, Name: "a"}, time.Hour, dir, identity.Options{})
			testutil.Must(t, err)
			return s
		}
		// A handshake consults the directory twice.
		opts, err := source(identity.RolePeer, slowDirectory(stepTimeout)).ServerOptions(identity.PeerPort, Policy, nil, nil)
		testutil.Must(t, err)
		listener, server := bufconn.Listen(1<<16), grpc.NewServer(opts...)
		pb.RegisterPeerServer(server, answering{})
		go server.Serve(listener)
		defer server.Stop()
		usual := dial.Default
		defer func() { dial.Default = usual }()
		dial.Default = &dial.Dialer{Connect: func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }}

		client, conn, err := Dialer{source(identity.RoleAdmin, 0), "c"}.Dial(t.Context(), registry.NodeRef{NodeID: "a"}, "127.0.0.1:2381")
		testutil.Must(t, err)
		defer conn.Close()
		if _, err := client.GetNodeState(t.Context(), &pb.GetNodeStateRequest{}); err != nil {
			t.Errorf("got %v, want the node's answer", err)
		}
	})
}
