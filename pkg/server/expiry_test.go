package server

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// When a running node's certificate expires, /readyz and the findings report it. A new certificate fixes that without a
// restart.
func TestCertificateExpires(t *testing.T) {
	w := newWorld(t)
	r := w.run(t, 1)
	awaitCode := func(code node.Code) {
		t.Helper()
		r.until(t, "says "+string(code), func(map[string]int) bool { return r.node.Readiness().Code == code })
	}
	renew := func(validity time.Duration) (adopted bool) {
		pair, err := w.ca.Issue(identity.IssueRequest{Role: identity.RolePeer, Name: r.d.NodeID, Validity: validity})
		if err == nil {
			err = pair.WriteFiles(r.d.TLS.Cert, r.d.TLS.Key, true)
		}
		if err != nil {
			t.Fatal(err)
		}
		return r.d.source.Check() == nil
	}
	admin, err := identity.Open(identity.Options{Files: w.certificate(t, identity.RoleAdmin, "alice")})
	if err != nil {
		t.Fatal(err)
	}
	diagnose := func() (text string) {
		id := w.cluster.ClusterID
		v, err := clusterview.Collect(t.Context(), r.store, id, clusterview.AskBy(peer.Dialer{Source: admin, ClusterID: id}))
		if err != nil {
			t.Fatal(err)
		}
		v.Certificates = clusterview.Certificates(t.Context(), admin, v)
		for _, f := range findings.Fresh(v, time.Now()).Diagnose() {
			text += string(f.Level) + ": " + f.What + "\n"
		}
		return text
	}
	awaitCode(node.CodeOK)
	if got := diagnose(); !strings.Contains(got, "attention: The certificate of node-1 expires in") || !strings.Contains(got, "attention: The CA's certificate expires in") {
		t.Errorf("no warning:\n%s", got)
	}

	r.until(t, "takes a certificate that is about to expire", func(map[string]int) bool { return renew(time.Second) })
	awaitCode(node.CodeExpired)
	if got := diagnose(); !strings.HasPrefix(got, "trouble: The certificate of node-1 expired") || strings.Count(got, "trouble") != 1 {
		t.Errorf("want the expiry, and no other trouble:\n%s", got)
	}

	renew(time.Hour)
	awaitCode(node.CodeOK)
}

func TestStatusNamesAKeyThatCantBeUsed(t *testing.T) {
	w := newWorld(t)
	r := w.run(t, 1)
	admin, err := identity.Open(identity.Options{Files: w.certificate(t, identity.RoleAdmin, "alice")})
	testutil.Must(t, err)
	awaitStatus := func(what string, want func(report string) bool) {
		r.until(t, what, func(map[string]int) bool {
			_ = r.d.source.Check() // as each handshake does
			id := w.cluster.ClusterID
			v, err := clusterview.Collect(t.Context(), r.store, id, clusterview.AskBy(peer.Dialer{Source: admin, ClusterID: id}))
			return err == nil && want(fmt.Sprint(findings.Fresh(v, time.Now()).Report()))
		})
	}
	key := r.d.TLS.Key
	testutil.Must(t, os.Rename(key, key+".away"))
	awaitStatus("is degraded, and names the key", func(report string) bool {
		return strings.Contains(report, string(findings.Degraded)) && strings.Contains(report, key)
	})
	testutil.Must(t, os.Rename(key+".away", key))
	awaitStatus("has recovered", func(report string) bool { return !strings.Contains(report, key) })
}

// A frozen process accepts connections, because its kernel does, and never answers.
func TestAskingAFrozenNodeEnds(t *testing.T) {
	testutil.RealTime(t)
	w := newWorld(t)
	admin, err := identity.Open(identity.Options{Files: w.certificate(t, identity.RoleAdmin, "alice")})
	testutil.Must(t, err)
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer frozen.Close()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n := registry.Node{NodeID: "frozen", PeerURLs: []string{"https://" + frozen.Addr().String()}}
	asked := clusterview.AskAll(ctx, []registry.Node{n}, clusterview.AskBy(peer.Dialer{Source: admin, ClusterID: w.cluster.ClusterID}))
	if asked[0].Err == nil || ctx.Err() != nil {
		t.Errorf("got %v, and the test's own timeout is %v: want the request to fail by itself", asked[0].Err, ctx.Err())
	}
}
