package registry

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// TestMissingExhaustively checks when a starting Primary must assume that acknowledged writes were lost.
func TestMissingExhaustively(t *testing.T) {
	x, y := NodeRef{"x", "1"}, NodeRef{"y", "1"}
	wiped := NodeRef{"x", "2"}
	for _, mode := range []Mode{ModeObjectStorage, ModeQuorum} {
		for _, voters := range [][]NodeRef{nil, {x}, {y}, {wiped}, {x, y}} {
			for _, local := range []*Local{nil, {Node: x, Epoch: 5, Window: time.Second}} {
				for _, self := range []NodeRef{x, y, wiped} {
					for _, epoch := range []record.Epoch{4, 5, 6} {
						d := Durability{Mode: mode, Voters: voters, Local: local}
						inForce := mode == ModeQuorum && local != nil && len(voters) == 1 && voters[0] == x
						want := local != nil && !inForce && self != x && epoch <= 5
						l, ok := d.Missing(self, record.Pos{Epoch: epoch, Revision: 70})
						if ok != want || ok && (l != Loss{Node: x, After: 70, Until: 70 + MostAhead}) || !ok && l != (Loss{}) {
							t.Errorf("%s, voters %v, local %v, %s begins at epoch %d: %+v, %t", mode, voters, local, self, epoch, l, ok)
						}
						if (d.Alone() != nil) != inForce || (d.Shown() == ModeLocal) != inForce {
							t.Errorf("%+v: in force: %v, shown as %s", d, d.Alone(), d.Shown())
						}
					}
				}
			}
		}
	}
}

// releasedDurability is Durability as the first release reads and writes it.
type releasedDurability struct {
	Mode   Mode      `json:"mode"`
	Quorum int       `json:"quorum"`
	Voters []NodeRef `json:"voters"`
}

// The local field survives every kind of write, and is removed when the mode changes. Releases that don't know it see a
// quorum of one voter.
func TestLocalInTheDocument(t *testing.T) {
	r := New(memstore.New(nil), "c1")
	if _, err := r.EnsureCluster(t.Context(), QuorumMajority); err != nil {
		t.Fatal(err)
	}
	x := NodeRef{"x", "1"}
	change := func(fn func(*Cluster)) Cluster {
		t.Helper()
		if _, err := r.UpdateCluster(t.Context(), func(c *Cluster) error { fn(c); return nil }); err != nil {
			t.Fatal(err)
		}
		c, err := r.Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	local := Local{Node: x, Epoch: 1, Window: 5 * time.Second, AcceptLossAfter: time.Minute}
	c := change(func(c *Cluster) {
		c.Epoch, c.Primary = 1, x
		c.Durability = Durability{Mode: ModeQuorum, Voters: []NodeRef{x}, Local: &local}
	})
	if l := c.Durability.Alone(); l == nil || *l != local {
		t.Fatalf("%+v", c.Durability)
	}
	var old releasedDurability
	if err := json.Unmarshal(marshal(c.stored.Durability), &old); err != nil || old.Mode != ModeQuorum || old.Quorum != 0 || len(old.Voters) != 1 || old.Voters[0] != x {
		t.Errorf("released versions read %+v, %v", old, err)
	}
	if c = change(func(c *Cluster) { c.Epoch++ }); c.Durability.Alone() == nil {
		t.Error("an election took it away")
	}
	for _, voters := range [][]NodeRef{nil, {{"y", "1"}}} {
		d := c.Durability.WithoutDisk(voters)
		if err := d.validate(); err != nil || d.Alone() != nil || d.Local == nil || d.Local == c.Durability.Local || len(d.Voters) != len(voters) {
			t.Errorf("%+v, %v", d, err)
		}
	}
	loss := Loss{Node: x, After: 7, Until: 9, At: time.Unix(1, 0).UTC()}
	c = change(func(c *Cluster) {
		c.Durability, c.Loss = Durability{Mode: ModeObjectStorage, Voters: []NodeRef{x}}, loss
	})
	if c.Durability.Local != nil || c.Loss != loss {
		t.Errorf("%+v, %+v", c.Durability, c.Loss)
	}
	if c = change(func(*Cluster) {}); c.Loss != loss {
		t.Errorf("%+v", c.Loss)
	}
	for name, bad := range map[string]func(*Cluster){
		"no window":       func(c *Cluster) { l := local; l.Window = 0; c.Durability.Local = &l },
		"no node":         func(c *Cluster) { l := local; l.Node = NodeRef{}; c.Durability.Local = &l },
		"a loss backward": func(c *Cluster) { c.Loss = Loss{After: 9, Until: 7} },
	} {
		if _, err := r.UpdateCluster(t.Context(), func(c *Cluster) error { bad(c); return nil }); err == nil {
			t.Errorf("%s: written", name)
		}
	}
}
