//go:build linux

package released

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
)

// stored is a single-node cluster written by a released version. Its archive holds the bucket, the data directory, and
// the output of etcdctl -w json at the time.
type stored struct {
	*cluster.Cluster
	node   *cluster.Member
	client *load.Client
}

const (
	clusterID = "hold"
	nodeID    = "n-1"
)

// The released commits. Each has left an archive in testdata.
const (
	first    = "b69de55"
	second   = "a438b3d"  // adds multi-key transactions, a large deletion, users, a role, and a final kill -9
	third    = "d3e319c4" // adds a second archive, of an encrypted cluster
	fourth   = "7a3d4743"
	fifth    = "bd6335c7"
	sixth    = "25c01328" // adds compressed values
	seventh  = "73ba625b"
	eighth   = "7193a107" // only a followed etcd, because it stores clusters as the seventh does
	ninth    = "a7efa5c0" // likewise, with more in its follower's report
	tenth    = "b1cd761c" // the last release whose users have a signing secret
	eleventh = "fe7f6968" // adds the journal, and hashed tokens
)

// open starts the current version on the stored cluster, with the release's settings.
func open(t *testing.T, release string, withDataDir bool, opts ...cluster.Option) *stored {
	t.Helper()
	c := unpack(t, release, append(opts, cluster.WithCA(), cluster.EtcdAPI())...)
	if !withDataDir {
		must(t, os.RemoveAll(c.node.DataDir))
	}

	// A node must keep its addresses, so the stored registration gets the ones that are free here.
	registration := filepath.Join(c.Bucket.Dir, "nodes", nodeID+".json")
	b, err := os.ReadFile(registration)
	must(t, err)
	b = bytes.ReplaceAll(b, []byte("127.0.0.1:25510"), []byte(c.node.ClientAddr))
	b = bytes.ReplaceAll(b, []byte("127.0.0.1:25511"), []byte(c.node.PeerAddr))
	must(t, os.WriteFile(registration, b, 0o600))

	c.node.Start("--with-elector").AwaitActive()
	c.client = c.node.Client()
	return c
}

func unpack(t *testing.T, release string, opts ...cluster.Option) *stored {
	t.Helper()
	c := &stored{Cluster: cluster.New(t, append(opts, cluster.InDirectory(), cluster.Named(clusterID))...)}
	if out, err := exec.Command("tar", "-xzf", "testdata/"+release+".tar.gz", "-C", c.Dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.node = c.Node(nodeID)
	c.node.DataDir = c.Path("data-1")
	return c
}

// TestStoredCluster checks that the cluster returns the recorded responses and accepts new writes, both with its data
// directory and from the bucket alone.
func TestStoredCluster(t *testing.T) {
	for _, run := range []struct {
		release     string
		withDataDir bool
	}{
		{first, true}, {first, false}, {second, true}, {second, false}, {third, true}, {third, false},
		{fourth, true}, {fourth, false}, {fifth, true}, {fifth, false}, {sixth, true}, {sixth, false},
		{seventh, true}, {seventh, false},
		{tenth, true}, {tenth, false}, {eleventh, true}, {eleventh, false},
	} {
		t.Run(fmt.Sprintf("%s, with its data directory: %v", run.release, run.withDataDir), func(t *testing.T) {
			t.Parallel()
			c := open(t, run.release, run.withDataDir)
			c.checkRange(t, "now.json", 0)
			c.checkRange(t, "at85.json", 85)
			c.checkWatch(t, "watch.json", 75)
			if run.release != first {
				c.checkUsersAndLeases(t, "users-and-leases.txt")
			}
			c.checkWrite(t)
			c.node.Stop()
		})
	}
}

// TestRescuedCluster: a released version's data directory alone is enough for a new bucket.
func TestRescuedCluster(t *testing.T) {
	for _, release := range []string{first, second, third, fourth, fifth, sixth, seventh, tenth, eleventh} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			c := unpack(t, release, cluster.WithCA(), cluster.EtcdAPI())
			must(t, os.RemoveAll(c.Bucket.Dir))
			c.Ctl("rescue", "--from-data-dir", c.node.DataDir, "--into-config", c.ConfigFile())
			must(t, os.RemoveAll(c.node.DataDir))
			c.node.Start("--with-elector").AwaitActive()
			c.client = c.node.Client()
			c.checkRange(t, "now.json", 0)
			if release != first {
				c.checkUsersAndLeases(t, "users-and-leases.txt")
			}
		})
	}
}

