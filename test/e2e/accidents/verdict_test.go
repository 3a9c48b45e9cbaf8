//go:build linux

package accidents

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/status/findings"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// awaitVerdict runs status until it has the exit status and the verdict, and its first finding mentions text.
func (s *scene) awaitVerdict(exit int, verdict findings.Verdict, text string) {
	s.t.Helper()
	s.Await(fmt.Sprintf("status reports %s: %s", verdict, text), func(context.Context) error {
		var got findings.Report
		r := s.TryCtl("status", "-o", "json")
		if json.Unmarshal([]byte(r.Stdout), &got) != nil || got.Verdict != verdict || r.Status != exit {
			return fmt.Errorf("exit status %d: %v %s", r.Status, got, r.Stderr)
		}
		return says(fmt.Sprint(got.Findings[:min(len(got.Findings), 1)]), text)
	})
}

func TestStatusOfFailingBucket(t *testing.T) {
	t.Parallel()
	s := newScene(t, cluster.Nodes(1))
	s.Bucket.SetFault(cluster.OverQuota)
	s.awaitVerdict(3, findings.Down, "The bucket takes no writes: the quota")
	s.Bucket.SetFault(cluster.NoFault)
	s.awaitVerdict(0, findings.Healthy, "")
	s.first.SetBucketFault(cluster.Hanging)
	s.awaitVerdict(3, findings.Unknown, "node-1 is running, but can't read")
	s.first.SetBucketFault(cluster.NoFault)
}

func TestStatusOfDeletedKeyring(t *testing.T) {
	t.Parallel()
	s := newScene(t, cluster.Nodes(1), cluster.Encrypted())
	s.Await("encryption is on", func(context.Context) error { return says(s.TryCtl("status").Stdout, "on from revision") })
	s.first.Pause() // or it might restore the keyring first
	s.must(os.Remove(filepath.Join(s.Bucket.Dir, "keyring.json")))
	s.awaitVerdict(3, findings.Unknown, "`keyring.json` is missing")
	s.first.Resume()
}

func TestStatusOfClientListener(t *testing.T) {
	t.Parallel()
	s := &scene{Cluster: cluster.New(t, cluster.Nodes(1)), t: t}
	ca, address := testutil.ForeignCA(t, "ca"), testutil.FreeAddr(t)
	install := func(validity time.Duration) {
		c := ca.Issue(t, "server", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(validity) })
		for from, to := range map[string]string{c.CertFile: "server.crt", c.KeyFile: "server.key"} {
			content, err := os.ReadFile(from)
			s.must(err)
			s.must(os.WriteFile(s.Path(to), content, 0o600))
		}
	}
	get := func(scheme string, trusted *testutil.Cert) {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: trusted.ClientTLS(t, nil), DisableKeepAlives: true}}
		if resp, err := client.Get(scheme + "://" + address + "/version"); err == nil {
			resp.Body.Close()
		}
	}
	const year = 365 * 24 * time.Hour
	install(year)
	node := s.Node("node-1")
	node.Wrapper = []string{"/bin/sh", "-c", `ulimit -n 256 && exec "$@"`, "sh"}
	node.Start("--listen-client-urls", "https://"+address, "--cert-file", s.Path("server.crt"), "--key-file", s.Path("server.key")).AwaitReady()
	s.awaitVerdict(0, findings.Healthy, "")

	var conns []net.Conn
	for range 128 {
		conn, err := tls.Dial("tcp", address, ca.ClientTLS(t, nil))
		s.must(err)
		conns = append(conns, conn)
		_, err = fmt.Fprint(conn, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
		s.must(err)
	}
	s.awaitVerdict(3, findings.Degraded, "at its limit of 128 connections")
	for _, conn := range conns {
		conn.Close()
	}
	s.awaitVerdict(0, findings.Healthy, "")

	install(10 * time.Second)
	get("https", ca) // a handshake loads the files
	s.awaitVerdict(3, findings.Down, "certificate on node-1 expired")
	install(year)
	get("https", ca)
	s.awaitVerdict(0, findings.Healthy, "")

	get("https", testutil.ForeignCA(t, "other"))
	s.awaitVerdict(0, findings.Healthy, "the client refuses the node's certificate")
	get("http", ca)
	get("http", ca)
	s.awaitVerdict(0, findings.Healthy, "3 client handshakes failed on node-1 in the last minute, most recently because the client uses plain text")
}
