//go:build linux

package kubeadm

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// onMachines runs o on the first of n machines, cp-1 to cp-n. Each has containerd, and a kubelet that waits for kubeadm.
func onMachines(t *testing.T, n int, o guide.Options) string {
	t.Helper()
	needRoot(t)
	for _, name := range []string{"containerd", "buildah", "iptables"} {
		tools.Path(t, name)
	}
	names, others := []string{"cp-1"}, []string{}
	for i := 2; i <= n; i++ {
		names = append(names, fmt.Sprintf("cp-%d", i))
		others = append(others, strconv.Itoa(i))
	}
	o.Env = append(o.Env, "OTHERS="+strings.Join(others, " "), "CGROUP="+controlGroup(t, names...),
		"ARCH="+runtime.GOARCH, "SOURCE="+absolute(t, "../../.."), "CNI="+filepath.Dir(tools.Path(t, "/usr/lib/cni/bridge")))
	o.Path = append(o.Path, programs(t, "kubelet@1.34", "kube-controller-manager@1.34", "kube-scheduler@1.34",
		"kube-proxy@1.34", "coredns@1.8", "versitygw")...)
	o.Hosts = append(o.Hosts,
		guide.Host{Name: "s3.example.com", IP: "10.0.0.10"},
		guide.Host{Name: "k8s.example.com", IP: "10.0.0.20"},
		guide.Host{Name: "cp-1", IP: "10.0.0.21"})
	o.Before = guide.Script(t, "machines/before.sh") + o.Before
	o.Timeout = cmp.Or(o.Timeout, 45*time.Minute)
	if testing.Verbose() {
		o.Progress = t.Output()
	}
	return isolated(t, o)
}

func needRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		tools.Unable(t, "only root can run a kubelet")
	}
}

// isolated runs o where it can't change the host, and checks that it hasn't.
func isolated(t *testing.T, o guide.Options) string {
	t.Helper()
	o.Env = append(o.Env, "MACHINES="+absolute(t, "machines"), "TMPDIR="+t.TempDir())
	o.Own = []string{"/var", "/opt", "/usr"}
	o.Before = guide.Script(t, "machines/isolate.sh") + o.Before
	for _, path := range endangered {
		before := describe(path)
		t.Cleanup(func() {
			if after := describe(path); after != before {
				t.Errorf("the host's %s has changed from %q to %q", path, before, after)
			}
		})
	}
	return guide.Run(t, o)
}

// endangered lists what kubeadm, a kubelet, kube-proxy and containerd change on a machine.
var endangered = []string{
	"/proc/sys/vm/overcommit_memory", "/proc/sys/vm/panic_on_oom",
	"/proc/sys/kernel/panic", "/proc/sys/kernel/panic_on_oops", "/proc/sys/kernel/hostname",
	"/proc/sys/kernel/keys/root_maxkeys", "/proc/sys/kernel/keys/root_maxbytes",
	"/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/netfilter/nf_conntrack_max",
	"/sys/module/nf_conntrack/parameters/hashsize", "/sys/fs/cgroup/cgroup.subtree_control",
	"/etc/kubernetes", "/opt/containerd", "/run/containerd", "/usr/libexec/kubernetes", "/var/lib/kubelet",
	"/tmp/job-e2e",
}

// describe returns a file's text, or else the error, which tells a directory from a missing path.
func describe(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// TestIsolation checks a machine's view of its host. It starts no kubelet and writes nothing, so a failure is harmless.
func TestIsolation(t *testing.T) {
	needRoot(t)
	outside := httptest.NewServer(http.NotFoundHandler())
	defer outside.Close()
	isolated(t, guide.Options{Env: []string{"OUTSIDE=" + outside.URL}, After: `set -x
"$MACHINES/mask.sh"
[ -z "$(find /proc/sys /sys/module -path /proc/sys/net -prune -o -type f -writable -print)" ]
[ "$(< /proc/sys/kernel/panic)" = 10 ]
[ ! -w / ]
[ -z "$(find /run -type s)" ]
[ "$(ip -json link show up | jq -r '.[].ifname // empty')" = lo ]
if curl "$OUTSIDE"; then exit 1; fi
`})
}
