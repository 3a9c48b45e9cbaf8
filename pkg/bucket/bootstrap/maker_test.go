package bootstrap

import "testing"

func TestEndsWithJump(t *testing.T) {
	for maker, want := range map[string]bool{
		Maker("restore", 6): true, // an import names the epoch of its start, and jumps later
		Maker("restore", 7): true,
		Maker("restore", 8): false,
		"compactor":         false,
		"":                  false,
	} {
		if got := EndsWithJump(maker, 7); got != want {
			t.Errorf("%q with records of epoch 7: got %v, want %v", maker, got, want)
		}
	}
}
