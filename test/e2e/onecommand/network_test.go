//go:build linux

package onecommand

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/s3server"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const isolated = "NETSY_TEST_ISOLATED"

// isolate runs the calling test again in a network namespace of its own, from which nothing else can be reached. It
// returns true in that second run, which is the one that does the work.
func isolate(t *testing.T) bool {
	if os.Getenv(isolated) != "" {
		command(t, "ip", "link", "set", "lo", "up")
		return true
	}
	t.Parallel()
	for _, name := range []string{"netsy-node", "netsyctl", "etcdctl", "versitygw"} { // building may need the network
		tools.Path(t, name)
	}
	unshare := []string{"--user", "--map-root-user", "--net"}
	const probe = "ip link add name a type veth peer name b && ip link add name c type bridge && command -v nsenter hostname"
	if out, err := exec.Command("unshare", append(unshare, "sh", "-c", probe)...).CombinedOutput(); err != nil {
		tools.Unable(t, "network namespaces can't be made here (util-linux, iproute2): %v: %s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", append(unshare, os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")...)
	cmd.Env = append(os.Environ(), isolated+"=true")
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
	return false
}

func command(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", strings.Join(args, " "), err, out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// network is a switch, to which the test, the S3 server and some machines are connected.
type network struct {
	*cluster.Cluster
	t        *testing.T
	endpoint string // of the S3 server
	machines int
}

func newNetwork(t *testing.T) *network {
	const own = "10.77.0.254"
	command(t, "sh", "-ec", "ip link add name switch type bridge; ip addr add "+own+"/24 dev switch; ip link set switch up")
	n := &network{t: t, Cluster: cluster.New(t, cluster.Local())}
	loopback, err := url.Parse(n.Bucket.Storage()["endpoint"].(string))
	must(t, err)
	server := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(loopback))
	must(t, server.Listener.Close())
	server.Listener, err = net.Listen("tcp", own+":0")
	must(t, err)
	server.Start()
	t.Cleanup(server.Close)
	n.endpoint = server.URL
	return n
}

// machine has its own addresses and host name. Its node is told only the bucket, and where the machine's disk is.
type machine struct {
	*cluster.Member
	n  *network
	ip string
}

// newMachine connects a new machine. id is the node id that should follow from the host name, which no DNS knows.
func (n *network) newMachine(hostname, id string) *machine {
	t := n.t
	n.machines++
	link := fmt.Sprint("machine", n.machines)
	m := &machine{Member: n.Node(id), n: n, ip: fmt.Sprint("10.77.0.", n.machines)}
	pid := strconv.Itoa(proc.Start(t, proc.Config{
		Name: link, Binary: lookPath(t, "sleep"), Args: []string{"3600"}, LogFile: n.Path(link + ".log"),
		Attr: &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS},
	}).Pid())
	command(t, "sh", "-ec", fmt.Sprintf("ip link add name %[1]s type veth peer name eth0 netns %s; ip link set %[1]s master switch up", link, pid))
	m.Wrapper = []string{lookPath(t, "nsenter"), "--target", pid, "--net", "--uts"}
	m.shell(fmt.Sprintf("hostname %s; ip link set lo up; ip addr add %s/24 dev eth0; ip link set eth0 up", hostname, m.ip))

	m.ClientAddr, m.PeerAddr, m.ElectionAddr, m.PlainAddr, m.HealthAddr = "", "", "", "", m.ip+":8080"
	m.Env = map[string]string{"NETSY_NODE_ID": "", "NETSY_BIND_HEALTH": "", "AWS_ENDPOINT_URL": n.endpoint}
	m.Args = []string{"--bucket", "s3://" + s3server.Bucket}
	return m
}

func lookPath(t *testing.T, name string) string {
	path, err := exec.LookPath(name)
	must(t, err)
	return path
}

func (m *machine) shell(script string) {
	m.n.t.Helper()
	command(m.n.t, append(m.Wrapper, "sh", "-ec", script)...)
}

// etcdctl runs etcdctl on the machine, without any flag, until it succeeds and prints want.
func (m *machine) etcdctl(want string, args ...string) {
	m.n.t.Helper()
	args = append(append(m.Wrapper[1:], tools.Path(m.n.t, "etcdctl")), args...)
	m.n.Await(fmt.Sprint("etcdctl on ", m), func(ctx context.Context) error {
		out, err := exec.CommandContext(ctx, m.Wrapper[0], args...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
}

func lastLine(p *proc.Proc) string {
	out := strings.TrimSpace(p.Out.String())
	return out[strings.LastIndexByte(out, '\n')+1:]
}
