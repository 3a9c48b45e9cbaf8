package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	clientpb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// freeze gives every object of a directory the same time.
func freeze(t *testing.T, dir string) {
	t.Helper()
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	err := filepath.Walk(dir, func(path string, _ os.FileInfo, err error) error {
		if err != nil {
			return err
		}
		return os.Chtimes(path, at, at)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (l *lab) tls() []string {
	return []string{"--tls-ca", l.path("ca.crt"), "--tls-cert", l.path("admin-alice.crt"), "--tls-key", l.path("admin-alice.key")}
}

// hidden returns replacements for values that vary between runs: the directory, ports and member ids.
func (l *lab) hidden() []string {
	hide := []string{l.dir, "/LAB"}
	for id, n := range l.nodes {
		hide = append(hide, n.addr, id+":1")
	}
	return hide
}

func (l *lab) top(args ...string) (string, error) {
	l.t.Helper()
	return split(l.t, append(args, "--config", l.path("cluster.jsonc"))...)
}

func TestStatus(t *testing.T) {
	l := newLab(t)
	freeze(t, l.path("objects"))
	l.start("n1", 9, func(s *peerpb.NodeState) {
		s.PrimaryState, s.CommittedRevision = peerpb.PrimaryState_PRIMARY_STATE_ACTIVE, 8
		s.Unflushed = &peerpb.Unflushed{Revisions: 7, Bytes: 421, OldestAgeNanos: 12_345e6}
		s.Quota = &peerpb.QuotaUse{InUse: 900 << 20, Limit: 1 << 30}
	})
	l.start("n2", 5, func(s *peerpb.NodeState) {
		s.Health, s.HealthReason = peerpb.Health_HEALTH_DEGRADED, "the disk is full"
	})
	out, err := l.top(append([]string{"status"}, l.tls()...)...)
	if err != nil {
		t.Error(err)
	}
	golden(t, "status.txt", out, l.hidden()...)

	out, err = l.top("status")
	if err != nil {
		t.Error(err)
	}
	golden(t, "status_bucket.txt", out, l.hidden()...)

	var v clusterview.View
	out, err = l.top(append([]string{"status", "-o", "json"}, l.tls()...)...)
	l.must(errors.Join(err, json.Unmarshal([]byte(out), &v)))
	if !v.Asked || v.Unflushed == nil || *v.Unflushed != 7 || *v.OldestUnflushedSeconds != 12.345 || v.Nodes[0].State.Lag != 0 || v.Nodes[1].State.Lag != 3 || v.Nodes[2].State != nil || v.Nodes[2].Error == "" ||
		v.Quota == nil || *v.Quota != (clusterview.Quota{InUse: 900 << 20, Limit: 1 << 30, Near: true}) {
		t.Errorf("%s", out)
	}
	if out, err = l.top("status", "-o", "yaml"); err != nil || !strings.HasPrefix(out, "cluster_id: lab\n") {
		t.Errorf("%v\n%s", err, out)
	}

	// An incomplete or wrong certificate is an error. It must not make the nodes appear dead.
	if _, err = l.top("status", "--tls-ca", l.path("ca.crt")); ExitStatus(err) != exitInconclusive {
		t.Error(err)
	}
	if _, err = l.top("status", "--tls-ca", l.path("ca.crt"), "--tls-cert", l.path("client-app.crt"), "--tls-key", l.path("client-app.key")); err == nil {
		t.Error("an app's certificate is taken")
	}
}

// A context names the certificate as well.
func TestStatusByContext(t *testing.T) {
	l := newLab(t)
	l.start("n1", 1, nil)
	b, err := json.Marshal(target.Contexts{Current: "lab", Contexts: map[string]target.Names{
		"lab": {Config: l.path("cluster.jsonc"), TLSCA: l.path("ca.crt"), TLSCert: l.path("admin-alice.crt"), TLSKey: l.path("admin-alice.key")}}})
	l.must(err)
	withContexts(t, string(b))
	if out, err := split(t, "status"); ExitStatus(err) != exitTrouble || !strings.Contains(out, "1 of 3 answer") {
		t.Errorf("%v\n%s", err, out)
	}
}

// Problems are reported with a next step and in the exit status. A node that can't serve writes is not shown as
// healthy, even if it claims to be.
func TestStatusOfTrouble(t *testing.T) {
	l := newLab(t)
	l.start("n1", 9, func(s *peerpb.NodeState) {
		s.PrimaryState = peerpb.PrimaryState_PRIMARY_STATE_ACTIVE
		s.Readiness = &peerpb.Readiness{Code: "storage_away", Reason: "writes wait: the bucket is full"}
	})
	out, err := l.top(append([]string{"status"}, l.tls()...)...)
	if ExitStatus(err) != exitTrouble || !strings.Contains(out, "\nTROUBLE: n1: writes wait: the bucket is full. Next: ") ||
		!regexp.MustCompile(`n1 +primary,voter +not ready .* writes wait: the bucket is full\n`).MatchString(out) {
		t.Errorf("%v\n%s", err, out)
	}
	var v struct {
		Findings []struct{ Level, What, Next string }
	}
	out, err = l.top(append([]string{"status", "-o", "json"}, l.tls()...)...)
	if ExitStatus(err) != exitTrouble || json.Unmarshal([]byte(out), &v) != nil || len(v.Findings) == 0 || v.Findings[0].Level != "trouble" || v.Findings[0].Next == "" {
		t.Errorf("%v\n%s", err, out)
	}
}

// A response from a different incarnation doesn't count for the registered node.
func TestStatusOfAnotherLife(t *testing.T) {
	l := newLab(t)
	l.start("n2", 5, func(s *peerpb.NodeState) { s.Incarnation = "i-new" })
	out, err := l.top(append([]string{"status"}, l.tls()...)...)
	if ExitStatus(err) != exitTrouble || !strings.Contains(out, "incarnation i-new answers at its address") || !strings.Contains(out, "0 of 3 answer") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestStatusOfDamage(t *testing.T) {
	l := newLab(t)
	put := func(key, body string) {
		_, err := l.store.Put(t.Context(), key, []byte(body), objectstore.Always())
		l.must(err)
	}
	put(objectlog.ChunkKey(1), "x")
	put(registry.NodeKey("n2"), "{")
	put("leader/elector.json", "[]")
	out, err := l.top("status")
	if ExitStatus(err) != exitFailed || !strings.Contains(err.Error(), "3 problems") {
		t.Error(err)
	}
	for _, says := range []string{"object log  unknown", objectlog.ChunkKey(1), "nodes/n2.json", "leader/elector.json", "n3"} {
		if !strings.Contains(out, says) {
			t.Errorf("%q is not in\n%s", says, out)
		}
	}
	put(registry.ClusterKey, "{")
	if _, err = l.top("status"); ExitStatus(err) != exitFailed || !strings.Contains(err.Error(), registry.ClusterKey) {
		t.Error(err)
	}
}

func TestNodesAndMembers(t *testing.T) {
	l := newLab(t)
	l.start("n1", 1, func(s *peerpb.NodeState) { s.StartTimeUnixNano = 1_700_000_000e9 })
	l.must(l.store.Delete(t.Context(), registry.NodeKey("n3"), objectstore.Always()))
	m, err := l.reg.Members(t.Context())
	l.must(err)
	out, err := l.top(append([]string{"nodes"}, l.tls()...)...)
	l.must(err)
	golden(t, "nodes.txt", regexp.MustCompile(`(?m)[0-9a-f]{8,16}$`).ReplaceAllString(out, "ID"), l.hidden()...)
	out, err = l.top(append([]string{"members"}, l.tls()...)...)
	l.must(err)
	for _, id := range m.IDs {
		if len(member(id)) > 16 || !strings.Contains(out, member(id)) {
			t.Errorf("%x is not in\n%s", id, out)
		}
	}
	golden(t, "members.txt", regexp.MustCompile(`(?m)^[0-9a-f]{8,16} +`).ReplaceAllString(out, "ID         "), l.hidden()...)

	_, err = l.store.Put(t.Context(), registry.NodeKey("n2"), []byte("{"), objectstore.Always())
	l.must(err)
	for _, command := range []string{"nodes", "members"} {
		if out, err = l.top(command); ExitStatus(err) != exitFailed || !strings.Contains(out, "n1") {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
}

func member(id uint64) string { return strconv.FormatUint(id, 16) }

// notify is a writer that sends each write on a channel.
type notify chan string

func (n notify) Write(b []byte) (int, error) { n <- string(b); return len(b), nil }

// Each refresh replaces the screen, even on a transient error, and Ctrl-C exits cleanly.
func TestStatusWatch(t *testing.T) {
	l := newLab(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	seen, done := make(notify), make(chan error, 1)
	app := App()
	app.Writer = seen
	go func() { // exits when ctx is canceled
		done <- app.RunContext(ctx, []string{"netsyctl", "status", "--watch", "--interval", "100ms", "--config", l.path("cluster.jsonc")})
	}()
	if s := <-seen; !strings.HasPrefix(s, "\x1b[H\x1b[J") || !strings.Contains(s, "n1/i-n1") {
		t.Errorf("%q", s)
	}
	l.must(os.Rename(l.path("objects/cluster.json"), l.path("kept")))
	for s := range seen {
		if strings.Contains(s, "no elector has initialized") {
			break
		}
	}
	l.must(os.Rename(l.path("kept"), l.path("objects/cluster.json")))
	for s := range seen {
		if strings.Contains(s, "n1/i-n1") {
			break
		}
	}
	cancel()
	for {
		select {
		case <-seen:
			continue
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		}
		return
	}
}

// TestStatusRealCluster checks a real cluster while it runs and after it has stopped.
func TestStatusRealCluster(t *testing.T) {
	testutil.RealTime(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*realTimeout)
	defer cancel()
	dir := t.TempDir()
	c, err := devcluster.Start(ctx, devcluster.Options{Dir: dir, Nodes: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	put, err := kv(t, c, 0).Put(ctx, &clientpb.PutRequest{Key: []byte("k"), Value: []byte("v")})
	if err != nil {
		t.Fatal(err)
	}
	config := configNamed(t, "dev-cluster", filepath.Join(dir, "objects"))
	certs := filepath.Join(dir, "certs")
	args := []string{"status", "-o", "json", "--config", config, "--tls-ca", filepath.Join(certs, "ca.crt"), "--tls-cert", filepath.Join(certs, "admin.crt"), "--tls-key", filepath.Join(certs, "admin.key")}
	eventually(t, ctx, "all nodes are healthy and hold the write", func() error {
		var v clusterview.View
		out, err := split(t, args...)
		if err == nil {
			err = json.Unmarshal([]byte(out), &v)
		}
		if err == nil && (len(v.Nodes) != 3 || v.Elector == nil || v.Unflushed == nil || v.OldestUnflushedSeconds == nil) {
			err = errors.New(out)
		}
		for _, n := range v.Nodes {
			if err == nil && (n.State == nil || n.State.Health != "healthy" || n.State.Lag != 0 || int64(n.State.Revision) < put.Header.Revision) {
				err = errors.New(out)
			}
		}
		return err
	})
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	out, err := split(t, append(args, "-o", "table")...)
	if ExitStatus(err) != exitTrouble || !strings.Contains(out, "0 of ") || strings.Contains(out, "  healthy  ") {
		t.Errorf("%v\n%s", err, out)
	}
}

// Clients of nodes that wait for an elector are blocked. A bucket without any node may be a typing error.
func TestStatusOfNodesThatWaitForAnElector(t *testing.T) {
	l := newLab(t)
	for _, name := range []string{registry.ClusterKey, registry.MembersKey, "chunks", "snapshots"} {
		l.must(os.RemoveAll(l.path("objects/" + name)))
	}
	status := append([]string{"status"}, l.tls()...)
	if _, err := l.top(status...); ExitStatus(err) != exitFailed {
		t.Errorf("while no node answers: exit status %d, %v", ExitStatus(err), err)
	}
	for id := range l.nodes {
		l.start(id, 0, nil)
	}
	if _, err := l.top(status...); ExitStatus(err) != exitTrouble || !strings.Contains(err.Error(), "waiting for one") {
		t.Errorf("while the nodes wait: exit status %d, %v", ExitStatus(err), err)
	}
}
