package main

import (
	"os"
	"testing"
)

// TestUpstream runs kube-apiserver's storage suites as the command does without flags.
func TestUpstream(t *testing.T) {
	if err := run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}

// TestCompression runs the tests of storage compression.
func TestCompression(t *testing.T) {
	if os.Getenv("NETSY_TEST_KUBERNETES") != "1.38" {
		t.Skip("storage compression needs NETSY_TEST_KUBERNETES=1.38")
	}
	if err := run(t.Context(), []string{"-target=netsy-compression"}); err != nil {
		t.Fatal(err)
	}
}
