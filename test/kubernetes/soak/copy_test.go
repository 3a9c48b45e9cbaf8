package soak

import (
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// checkCopy checks that every node has the same keys, and that a cluster restored from the second bucket has them too.
// It kills the nodes.
func (f *fleet) checkCopy() {
	t := f.t
	want := readAll(t, f.survivor, 0)
	revision := want.Header.Revision // leases keep expiring after this revision
	checkSameKeys(t, f.older, want)
	checkSameKeys(t, f.newer, want)

	restored := cluster.New(t, cluster.InDirectory())
	restored.UseKey(f.Key)
	if !eventually(t, "the copy restores", func() error {
		return f.ctl("restore", "--bucket", f.copy.URL(), "--at", fmt.Sprint(revision), "--keep-revisions",
			"--into", restored.Bucket.URL())
	}) {
		return
	}
	t.Log(f.TryCtl("status").Stdout)
	f.KillAll()
	node := restored.Node("restored").Start()
	node.AwaitActive()
	checkSameKeys(t, node, want)
	t.Log(f.Ctl("bucket", "verify", "--bucket", f.copy.URL()))
}

// checkSameKeys compares keys, values, revisions, versions and leases.
func checkSameKeys(t *testing.T, m *cluster.Member, want *clientv3.GetResponse) {
	got := readAll(t, m, want.Header.Revision)
	if len(got.Kvs) != len(want.Kvs) {
		t.Errorf("%s has %d keys, want %d", m, len(got.Kvs), len(want.Kvs))
		return
	}
	for i, kv := range got.Kvs {
		if kv.String() != want.Kvs[i].String() {
			t.Errorf("%s has %v, want %v", m, kv, want.Kvs[i])
			return
		}
	}
	t.Logf("%s has the same %d keys at revision %d", m, len(got.Kvs), want.Header.Revision)
}

func readAll(t *testing.T, m *cluster.Member, revision int64) (all *clientv3.GetResponse) {
	client := m.Etcd()
	if !eventually(t, m.ID+" lists its keys", func() (err error) {
		ctx, cancel := proc.WithTimeout(t.Context(), proc.EventTimeout)
		defer cancel()
		all, err = client.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(revision))
		return err
	}) {
		t.FailNow()
	}
	return all
}
