package admission

import "testing"

// TestDecide holds the verdict on every combination of facts against what operators are promised.
func TestDecide(t *testing.T) {
	for i := range 64 * 4 * 3 {
		is := func(bit int) bool { return i>>bit&1 == 1 }
		f := facts{
			node: is(0), hasKey: is(1), diskEncrypted: is(2), cluster: is(3), records: is(4), knowsName: is(5),
			disk: disk(i >> 6 % 4), encryption: encryption(i >> 8),
		}
		blank := f.disk == diskEmpty && !f.diskEncrypted
		for _, promise := range []struct {
			text           string
			when, admitted bool
		}{
			{"a node restarts in its own bucket", f.disk == diskOwn, true},
			{"a node runs in an emptied bucket, so that it can be rebuilt", !f.cluster && !f.records, true},
			{"a node runs beside a history without records", !f.records && !f.hasKey && !f.diskEncrypted, true},
			{"a new node without a key is left to the keyring", blank && !f.hasKey, true},
			{"a new node brings its key where encryption is wanted", blank && f.encryption != off, true},
			{"the first node encrypts an imported history", blank && !f.cluster, true},
			{"a pod is restarted with a key and an empty disk", blank && f.knowsName, true},
			{"a node of the first release is upgraded", f.disk == diskUnnamed && f.knowsName && !f.diskEncrypted, true},
			{"electors and compactors get the key first", blank && !f.node, true},
			{"another cluster's disk stays out", f.disk == diskOther && f.records, false},
			{"another cluster's keyring stays out", f.diskEncrypted && f.disk != diskOwn && f.encryption != on && (f.cluster || f.records), false},
			{"a newcomer's key begins nothing", f.node && f.hasKey && f.cluster && f.encryption == off && f.disk != diskOwn && !f.knowsName, false},
			{"nor does the key of another cluster's namesake", f.node && f.hasKey && f.cluster && f.encryption == off && f.disk == diskOther, false},
		} {
			if promise.when && (decide(f) == admit) != promise.admitted {
				t.Errorf("%s: verdict %d on %+v", promise.text, decide(f), f)
			}
		}
	}
}
