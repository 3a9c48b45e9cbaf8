package migration

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestKine imports k3s' SQLite data through kine. test/kubernetes covers the other databases.
func TestKine(t *testing.T) {
	c := startKine(t)
	want := writeLikeKubernetes(t, c)
	const outside = "outside" // a key outside Kubernetes' prefix
	_, err := c.Txn(within(t)).If(clientv3.Compare(clientv3.ModRevision(outside), "=", 0)).Then(clientv3.OpPut(outside, "1")).Commit()
	check(t, err)
	last := revision(t, c)
	p := newPlace(t)
	if done := p.mustCtl(t, "import", "etcd", "--keep-revisions", "--from", c.Endpoints()[0]); done["result"] != "imported" || done["etcd_revision"] != float64(last) {
		t.Errorf("%v", done)
	}
	n := p.start(t)
	if deleted, err := n.Delete(within(t), outside); err != nil || deleted.Deleted != 1 {
		t.Errorf("the key %q was not taken over: %v", outside, err)
	}
	equal(t, "keys", uncounted(stateAt(t, n.Client, 0)), want)
}

func TestKineIsNotFollowed(t *testing.T) {
	program := tools.Path(t, "netsy-compactor")
	endpoint := startKine(t).Endpoints()[0]
	cmd := exec.CommandContext(within(t), program, "--bucket", t.TempDir(), "--follow-etcd", endpoint, "--bind-health", testutil.FreeAddr(t))
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 78 || !strings.Contains(string(out), "it is kine") {
		t.Errorf("%v, want a refusal with status 78:\n%s", err, out)
	}
}

func startKine(t *testing.T) *clientv3.Client {
	t.Helper()
	dir := t.TempDir()
	socket := "unix://" + filepath.Join(dir, "kine.sock")
	return serve(t, socket, tools.Path(t, "kine"), "--listen-address", socket, "--metrics-bind-address", "0", "--endpoint", "sqlite://"+filepath.Join(dir, "state.db")).Client
}

// writeLikeKubernetes creates, updates and deletes keys with single-key transactions, the only kind that kine supports.
// It returns the resulting state.
func writeLikeKubernetes(t *testing.T, c *clientv3.Client) []string {
	t.Helper()
	events, err := c.Grant(within(t), 3600)
	check(t, err)
	for i := range 250 {
		key := fmt.Sprintf("/registry/k%03d", i)
		created, err := c.Txn(within(t)).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).Then(clientv3.OpPut(key, "1", clientv3.WithLease(events.ID))).Else(clientv3.OpGet(key)).Commit()
		check(t, err)
		if unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", created.Header.Revision); i%5 == 0 {
			_, err = c.Txn(within(t)).If(unchanged).Then(clientv3.OpPut(key, "2")).Else(clientv3.OpGet(key)).Commit()
		} else if i%7 == 0 {
			_, err = c.Txn(within(t)).If(unchanged).Then(clientv3.OpDelete(key)).Else(clientv3.OpGet(key)).Commit()
		}
		check(t, err)
	}
	resp, err := c.Get(within(t), "/", clientv3.WithPrefix())
	check(t, err)
	lines, leases := []string{fmt.Sprint(len(resp.Kvs), " keys")}, leaseNames{}
	for _, kv := range resp.Kvs {
		lines = append(lines, line(kv, leases))
	}
	return uncounted(lines)
}

var version = regexp.MustCompile(` version \d+`)

// uncounted leaves out versions, which kine doesn't count.
func uncounted(lines []string) []string {
	for i, l := range lines {
		lines[i] = version.ReplaceAllString(l, "")
	}
	return lines
}
