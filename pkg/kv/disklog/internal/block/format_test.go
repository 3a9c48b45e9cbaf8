package block

import (
	"errors"
	"fmt"
	"testing"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// FuzzBlock checks that no input makes a decoder panic, and that repacking a valid block preserves its contents.
func FuzzBlock(f *testing.F) {
	var (
		keys   KeyPacker
		values ValuePacker
	)
	for rev := record.Revision(1); rev <= 5; rev++ {
		r := record.Record{Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "k%d", rev), Value: []byte("v"), LeaderID: "n1"}
		e, _ := EntryOf(&r)
		keys.add(&e)
		values.add(fragment{pos: e.Pos, compressed: r.Revision == 2, bytes: r.Value})
	}
	f.Add(keys.take()[0].Data)
	f.Add(values.take()[0].Data)
	entriesOf := func(blocks []Block) (recs []*record.Record) {
		for _, b := range blocks {
			d := decoder{rest: b.Data}
			for e := new(Entry); d.nextEntry(e); {
				recs = append(recs, e.record(nil))
			}
		}
		return recs
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		blocks, keep := []Block{{Data: data}}, func(kvbase.Pos) bool { return false }
		if _, err := PackValues(blocks, keep); err != nil && !errors.Is(err, sqlfile.ErrCorrupt) {
			t.Fatal(err)
		}
		packed, err := packKeys(blocks, keep)
		if err != nil && !errors.Is(err, sqlfile.ErrCorrupt) || err == nil && len(entriesOf(packed)) != len(entriesOf(blocks)) {
			t.Fatal(err)
		}
	})
}

func TestUndecodableValueIsDamage(t *testing.T) {
	_, err := fragment{pos: kvbase.FirstOf(1), compressed: true, bytes: []byte{100, 1}}.value(nil)
	if !errors.Is(err, sqlfile.ErrCorrupt) {
		t.Errorf("got %v, want sqlfile.ErrCorrupt", err)
	}
}
