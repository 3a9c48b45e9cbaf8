package admission

import "testing"

// TestDecide checks the verdict for every combination of facts against the guarantees given to operators.
func TestDecide(t *testing.T) {
	for i := range 1 << 15 {
		is := func(bit int) bool { return i>>bit&1 == 1 }
		f := facts{
			node: is(0), hasKey: is(1), diskEncrypted: is(2), cluster: is(3), records: is(4), registered: is(5),
			otherOwner: is(6), etcdFiles: is(7), seeded: is(4) && is(8), rolledBack: is(9),
			disk: disk(i >> 10 % 4), encryption: encryption(i >> 12 % 4), writes: is(4) && is(14),
		}
		v := decide(f)
		ours := f.disk != diskEmpty && !f.otherOwner
		blank := f.disk == diskEmpty && !f.diskEncrypted && !f.otherOwner && (!f.etcdFiles || f.writes)
		unwanted := f.node && f.hasKey && f.cluster && f.encryption < requested
		for _, promise := range []struct {
			text           string
			when, admitted bool
		}{
			{"a node restarts in its own bucket", ours && f.disk == diskOwn && (!f.diskEncrypted || f.encryption != off), true},
			{"a node runs in a bucket that was rolled back", ours && f.disk == diskOwn && f.rolledBack, true},
			{"a node runs in an emptied bucket", ours && f.disk == diskUnnamed && !f.cluster && !f.records && f.hasKey == f.diskEncrypted, true},
			{"a node runs on a history without records", ours && !f.records && !f.hasKey && !f.diskEncrypted, true},
			{"a new node without a key is left to the keyring", blank && !f.hasKey, true},
			{"a new node brings its key where encryption is wanted", blank && f.encryption >= requested, true},
			{"the first node encrypts an imported history", blank && !f.cluster, true},
			{"a pod is restarted with a key and an empty disk", blank && f.registered, true},
			{"a node restarts after the first release, or in a rebuild", ours && f.disk == diskUnnamed && f.cluster && f.registered && !f.diskEncrypted, true},
			{"electors and compactors get the key first", blank && !f.node, true},
			{"another cluster's disk stays out", f.disk == diskOther && f.records, false},
			{"an old disk doesn't keep a restored cluster from beginning", f.disk == diskUnnamed && f.seeded && !f.registered, false},
			{"another node's disk stays out", f.otherOwner, false},
			{"no empty cluster begins on etcd's data", f.etcdFiles && f.disk == diskEmpty && !f.writes, false},
			{"another cluster's keyring stays out", f.diskEncrypted && f.disk != diskOwn && f.encryption != on && (f.cluster || f.records), false},
			{"no node brings a keyring home", f.diskEncrypted && f.cluster && f.encryption == off && !f.rolledBack, false},
			{"no plain node makes one elsewhere", f.disk == diskUnnamed && f.hasKey && !f.diskEncrypted && !f.cluster && f.encryption != on, false},
			{"a newcomer's key begins nothing", unwanted && f.disk != diskOwn && !f.registered, false},
			{"nor does the key of another cluster's node with the same id", unwanted && f.disk == diskOther, false},
		} {
			if promise.when && (v == admit || v == admitWithoutKey) != promise.admitted {
				t.Fatalf("%s: verdict %d on %+v", promise.text, v, f)
			}
		}
		if blank && (v == admitWithoutKey) != (!f.node && f.hasKey && f.cluster && f.encryption == off) {
			t.Fatalf("only nodes make a plain cluster's keyring: verdict %d on %+v", v, f)
		}
	}
}
