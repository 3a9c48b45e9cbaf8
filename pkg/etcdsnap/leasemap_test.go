package etcdsnap

import (
	"maps"
	"testing"

	"github.com/netsy-io/netsy/pkg/record"
)

// TestKeptLeasesGoBothWays checks that any lease that a server can grant survives an import and an export, with its id
// and keys.
func TestKeptLeasesGoBothWays(t *testing.T) {
	const year, idle, negative, checkpointed, brief = 0x1234, 5, -7, 1 << 62, 9
	d := &database{
		entries: []entry{putAt(2, 0, "a", "", 2, 1, year), putAt(3, 0, "b", "", 3, 1, negative), putAt(4, 0, "c", "", 4, 1, 99)},
		leases:  []etcdLease{{year, 31_536_000, 0}, {idle, maxEtcdTTL, 0}, {negative, 60, 0}, {checkpointed, 60, 10}, {brief, 0, 0}},
	}
	want := map[int64]int64{year: 31_536_000, idle: maxEtcdTTL, negative: 60, checkpointed: 60, brief: 2}
	path := d.write(t)
	for round := range 2 {
		f, err := Open(t.Context(), path, OpenOptions{})
		check(t, err)
		plan, err := f.Plan(t.Context())
		check(t, err)
		o := Options{Now: importedAt, KeepLeases: true}
		var recs []record.Record
		ttls, held := map[int64]int64{}, map[string]int64{}
		s, err := f.Convert(t.Context(), plan, o, func(r *record.Record) error {
			if id, ttl, ok := record.ParseLease(r); ok {
				ttls[id] = ttl
			} else if r.Lease != 0 {
				held[string(r.Key)] = r.Lease
			}
			recs = append(recs, *r)
			return nil
		})
		check(t, err)
		if !maps.Equal(ttls, want) || !maps.Equal(held, map[string]int64{"a": year, "b": negative}) || s.Leases != 5 || s.LeasesLeftOut != 0 {
			t.Fatalf("round %d: leases %v, keys %v, %+v", round, ttls, held, s)
		}
		earlier := &slice{recs: recs}
		earlier.header.Purged = plan.Purged
		check(t, f.Same(t.Context(), plan, o, earlier))
		check(t, f.Close())
		path, _ = exported(t, plan.Purged, recs)
	}
}

// TestLeasesWithoutKeysAreCounted checks that, when leases get new ids, unused ones are dropped and counted.
func TestLeasesWithoutKeysAreCounted(t *testing.T) {
	s, _ := mustConvert(t, &database{entries: []entry{putAt(2, 0, "a", "", 2, 1, 5)}, leases: []etcdLease{{5, 60, 0}, {6, 60, 0}}})
	if s.Leases != 1 || s.LeasesLeftOut != 1 {
		t.Errorf("%+v", s)
	}
}
