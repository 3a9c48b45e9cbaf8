//go:build linux

// Package released keeps two promises to whoever runs a released version of Netsy: what they
// name in their scripts, units, dashboards and programs is still there (testdata/surface.txt),
// and what their cluster has stored opens and answers as it did.
package released

import (
	"os"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) {
	os.Exit(proc.Main(m))
}
