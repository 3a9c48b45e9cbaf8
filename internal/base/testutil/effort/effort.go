// Package effort lets tests do less under go test -short, and leaves the longest ones to the nightly run.
package effort

import (
	"os"
	"testing"
)

// Of returns how many rounds, seeds or simulated minutes a test takes: n, or with -short a fifth of it, rounded up.
func Of[T ~int | ~int64 | ~uint64](n T) T {
	if testing.Short() {
		return (n + 4) / 5
	}
	return n
}

// Long skips a test that takes too long for a pull request, unless NETSY_TEST_ALL is true, as in ".ci/run all".
func Long(t testing.TB) {
	t.Helper()
	if os.Getenv("NETSY_TEST_ALL") != "true" || testing.Short() { // the race detector runs with -short, and would time out
		t.Skip("a long test: set NETSY_TEST_ALL=true, without -short, to run it")
	}
}
