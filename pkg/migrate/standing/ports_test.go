package standing

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

func portAt(address string, isListener bool) Port {
	return Port{Setting: "NETSY_BIND_PEER", Network: "tcp", Address: address, IsListener: isListener,
		Open: func(address string) (net.Listener, error) {
			l, err := net.Listen("tcp", address)
			if err != nil {
				return nil, errors.Join(ErrInUse, err)
			}
			return l, nil
		}}
}

// serveMetrics starts a program on a port, and returns its address. It is plain if config is nil.
func serveMetrics(t *testing.T, metrics string, config *tls.Config) string {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, metrics) }))
	s.Config.ErrorLog, s.TLS = log.New(io.Discard, "", 0), config
	if config == nil {
		s.Start()
	} else {
		s.StartTLS()
	}
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

const etcdMetrics = "# HELP\netcd_server_id{server_id=\"8e9e05c52164694d\"} 1\n"

var migrated = []registry.Member{{ID: 1}, {ID: 0x8e9e05c52164694d}}

func TestRehearsalToleratesOnlyEtcdsPorts(t *testing.T) {
	testutil.RealTime(t)
	onlyGRPC, server := listen(t), grpc.NewServer()
	go server.Serve(onlyGRPC)
	defer server.Stop()
	demanding := &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	for _, c := range []struct {
		holder, address       string
		asListener, asOwnPort bool
	}{
		{"etcd", serveMetrics(t, etcdMetrics, nil), true, true},
		{"etcd with TLS", serveMetrics(t, etcdMetrics, &tls.Config{}), true, true},
		{"a server that demands a certificate", serveMetrics(t, etcdMetrics, demanding), true, false},
		{"a server of only gRPC", onlyGRPC.Addr().String(), true, false},
		{"another etcd", serveMetrics(t, strings.Replace(etcdMetrics, "8e9e", "a", 1), nil), false, false},
		{"another etcd with TLS", serveMetrics(t, strings.Replace(etcdMetrics, "8e9e", "a", 1), &tls.Config{}), false, false},
		{"another node", serveMetrics(t, etcdMetrics+"netsy_build_info 1\n", nil), false, false},
		{"another exporter", serveMetrics(t, "node_load1 1\n", nil), false, false},
	} {
		for isListener, passes := range map[bool]bool{true: c.asListener, false: c.asOwnPort} {
			ports := []Port{portAt(c.address, isListener)}
			if err := ports[0].rehearse(t.Context(), migrated); (err == nil) != passes {
				t.Errorf("beside %s, the rehearsal of a port (a listener: %v) ends with %v", c.holder, isListener, err)
			}
			if err := checkFree(ports); err == nil || strings.Contains(err.Error(), "by etcd") != passes {
				t.Errorf("beside %s, the wait for a port (a listener: %v) says %v", c.holder, isListener, err)
			}
		}
	}
}

func TestEtcdsPortIsReportedWithItsFlag(t *testing.T) {
	testutil.RealTime(t)
	_, number, _ := net.SplitHostPort(serveMetrics(t, etcdMetrics, nil))
	err := portAt(":"+number, false).Check(t.Context())
	for _, want := range []string{"in use by etcd", "--bind-peer"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}

// A follower of release 0.10.0 records no ids.
func TestMemberWithoutAnIDIsNotRecognized(t *testing.T) {
	testutil.RealTime(t)
	port := portAt(serveMetrics(t, etcdMetrics, nil), true)
	if err := port.rehearse(t.Context(), []registry.Member{{Name: "e1"}}); !strings.Contains(fmt.Sprint(err), "restart the follower") {
		t.Errorf("got %v, want the advice to restart the follower", err)
	}
}

// A member that is restarting must find its port free.
func TestRehearsalLeavesAPeerPortAlone(t *testing.T) {
	testutil.RealTime(t)
	etcd := listen(t)
	address := etcd.Addr().String()
	ports := []Port{portAt(address, false)}
	testutil.Must(t, ports[0].rehearse(t.Context(), []registry.Member{{PeerURLs: []string{"https://" + address}}}))
	if checkFree(ports) == nil {
		t.Error("the start doesn't wait for the port")
	}
	testutil.Must(t, etcd.Close())
	testutil.Must(t, checkFree(ports))
}

func FuzzHolderOf(f *testing.F) {
	f.Add([]byte("HTTP/1.0 200 OK\r\n\r\n" + etcdMetrics))
	f.Add([]byte("HTTP/1.0 401 Unauthorized\r\n"))
	f.Add([]byte("SSH-2.0-OpenSSH\r\n"))
	f.Fuzz(func(t *testing.T, answer []byte) {
		if h := holderOf(answer); h.kind == holderEtcd && !strings.Contains(string(answer), fmt.Sprintf(`etcd_server_id{server_id="%x"}`, h.member)) {
			t.Errorf("%q is taken for etcd's metrics", answer)
		}
	})
}
