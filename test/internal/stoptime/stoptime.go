// Package stoptime reports how long a node may take to stop. It reads the timeouts from pkg/node's source, so that
// tests can keep the systemd units, the chart and the compose file consistent with them.
package stoptime

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// Trying returns how long a stopping node tries to make the cluster independent of its disk.
func Trying(t testing.TB) time.Duration {
	t.Helper()
	return constant(t, "options.go", "defaultStopTimeout")
}

// Node returns the longest time that a node's own shutdown takes: [Trying], and then drainTimeout for open calls, and
// leaveTimeout.
func Node(t testing.TB) time.Duration {
	t.Helper()
	return Trying(t) + constant(t, "options.go", "drainTimeout") + constant(t, "shutdown.go", "leaveTimeout")
}

// constant reads a constant of the form n * time.Second.
func constant(t testing.TB, file, name string) time.Duration {
	t.Helper()
	root, err := tools.Root()
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(filepath.Join(root, "pkg/node", file))
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`\b` + name + ` += (\d+) \* time\.Second`).FindSubmatch(source)
	if match == nil {
		t.Fatalf("pkg/node/%s has no %s in seconds", file, name)
	}
	n, _ := strconv.Atoi(string(match[1]))
	return time.Duration(n) * time.Second
}
