package protocol

import (
	"slices"
	"testing"
)

// The rows of released versions must never change.
func TestWhatVersionsCanDo(t *testing.T) {
	released := map[Version][]Feature{
		0: nil,
		1: nil,
		2: {Leases, Users},
		3: {Leases, Users, Reservations, DeferredSeals},
		4: {Leases, Users, Reservations, DeferredSeals, RecordedSettings, CopyBeforeElection},
	}
	for _, features := range added {
		for _, f := range features {
			for v, can := range released {
				if got, want := v.Can(f), slices.Contains(can, f); got != want {
					t.Errorf("version %d can %s: got %t, want %t", v, f, got, want)
				}
			}
			if !Current.Can(f) || !(Current + 1).Can(f) {
				t.Errorf("want the current and later versions to %s", f)
			}
		}
	}
	if Current.Can("do what no row lists") {
		t.Error("want no version to have a feature that the table lacks")
	}
}
