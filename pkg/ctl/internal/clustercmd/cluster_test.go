package clustercmd_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"

	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/clustercmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func TestClusterShow(t *testing.T) {
	l := ctltest.NewLab(t)
	lock, err := l.Store.Put(t.Context(), "leader/elector.json", []byte(`{"cluster_id":"lab","leader_id":"e1","address":"h:8443","session":"s","seq":1,"write_id":"w"}`), objectstore.Always())
	l.Must(err)
	if _, err := leaderlock.Read(t.Context(), l.Store, "leader/elector.json", "lab"); err != nil {
		t.Fatal(err)
	}
	out, err := l.Run("", "show")
	l.Wants(out, err, "", "4 (elector term 0)", "n1/i-n1", "2 of the 3 voters", "e1 at h:8443", "revision 1 of epoch 4", "primary,voter", "https://n2:2378", "chunks/0000000000000000001.netsy")

	out, err = l.Run("", "show", "-o", "json")
	l.Must(err)
	var s clusterview.View
	l.Must(json.Unmarshal([]byte(out), &s))
	if len(s.Nodes) != 3 {
		t.Fatalf("got the nodes %+v, want three", s.Nodes)
	}
	testutil.Equal(t, "the epoch", s.Epoch, 4)
	testutil.Equal(t, "whether n1 is the Primary", s.Nodes[0].Primary, true)
	testutil.Equal(t, "whether n2 is the Primary", s.Nodes[1].Primary, false)
	testutil.Equal(t, "whether n2 is a voter", s.Nodes[1].Voter, true)
	testutil.Equal(t, "whether n3 has a member id", s.Nodes[2].MemberID != 0, true)
	testutil.Equal(t, "the leading elector", s.Elector.LeaderID, "e1")
	testutil.Equal(t, "the object log's revision", s.ObjectLog.Revision, 1)
	testutil.Equal(t, "the number of promises that an election needs", s.Durability.Promises, 2)
	if s.ObjectLog.Written == nil {
		t.Error("the object log has no time of its last write")
	}
	if len(s.Problems) != 0 {
		t.Errorf("got the problems %v, want none", s.Problems)
	}

	// Wipe a node, whose previous incarnation remains a voter, and release the elector's lock.
	l.Must(l.Registry.RegisterNode(t.Context(), registry.Node{NodeID: "n3", Incarnation: "i-new", StartCount: 1, ClientURLs: []string{"https://n3:2378"}, PeerURLs: []string{"https://" + l.Nodes["n3"].Addr}}))
	l.Must(l.Store.Delete(t.Context(), "leader/elector.json", objectstore.IfMatch(lock)))
	out, err = l.Run("", "show")
	l.Wants(out, err, "", "not registered", "i-new", "no leader")

	// Damage is reported, and hides nothing else.
	_, err = l.Store.Put(t.Context(), registry.MembersKey, []byte("{"), objectstore.Always())
	l.Must(err)
	_, err = l.Store.Put(t.Context(), registry.NodeKey("n2"), []byte("{"), objectstore.Always())
	l.Must(err)
	out, err = l.Run("", "show")
	l.Wants(out, err, "2 problems", "members.json", "nodes/n2.json", "i-new", "revision 1 of epoch 4")
}

func TestClusterShowOfNothing(t *testing.T) {
	l := ctltest.NewLab(t)
	l.Must(os.RemoveAll(l.Path("objects")))
	l.Must(os.Mkdir(l.Path("objects"), 0o755))
	out, err := l.Run("", "show")
	l.Wants(out, err, "no elector has initialized")
}

func TestClusterRecover(t *testing.T) {
	l := ctltest.NewLab(t)
	l.Start("n2", 7, nil)
	before := l.Cluster()

	out, err := l.Run("", "recover")
	l.Wants(out, err, "", "2 of the 3 voters", "refused", "replica, healthy", "revision 7 of epoch 4 (n2)", "At risk", "--accept-data-loss")
	for _, answer := range []string{"", "no\n", "y\n"} {
		out, err = l.Run(answer, "recover", "--accept-data-loss")
		l.Wants(out, err, "not confirmed", "At risk", "Type the cluster's name, lab,")
	}
	if l.Cluster().WriteID != before.WriteID {
		t.Fatal("something was written")
	}
	out, err = l.Run("lab\n", "recover", "--accept-data-loss")
	l.Wants(out, err, "", "Done: epoch 5")
	c := l.Cluster()
	testutil.Equal(t, "the epoch", c.Epoch, 5)
	testutil.Equal(t, "the mode", c.Durability.Mode, registry.ModeQuorum)
	testutil.Equal(t, "the quorum", c.Durability.Quorum, 0)
	if !c.Primary.IsZero() {
		t.Errorf("the Primary is %v, want none", c.Primary)
	}
	if voters := c.Durability.Voters; len(voters) != 1 || voters[0] != l.Nodes["n2"].Ref {
		t.Errorf("the voters are %v, want only n2", voters)
	}
	out, err = l.Run("", "recover", "--accept-data-loss", "--yes")
	l.Wants(out, err, `nothing to recover: 1 voters answer and an election needs 1`)
}

