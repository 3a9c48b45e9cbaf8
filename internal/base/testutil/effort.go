// Package testutil holds helpers for tests: their size under -short, free ports, and certificates of a foreign CA.
package testutil

import (
	"os"
	"testing"
)

// Effort returns how many rounds, seeds or simulated minutes a test takes: n, or with -short a fifth of it, rounded up.
func Effort[T ~int | ~int64 | ~uint64](n T) T {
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
