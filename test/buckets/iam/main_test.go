//go:build linux

package iam

import (
	"flag"
	"os"
	"testing"

	"go.opencensus.io/stats/view"

	"github.com/netsy-io/netsy/test/internal/proc"
)

var update = flag.Bool("update", false, "write the tables of deploy/iam/README.md")

func TestMain(m *testing.M) {
	flag.Parse()
	view.Stop() // a goroutine that a library of fake-gcs-server starts with the program
	os.Exit(proc.Main(m))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
