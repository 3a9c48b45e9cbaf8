package kubernetes_test

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/client-go/kubernetes"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// TestTenants runs two kube-apiservers on three shared nodes, as users set up by docs/secure/users.md. They use the same
// object names concurrently, and must stay isolated after a failover, a kill of all processes, and a restore into a new
// cluster.
func TestTenants(t *testing.T) {
	if target != harness.TargetNetsy {
		t.Skip("the other stores have no certificates here")
	}
	s := shareStore(t, "tenant-a", "tenant-b")
	s.apart(t, "the start")

	leader := s.store.Leader(s.store.Nodes)
	leader.Kill()
	s.goOn(t, "a kill of the Primary")
	leader.Start()
	leader.AwaitReady()
	s.apart(t, "a kill of the Primary")

	for _, m := range s.store.Members() {
		m.Kill()
	}
	s.store.Start()
	s.apart(t, "a kill of everything")

	s.restore(t)
	s.apart(t, "a restore")
	for _, c := range s.tenants {
		c.witness.finish(t, 1) // a new kube-apiserver knows no history
		c.sameEverywhere(t)
	}
	for i, c := range s.tenants {
		c.sawNothingOf(t, s.tenants[1-i])
	}
}

// shared is a store and the two kube-apiservers that share it.
type shared struct {
	last    testing.TB     // see [harness.CleanUpLast]
	store   *harness.Store // with a certificate for all keys
	tenants []*tenant
}

// tenant is a kube-apiserver, and its store with the tenant's certificate.
type tenant struct {
	*controlPlane
	*witness
}

func shareStore(t *testing.T, names ...string) *shared {
	t.Helper()
	s := &shared{last: harness.CleanUpLast(t)}
	s.store = harness.NewStore(s.last, target, "etcd", threeNodes)
	t.Cleanup(func() { s.finish(t) })
	s.store.Start()
	s.store.Netsy.AwaitReady()
	s.setUp(t, names)
	for _, name := range names {
		own, pair := *s.store, s.store.Netsy.Path("user-"+name)
		own.Certs.Cert, own.Certs.Key = pair+".crt", pair+".key"
		api := harness.NewAPIServer(&own, harness.Options{EventTTL: eventTTL, Prefix: "/" + name})
		api.Name = name
		s.tenants = append(s.tenants, &tenant{controlPlane: &controlPlane{store: &own, api: api}})
	}
	s.startAPIs(t)
	for _, c := range s.tenants {
		var err error
		c.client, err = kubernetes.NewForConfig(c.api.Config)
		check(t, err)
		c.witness = newWitness(t, c.client, c.namespace(t, "witness"), 1)
	}
	return s
}

// setUp runs the commands of docs/secure/users.md: its first ones once, and for each tenant those that follow the empty line.
func (s *shared) setUp(t *testing.T, names []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/secure/users.md")
	check(t, err)
	var text string
	for _, block := range regexp.MustCompile("(?s)\n```sh\n(.*?)\n```").FindAllStringSubmatch(string(page), 2) {
		text += "\n" + block[1]
	}
	once, each, ok := strings.Cut(text, "\n\n")
	if !ok || !strings.Contains(each, "tenant-a") {
		t.Fatalf("docs/secure/users.md doesn't begin with commands for everybody and for tenant-a, but with:\n%s", text)
	}
	script := once
	for _, name := range names {
		script += "\n" + strings.ReplaceAll(each, "tenant-a", name)
	}
	netsy := s.store.Netsy
	check(t, os.Symlink(".", netsy.Path("certs"))) // where netsyctl cert looks for the CA
	cmd := exec.CommandContext(t.Context(), "bash", "-euxc", script)
	cmd.Dir = netsy.Dir
	cmd.Env = []string{
		"PATH=" + tools.Dir(t, "etcdctl", "netsyctl"), "ETCDCTL_ENDPOINTS=" + strings.Join(s.store.Endpoints, ","),
		"ETCDCTL_CACERT=" + netsy.AdminCerts.CA, "ETCDCTL_CERT=" + netsy.AdminCerts.Cert, "ETCDCTL_KEY=" + netsy.AdminCerts.Key,
		"ETCDCTL_DIAL_TIMEOUT=1m", "ETCDCTL_COMMAND_TIMEOUT=1m",
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the commands of docs/secure/users.md: %v\n%s", err, out)
	}
}

