package ctl

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
)

// Each checking command distinguishes a failed check from an inconclusive one.
func TestExitStatuses(t *testing.T) {
	good, bad := keep(t), keep(t)
	bad.remove(objectlog.ChunkKey(13))
	bad.write(objectlog.SnapshotKey(12), []byte("\x05abcdefgh"))
	bad.write("bad.jsonc", []byte("{}"))
	none := filepath.Join(good.dir, "none")
	ca := t.TempDir()
	mustRun(t, "cert", "ca", "--cluster-id", "x", "--dir", ca)
	mustRun(t, "cert", "node", "--dir", ca, "--ip", "127.0.0.1", "n1")
	mustRun(t, "cert", "ca", "--cluster-id", "y", "--dir", filepath.Join(ca, "y"))
	if err := os.WriteFile(filepath.Join(ca, "no.crt"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	crt := func(name string) string { return filepath.Join(ca, name) }
	for _, c := range []struct {
		status int
		args   []string
	}{
		{exitDone, []string{"verify", "--dir", good.dir}},
		{exitFailed, []string{"verify", "--dir", bad.dir}},
		{exitInconclusive, []string{"verify", "--dir", none}},
		{exitDone, []string{"log", "--dir", good.dir}},
		{exitFailed, []string{"log", "--dir", bad.dir}},
		{exitInconclusive, []string{"log", "--dir", none}},
		{exitDone, []string{"snapshot", "list", "--dir", good.dir}},
		{exitFailed, []string{"snapshot", "list", "--dir", bad.dir}},
		{exitInconclusive, []string{"snapshot", "list", "--dir", none}},
		{exitDone, []string{"snapshot", "verify", "--dir", good.dir, "--all"}},
		{exitFailed, []string{"snapshot", "verify", "--dir", bad.dir, "--all"}},
		{exitInconclusive, []string{"snapshot", "verify", "--dir", good.dir, "99"}},
		{exitInconclusive, []string{"snapshot", "verify", "--dir", none, "--all"}},
		{exitDone, []string{"config", "validate", good.config}},
		{exitFailed, []string{"config", "validate", filepath.Join(bad.dir, "bad.jsonc")}},
		{exitInconclusive, []string{"config", "validate", none}},
		{exitDone, []string{"cert", "inspect", "--ca", crt("ca.crt"), crt("n1.crt")}},
		{exitFailed, []string{"cert", "inspect", "--ca", crt("y/ca.crt"), crt("n1.crt")}},
		{exitInconclusive, []string{"cert", "inspect", crt("no.crt")}},
		{exitDone, []string{"status", "--config", good.config}},
		{exitFailed, []string{"status", "--config", none}},
		{exitInconclusive, []string{"status"}},
	} {
		if out, err := split(t, c.args...); ExitStatus(err) != c.status {
			t.Errorf("%v: status %d, want %d: %v\n%s", c.args, ExitStatus(err), c.status, err, out)
		}
	}
}
