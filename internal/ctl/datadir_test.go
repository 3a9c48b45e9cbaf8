package ctl

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/kv/mvcc"
)

func TestDowngrade(t *testing.T) {
	dir := t.TempDir()
	expect := func(want string, fails bool, args ...string) {
		t.Helper()
		out, err := run(t, append([]string{"data-dir", "downgrade"}, args...)...)
		if err != nil {
			out = err.Error()
		}
		if (err != nil) != fails || !strings.Contains(out, want) {
			t.Errorf("%v: %q (%v), want %q", args, out, err, want)
		}
	}
	expect("name one data directory", true)
	expect("there is no netsy.db", true, dir)
	s, err := mvcc.Open(t.Context(), mvcc.Options{Dir: dir, ClusterID: "c", NodeID: "n"})
	if err != nil {
		t.Fatal(err)
	}
	expect("stop the node first", true, dir)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	expect(`"converted": true`, false, "-o", "json", dir)
	expect("nothing to do", false, dir)
}
