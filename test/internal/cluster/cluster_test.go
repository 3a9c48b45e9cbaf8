//go:build linux

package cluster

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) { os.Exit(proc.Main(m)) }

// TestHarness uses each part of the harness once, and checks that its faults reach the processes.
func TestHarness(t *testing.T) {
	c := Start(t, WithCA(), Nodes(3), Electors(1), Compactors(1), Proxies(), EtcdAPI(), FastFailover())
	_, err := c.Etcd().Put(t.Context(), "key", "value")
	must(t, err)
	old := c.AwaitPrimary()
	if out := c.Ctl("status"); !strings.Contains(out, old.ID) {
		t.Errorf("netsyctl status doesn't name %s:\n%s", old, out)
	}

	links := Between([]*Member{old}, c.Members())
	c.Network.Cut(links...)
	c.AwaitNewPrimary(old)
	c.Network.Heal(links...)

	before, err := old.Disk()
	must(t, err)
	old.Wipe()
	old.Start()
	c.AwaitVoters()
	if after, err := old.Disk(); err != nil || after == before {
		t.Errorf("the wiped node has disk %v (%v), and had %v", after, err, before)
	}
	if got, err := old.Client().Get(t.Context(), "key"); err != nil || len(got.Kvs) != 1 {
		t.Errorf("the wiped node answers %v, %v", got, err)
	}

	c.StopAll()
	c.Bucket.SetFault(Down)
	old.Start().AwaitOutput("event=storage_awaited")
	if len(c.Chunks()) == 0 {
		t.Error("the test finds no chunks while the bucket is down for the members")
	}
}

func TestSource(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	out, err := net.Dial("tcp4", l.Addr().String())
	must(t, err)
	defer out.Close()
	in, err := l.Accept()
	must(t, err)
	defer in.Close()
	for pid, want := range map[int]bool{os.Getpid(): true, os.Getppid(): false, 1 << 30: false} {
		if got := hasOpen(pid, remoteSocket(in)); got != want {
			t.Errorf("process %d made the connection: %v, want %v", pid, got, want)
		}
	}
}
