package compactor

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

var midnight = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

// TestExhaustively tries every choice of the steps at which snapshots are written, with compactors that delete
// immediately or never.
//
// After each step it assumes that every object that any pass so far could have deleted is gone, and checks the policy's
// guarantee. Any subset of these deletions, in any order, leaves at least as much.
func TestExhaustively(t *testing.T) {
	steps := 14
	if testing.Short() {
		steps = 10
	}
	for _, c := range []struct {
		policy retentionPolicy
		step   time.Duration
	}{
		{retentionPolicy{Window: day, Days: 1}, 5 * time.Hour},
		{retentionPolicy{Window: day}, 4 * time.Hour},
		{retentionPolicy{Window: 8 * time.Hour, Days: 2}, 9 * time.Hour},
		{retentionPolicy{Window: 8 * time.Hour}, time.Hour},
		{retentionPolicy{Window: 5 * day, Days: 1}, 17 * time.Hour},
		{retentionPolicy{Days: 2}, 11 * time.Hour},
	} {
		for written := range 1 << steps {
			for _, late := range []bool{false, true} {
				live(t, c.policy, c.step, steps, written, late)
			}
		}
	}
}

// live runs one history. The revision of a snapshot is the number of its step, from 1.
func live(t *testing.T, p retentionPolicy, step time.Duration, steps, written int, late bool) {
	var all, left []datedSnapshot
	var freed record.Revision
	for i := range steps {
		now := midnight.Add(time.Duration(i) * step)
		if written>>i&1 == 1 {
			s := datedSnapshot{record.Revision(i + 1), now}
			all, left = append(all, s), append(left, s)
		}
		listed := left
		if late {
			listed = all
		}
		kept := p.Keep(listed, now)
		freed = max(freed, kept.ChunksAfter)
		left = slices.DeleteFunc(left, func(s datedSnapshot) bool {
			newest := s == all[len(all)-1] // the compactor's own rules keep at least that
			return !kept.Snapshots[s.Revision] && !newest
		})

		restorable := freed == 0 || slices.ContainsFunc(left, func(s datedSnapshot) bool {
			return s.Revision >= freed && now.Sub(s.Stored) >= p.Window
		})
		if !restorable {
			t.Fatalf("%+v, %b, step %d: chunks are freed up to %d, and no snapshot of %v begins the window", p, written, i, freed, left)
		}
		for _, s := range all {
			sameDay := func(o datedSnapshot) bool { return o.Stored.YearDay() == s.Stored.YearDay() }
			if p.Days > 0 && now.YearDay()-s.Stored.YearDay() <= p.Days && !slices.ContainsFunc(left, sameDay) {
				t.Fatalf("%+v, %b, step %d: no snapshot is left of the day of %v", p, written, i, s)
			}
		}
	}
}

// A cluster that writes a snapshot every minute keeps about a dozen, and no more than 30 hours of chunks.
func TestBusyClusterKeepsFew(t *testing.T) {
	p := retentionPolicy{Window: day, Days: 7}
	var left []datedSnapshot
	for minute := range 10 * 24 * 60 {
		now := midnight.Add(time.Duration(minute) * time.Minute)
		left = append(left, datedSnapshot{record.Revision(minute + 1), now})
		kept := p.Keep(left, now)
		left = slices.DeleteFunc(left, func(s datedSnapshot) bool { return !kept.Snapshots[s.Revision] })
		if len(left) > 12 || record.Revision(minute)-kept.ChunksAfter > 30*60 {
			t.Fatalf("minute %d: snapshots %v, chunks after %d", minute, slices.Sorted(maps.Keys(kept.Snapshots)), kept.ChunksAfter)
		}
		if minute > 8*24*60 && now.Sub(left[0].Stored) < 7*day {
			t.Fatalf("minute %d: the oldest snapshot is of %v", minute, left[0].Stored)
		}
	}
}
