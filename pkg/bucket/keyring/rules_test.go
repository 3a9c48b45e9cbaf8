package keyring

import (
	"errors"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
)

// allCases calls fn with every combination of n booleans.
func allCases(n int, fn func(is []bool)) {
	for bits := range 1 << n {
		is := make([]bool, n)
		for i := range is {
			is[i] = bits>>i&1 == 1
		}
		fn(is)
	}
}

var key1, key2, key3, key4 = datafile.KeyID{1}, datafile.KeyID{2}, datafile.KeyID{3}, datafile.KeyID{4}

// A version follows another one exactly if it has none of the faults, whatever else has changed.
func TestFollows(t *testing.T) {
	older := &Document{ID: "a", Seq: 5, Active: key2, EncryptedFrom: 7, PlainRetired: true,
		DataKeys: []DataKey{{ID: key1, Retired: true}, {ID: key2}}, Signers: []Signer{{Public: []byte{1}}, {Public: []byte{2}}}}
	changes := []func(*Document){
		func(d *Document) { d.DataKeys, d.Next = append(d.DataKeys, DataKey{ID: key3}), key3 },
		func(d *Document) { d.Signers = append(d.Signers, Signer{Public: []byte{3}}) },
		func(d *Document) { d.DataKeys[1].Retired = true },
	}
	faults := []func(*Document){
		func(d *Document) { d.ID = "b" },
		func(d *Document) { d.Seq = 5 },
		func(d *Document) { d.Signers[1].Public = []byte{9} },
		func(d *Document) { d.Signers = d.Signers[:1] },
		func(d *Document) { d.DataKeys[1].ID = key4 },
		func(d *Document) { d.DataKeys[0].Retired = false },
		func(d *Document) { d.DataKeys = d.DataKeys[:1] },
		func(d *Document) { d.Active = datafile.KeyID{} },
		func(d *Document) { d.EncryptedFrom = 8 },
		func(d *Document) { d.EncryptedFrom = 0 },
		func(d *Document) { d.PlainRetired = false },
	}
	allCases(len(changes)+len(faults), func(is []bool) {
		d, want := older.successor(), true
		for i, change := range append(changes[:len(changes):len(changes)], faults...) {
			if is[i] {
				change(d)
				want = want && i < len(changes)
			}
		}
		if d.Follows(older) != want {
			t.Fatalf("%+v: want %v", d, want)
		}
	})
}

func TestBeginning(t *testing.T) {
	for tr, want := range map[traces]begin{
		{}: beginEncrypted, {history: true}: beginOnPlainHistory, {cluster: true}: beginPending, {cluster: true, history: true}: beginPending,
	} {
		if got := beginning(tr); got != want {
			t.Errorf("%+v: %v, want %v", tr, got, want)
		}
		if tr.encrypted = "an object"; beginning(tr) != beginNever {
			t.Errorf("%+v: a new keyring is made", tr)
		}
	}
}

func TestSwitchOnBlockers(t *testing.T) {
	allCases(13, func(is []bool) {
		p := processes{nodes: []registry.Node{{NodeID: "a", HasKey: is[0]}, {NodeID: "b", HasKey: is[1]}}}
		p.clock.Saw(time.Unix(1e6, 0))
		if is[2] {
			p.cluster = &registry.Cluster{Primary: registry.NodeRef{NodeID: map[bool]string{true: "a", false: "gone"}[is[3]]}}
		}
		if !is[4] {
			p.unknown = []error{errors.New("damaged")}
		}
		if p.elector.HasKey = is[5]; is[6] {
			p.elector.LeaderID = "e"
		}
		if p.compactor.exists, p.compactor.HasKey = is[7], is[8]; is[9] {
			p.compactor.Modified = p.clock.Reached()
		}
		want := is[0] && is[1] && is[2] && is[3] && is[4] && is[5] && is[6] && (!is[7] || is[8] || !is[9])
		if p.gone = []registry.Node{{NodeID: "c", HasKey: is[10]}}; is[11] {
			p.gone[0].Modified = p.clock.Reached()
		}
		want = want && (is[10] || !is[11] || is[12])
		if got := switchOnBlockers(p, is[12]); (len(got) == 0) != want {
			t.Fatalf("%v: %q", is, got)
		}
	})
}

func TestActivationBlockers(t *testing.T) {
	d := &Document{Seq: 6, Next: key2, DataKeys: []DataKey{{ID: key1, Seq: 1}, {ID: key2, Seq: 5}}}
	for seq := range int64(8) {
		for _, staged := range []time.Duration{0, stagingTimeout - 1, stagingTimeout} {
			if got := activationBlockers(d, []Holder{{Seq: 6}, {Seq: seq}}, staged); (len(got) == 1) != (seq < 5 && staged < stagingTimeout) {
				t.Errorf("seq %d after %v: %v", seq, staged, got)
			}
		}
		if err := mayChange(d, []Holder{{Seq: seq}}); (err != nil) != (seq > 6) {
			t.Errorf("seq %d: %v", seq, err)
		}
	}
}

func TestMayRetireMaster(t *testing.T) {
	pick := map[bool]string{true: "a", false: "b"}
	allCases(4, func(is []bool) {
		d := &Document{Masters: []MasterKey{{ID: "a"}, {ID: "b"}}}
		if is[0] {
			d.Masters = d.Masters[:1]
		}
		err := mayRetireMaster(d, d.Masters[0], pick[is[1]], []Holder{{Master: pick[is[2]]}, {Master: pick[is[3]]}})
		if errors.Is(err, ErrNeeded) != (is[0] || is[1] || is[2] || is[3]) {
			t.Errorf("%v: %v", is, err)
		}
	})
}

func TestMayRetireData(t *testing.T) {
	for _, id := range []datafile.KeyID{{}, key1, key2, key3} {
		allCases(10, func(is []bool) {
			d, holder := &Document{}, Holder{Writes: key1}
			if is[0] {
				d.Active = key2
			}
			if is[1] {
				d.Next = key3
			}
			if is[2] {
				d.EncryptedFrom = 5
			}
			if is[3] {
				holder.Writes = key2
			}
			use := Use{Chunks: is[4], Bootstrap: is[5], Copy: is[6]}
			if is[7] {
				use.Snapshots = 2
			}
			if is[8] {
				use.Pins = []PinUse{{Name: "p"}}
			}
			if is[9] {
				use.Unreadable = []string{"chunk"}
			}
			unused := !is[4] && !is[5] && !is[6] && !is[7] && !is[8] && !is[9]
			old := id == key1 || id == key3 && !is[1] || id.IsZero() && is[2]
			if err := mayRetireData(d, id, []Holder{holder}, use); (err == nil) != (is[0] && is[3] && unused && old) {
				t.Fatalf("%s, %v: %v", id, is, err)
			}
		})
	}
}
