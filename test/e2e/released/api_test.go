//go:build linux

package released

import (
	"os/exec"
	"testing"
)

// TestAPI checks that Go programs written against a released commit still compile and run.
func TestAPI(t *testing.T) {
	releases := "all"
	if testing.Short() {
		releases = "latest"
	}
	if out, err := exec.CommandContext(t.Context(), "./api.sh", releases).CombinedOutput(); err != nil {
		t.Fatalf("api.sh: %v\n%s", err, out)
	}
}
