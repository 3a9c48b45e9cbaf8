//go:build linux

package asetcd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestMembers grows a cluster as kubeadm does, and shrinks it again. Each disk is deleted as soon as its member's removal
// is answered, while the last writes are on disks alone.
func TestMembers(t *testing.T) {
	t.Parallel()
	ctx, bucket := within(t), cluster.Directory(t)
	a, b, c := newMember(t, "A.example", bucket.URL()), newMember(t, "b", bucket.URL()), newMember(t, "c", bucket.URL())
	b.start("--initial-cluster-state=existing").ends(1, "holds no cluster")
	a.start().ready()
	ids := map[*member]uint64{a: idOf(ctx, a)}
	if _, err := a.client().MemberRemove(ctx, ids[a]); !errors.Is(err, rpctypes.ErrMemberNotEnoughStarted) {
		t.Fatalf("removing the only member: %v", err)
	}
	ids[b], ids[c] = join(ctx, a, b), join(ctx, b, c)
	wantMembers(ctx, c, a, b, c)
	if _, err := c.client().MemberAdd(ctx, []string{b.peerAt}); !errors.Is(err, rpctypes.ErrPeerURLExist) {
		t.Fatalf("adding a member twice: %v", err)
	}

	written := 0
	write := func(at *member) {
		for client, end := at.client(), written+20; written < end; written++ {
			proc.Until(t, ctx, "a write", func(ctx context.Context) error {
				_, err := client.Put(ctx, fmt.Sprint("key", written), "v")
				return err
			})
		}
	}
	remove := func(through, m *member) {
		t.Helper()
		resp, err := through.client().MemberRemove(ctx, ids[m])
		must(t, err)
		var state cluster.State
		must(t, bucket.ReadJSON("cluster.json", &state))
		if d := state.Durability; d.Mode == "quorum" && len(d.Voters) > len(resp.Members) {
			t.Fatalf("%s is removed, the members are %v, and the voters %v", m.name, resp.Members, d.Voters)
		}
	}

	// The Primary removes itself, and stays out until it is added again.
	write(b)
	if status, err := a.client().Status(ctx, a.url()); err != nil || status.Leader != ids[a] {
		t.Logf("on this busy machine, the first member is no longer the Primary: %v, %v", status, err)
	}
	remove(a, a)
	a.ends(0, "member_removed")
	a.wipe()
	wantMembers(ctx, b, b, c)
	a.start().ends(78, "etcdctl member add A.example --peer-urls "+a.peerAt)
	if files, _ := os.ReadDir(a.dataDir()); len(files) > 0 {
		t.Errorf("the refused start has left %v, so kubeadm would not let the machine join again", files)
	}
	old := ids[a]
	write(c)
	if ids[a] = join(ctx, c, a); ids[a] == old {
		t.Fatal("a removed id is in use again")
	}
	if _, err := b.client().MemberRemove(ctx, old); !errors.Is(err, rpctypes.ErrMemberNotFound) {
		t.Fatalf("removing a member twice: %v", err)
	}

	// A replica removes itself. Then one of the last two is lost with its disk.
	write(a)
	remove(a, a)
	a.ends(0, "member_removed")
	a.wipe()
	write(b)
	b.Kill()
	b.wipe()
	write(c)
	remove(c, b)
	wantMembers(ctx, c, c)
	if got, err := c.client().Get(ctx, "key", clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || got.Count != int64(written) {
		t.Fatalf("%v, %v; want %d keys", got, err, written)
	}
	if status := c.Stop(); status != 0 {
		t.Errorf("exit status %d", status)
	}
}

// join adds m as a learner, starts it and promotes it. It returns the member's id.
func join(ctx context.Context, through, m *member) uint64 {
	t, client := m.t, through.client()
	t.Helper()
	added, err := client.MemberAddAsLearner(ctx, []string{m.peerAt})
	must(t, err)
	id := added.Member.ID
	if !slices.ContainsFunc(added.Members, func(l *pb.Member) bool { return l.ID == id && l.Name == "" && l.IsLearner }) {
		t.Fatalf("the list lacks a learner that has not started: %v", added.Members)
	}
	if _, err := client.MemberPromote(ctx, id); !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
		t.Fatalf("promoting a learner that has not started: %v", err)
	}
	m.start("--initial-cluster-state=existing")
	m.Await(ctx, "is promoted", func(ctx context.Context) error {
		_, err := client.MemberPromote(ctx, id)
		return err
	})
	if own := idOf(ctx, m.ready()); own != id {
		t.Fatalf("%s was added as %x, and calls itself %x", m.name, id, own)
	}
	return id
}

func idOf(ctx context.Context, m *member) uint64 {
	m.t.Helper()
	status, err := m.client().Status(ctx, m.url())
	must(m.t, err)
	return status.Header.MemberId
}

func wantMembers(ctx context.Context, at *member, members ...*member) {
	at.t.Helper()
	list, err := at.client().MemberList(ctx)
	must(at.t, err)
	var got, want []string
	for _, m := range list.Members {
		got = append(got, fmt.Sprint(m.Name, m.PeerURLs, m.ClientURLs, m.IsLearner))
	}
	for _, m := range members {
		want = append(want, fmt.Sprint(m.name, []string{m.peerAt}, []string{m.url()}, false))
	}
	if !slices.Equal(got, want) {
		at.t.Fatalf("the members are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
