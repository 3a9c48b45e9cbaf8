package main

import "testing"

// TestUpstream runs etcd's tests as the command does without flags.
func TestUpstream(t *testing.T) {
	if err := run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}