func TestClusterRecoverJSON(t *testing.T) {
	l := ctltest.NewLab(t)
	out, err := l.RunWithConfig(append(l.TLSFlags(), "cluster", "recover", "--accept-data-loss", "--yes", "-o", "json")...)
	l.Must(err)
	var got clustercmd.Loss
	l.Must(json.Unmarshal([]byte(out), &got))
	testutil.Equal(t, "whether a recovery was needed", got.Needed, true)
	testutil.Equal(t, "whether the cluster was recovered", got.Recovered, true)
	testutil.Equal(t, "the epoch", got.Epoch, 5)
	testutil.Equal(t, "the last revision that is held", got.Held.Revision, 1)
	testutil.Equal(t, "the holder of that revision", got.Held.On, "object log")
	if len(got.Nodes) != 3 {
		t.Fatalf("got the nodes %+v, want three", got.Nodes)
	}
	if n1 := got.Nodes[0]; n1.Answers || n1.Error == "" {
		t.Errorf("n1 is %+v, want an error and no answer", n1)
	}
	if c := l.Cluster(); c.Epoch != 5 || len(c.Durability.Voters) != 0 {
		t.Errorf("cluster.json is %+v, want epoch 5 and no voters", c)
	}
}

func TestClusterRecoverRefuses(t *testing.T) {
	l := ctltest.NewLab(t)
	l.Start("n2", 7, nil)
	l.Start("n3", 7, func(s *peerpb.NodeState) {
		s.Health, s.HealthReason = peerpb.Health_HEALTH_DEGRADED, "the disk is full"
	})
	before := l.Cluster()
	out, err := l.Run("", "recover", "--accept-data-loss", "--yes")
	l.Wants(out, err, "2 voters answer and an election needs 2", "n3 is degraded: the disk is full")

	l.Nodes["n2"].State.PrimaryState = peerpb.PrimaryState_PRIMARY_STATE_STARTING
	out, err = l.Run("", "recover", "--accept-data-loss", "--yes")
	l.Wants(out, err, "n2/i-n2 reports that it is the starting Primary of epoch 4")

	// A certificate that the nodes reject must not make them appear dead.
	out, err = l.Run("", "recover", "--tls-cert", l.Path("client-app.crt"), "--tls-key", l.Path("client-app.key"))
	l.Wants(out, err, "make one with netsyctl cert admin")
	if l.Cluster().WriteID != before.WriteID {
		t.Error("something was written")
	}
}

// The surviving node is too unhealthy to be elected.
func TestClusterRecoverFromIllNode(t *testing.T) {
	l := ctltest.NewLab(t)
	l.Start("n2", 7, func(s *peerpb.NodeState) { s.Health = peerpb.Health_HEALTH_DEGRADED })
	out, err := l.Run("", "recover")
	l.Wants(out, err, "", "Repair n2 first", "replica, degraded")
	l.Nodes["n2"].State.Tail.Revision = 1
	out, err = l.Run("", "recover")
	l.Wants(out, err, "", "revision 1 of epoch 4 (object log)")
	if strings.Contains(out, "Repair n") {
		t.Errorf("the object log needs no mending:\n%s", out)
	}
}

func TestClusterForget(t *testing.T) {
	l := ctltest.NewLab(t)
	l.Start("n2", 7, nil)
	out, err := l.Run("", "forget", "n2")
	l.Wants(out, err, "stop it first")
	out, err = l.Run("", "forget", "n9")
	l.Wants(out, err, `"n9" isn't registered`)
	out, err = l.Run("", "forget", "n3")
	l.Wants(out, err, "", "forgotten", "n3/i-n3")
	out, err = l.Run("", "show")
	l.Wants(out, err, "", "not registered")
	for _, want := range []string{"", `"n3" isn't registered`} { // forgetting the node again deletes the remaining document
		out, err = l.Run("", "forget", "n3")
		l.Wants(out, err, want)
	}
	if _, err := l.Registry.Node(t.Context(), "n2"); err != nil {
		t.Error(err)
	}
}