// everything is the range of all keys.
var everything = []byte{0}

func (c *stored) checkRange(t *testing.T, file string, revision int64) {
	t.Helper()
	var want pb.RangeResponse
	c.read(t, file, &want)
	got, err := c.client.KV.Range(t.Context(), &pb.RangeRequest{Key: everything, RangeEnd: everything, Revision: revision})
	must(t, err)
	if got.Count != want.Count {
		t.Errorf("%s: %d keys, want %d", file, got.Count, want.Count)
	}
	same(t, file, got.Kvs, want.Kvs)
}

func (c *stored) checkWrite(t *testing.T) {
	t.Helper()
	put, err := c.client.KV.Put(t.Context(), &pb.PutRequest{Key: []byte("new"), Value: []byte("v")})
	must(t, err)
	if got, err := c.client.Get(t.Context(), "new"); err != nil || got.Count != 1 || got.Kvs[0].ModRevision != put.Header.Revision {
		t.Errorf("a new key, written at %d: %v, %v", put.Header.Revision, got, err)
	}
}

func (c *stored) checkWatch(t *testing.T, file string, from int64) {
	t.Helper()
	b, err := os.ReadFile(c.Path(file))
	must(t, err)
	var want []*mvccpb.Event
	for d := json.NewDecoder(bytes.NewReader(b)); d.More(); { // one document for each response
		var response struct{ Events []*mvccpb.Event }
		must(t, d.Decode(&response))
		want = append(want, response.Events...)
	}
	w, err := c.client.Watch.Watch(t.Context())
	must(t, err)
	must(t, w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: everything, RangeEnd: everything, StartRevision: from, PrevKv: true,
	}}}))
	var got []*mvccpb.Event
	for len(got) < len(want) {
		r, err := w.Recv()
		must(t, err)
		if r.Canceled {
			t.Fatalf("the watch was cancelled: %v", r)
		}
		got = append(got, r.Events...)
	}
	same(t, file, got, want)
}

// checkUsersAndLeases compares user u, role t and the list of leases with etcdctl's recorded output.
func (c *stored) checkUsersAndLeases(t *testing.T, file string) {
	t.Helper()
	conn := c.node.ClientAs(c.AdminCerts).Conn
	user, err := pb.NewAuthClient(conn).UserGet(t.Context(), &pb.AuthUserGetRequest{Name: "u"})
	must(t, err)
	role, err := pb.NewAuthClient(conn).RoleGet(t.Context(), &pb.AuthRoleGetRequest{Role: "t"})
	must(t, err)
	leases, err := pb.NewLeaseClient(conn).LeaseLeases(t.Context(), &pb.LeaseLeasesRequest{})
	must(t, err)

	got := fmt.Sprintf("User: u\nRoles: %s\nRole t\n", strings.Join(user.Roles, " "))
	for _, access := range []string{"Read", "Write"} {
		got += "KV " + access + ":\n"
		for _, p := range role.Perm {
			if strings.Contains(p.PermType.String(), strings.ToUpper(access)) {
				got += fmt.Sprintf("\t[%s, %s) (prefix %[1]s)\n", p.Key, p.RangeEnd)
			}
		}
	}
	got += fmt.Sprintf("found %d leases\n", len(leases.Leases))
	for _, l := range leases.Leases {
		got += fmt.Sprintf("%016x\n", l.ID)
	}
	want, err := os.ReadFile(c.Path(file))
	must(t, err)
	if got != string(want) {
		t.Errorf("%s:\ngot  %q\nwant %q", file, got, want)
	}
}

func (c *stored) read(t *testing.T, file string, answer any) {
	t.Helper()
	b, err := os.ReadFile(c.Path(file))
	must(t, err)
	must(t, json.Unmarshal(b, answer))
}

func same[M fmt.Stringer](t *testing.T, file string, got, want []M) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i].String() != want[i].String() {
			t.Errorf("%s: from the %dth of %d on:\ngot  %v\nwant %v", file, i+1, len(want), got[min(i, len(got)):], want[min(i, len(want)):])
			return
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