// stop stops both kube-apiservers at once, and then the store.
func (s *shared) stop() {
	var apis []*harness.Process
	for _, c := range s.tenants {
		apis = append(apis, c.api.Process)
	}
	harness.StopTogether(apis...)
	s.store.Stop()
}

// startAPIs starts both at once.
func (s *shared) startAPIs(t *testing.T) {
	t.Helper()
	for _, c := range s.tenants {
		c.api.Process.Start()
	}
	for _, c := range s.tenants {
		c.api.AwaitReady()
	}
}

// restore begins a new cluster, as docs/recover/restore.md does: an empty bucket and empty data directories.
func (s *shared) restore(t *testing.T) {
	t.Helper()
	s.stop()
	netsy := s.store.Netsy
	restored := cluster.Directory(s.last)
	netsy.Ctl("restore", "--at", time.Now().Format(time.RFC3339Nano), "--into-config", netsy.ConfigFileWith(restored.Storage()))
	netsy.UseBucket(restored)
	for _, m := range netsy.Nodes() {
		check(t, os.RemoveAll(m.DataDir))
	}
	s.store.Start()
	s.startAPIs(t)
}

func (s *shared) goOn(t *testing.T, after string) {
	t.Helper()
	for _, c := range s.tenants {
		c.awaitRecovery(t, after)
		c.api.AwaitReady()
	}
}

// apart waits until both tenants make progress, and checks that neither can access the other's keys.
func (s *shared) apart(t *testing.T, after string) {
	t.Helper()
	s.goOn(t, after)
	for i, c := range s.tenants {
		c.keptFrom(t, s.tenants[1-i].api.Prefix+"/", after)
	}
}

// keptFrom checks that every node denies the tenant access to prefix.
func (c *tenant) keptFrom(t *testing.T, prefix, after string) {
	t.Helper()
	ctx, cancel := proc.WithTimeout(t.Context(), patience)
	defer cancel()
	for i, m := range c.store.Nodes {
		client := c.store.Client(c.store.Endpoints[i])
		_, list := client.Get(ctx, prefix, clientv3.WithPrefix())
		_, count := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		_, put := client.Put(ctx, prefix+"x", "")
		_, del := client.Delete(ctx, prefix, clientv3.WithPrefix())
		watched := <-client.Watch(ctx, prefix, clientv3.WithPrefix())
		for what, err := range map[string]error{"list": list, "count": count, "put": put, "delete": del, "watch": watched.Err()} {
			if err == nil || !strings.Contains(err.Error(), rpctypes.ErrPermissionDenied.Error()) {
				t.Errorf("after %s, %s at %s of %s by %s: %v", after, what, m.Name, prefix, c.api.Name, err)
			}
		}
	}
}

// sawNothingOf checks that the tenant's watch saw none of the other tenant's writes, which it identifies by revision.
func (c *tenant) sawNothingOf(t *testing.T, other *tenant) {
	t.Helper()
	for _, a := range other.acked {
		for _, kind := range []string{"ADDED", "MODIFIED"} {
			if event := fmt.Sprintf("%s %s %d", kind, a.name, a.revision); !a.deleted && c.seen[event] {
				t.Errorf("%s saw an event of %s: %s", c.api.Name, other.api.Name, event)
			}
		}
	}
}

func (s *shared) finish(t *testing.T) {
	s.stop()
	for _, c := range s.tenants {
		c.judgeLog(t, slices.Concat(explainedOutage, explainedAPIRestart, explainedShortLife, explainedAlways))
		denied, err := harness.Count(c.api.LogFile, "permission denied")
		if err != nil || denied > 0 {
			t.Errorf("%s was refused %d times (%v)", c.api.Name, denied, err)
		}
	}
}
