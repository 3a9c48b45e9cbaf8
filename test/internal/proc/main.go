//go:build linux

package proc

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// Main is for TestMain: it runs a package's tests, and fails if they leave goroutines behind.
func Main(m *testing.M) int {
	// A program that a test starts without credentials must not ask for those of the machine.
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	code := m.Run()
	if err := goleak.Find(IgnoreSpawner()); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	return code
}
