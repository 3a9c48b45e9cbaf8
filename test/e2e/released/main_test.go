//go:build linux

// Package released tests compatibility with released versions of Netsy. Every name that scripts, units, dashboards and
// programs may rely on must still exist (testdata/surface.txt), and stored data must open and yield the same responses.
package released

import (
	"os"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) {
	os.Exit(proc.Main(m))
}
