package ctl_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/ctl"
	"github.com/netsy-io/netsy/internal/ctl/ctltest"
)

// Each checking command distinguishes a failed check from an inconclusive one.
func TestExitStatuses(t *testing.T) {
	good, bad := ctltest.NewBucket(t), ctltest.NewBucket(t)
	bad.Remove(objectlog.ChunkKey(13))
	bad.Write(objectlog.SnapshotKey(12), []byte("\x05abcdefgh"))
	bad.Write("bad.jsonc", []byte("{}"))
	none := filepath.Join(good.Dir, "none")
	ca := t.TempDir()
	ctltest.MustRun(t, "cert", "ca", "--cluster-id", "x", "--dir", ca)
	ctltest.MustRun(t, "cert", "node", "--dir", ca, "--ip", "127.0.0.1", "n1")
	ctltest.MustRun(t, "cert", "ca", "--cluster-id", "y", "--dir", filepath.Join(ca, "y"))
	if err := os.WriteFile(filepath.Join(ca, "no.crt"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	crt := func(name string) string { return filepath.Join(ca, name) }
	for _, c := range []struct {
		status int
		args   []string
	}{
		{ctltest.ExitDone, []string{"verify", "--dir", good.Dir}},
		{ctltest.ExitFailed, []string{"verify", "--dir", bad.Dir}},
		{ctltest.ExitInconclusive, []string{"verify", "--dir", none}},
		{ctltest.ExitDone, []string{"log", "--dir", good.Dir}},
		{ctltest.ExitFailed, []string{"log", "--dir", bad.Dir}},
		{ctltest.ExitInconclusive, []string{"log", "--dir", none}},
		{ctltest.ExitDone, []string{"snapshot", "list", "--dir", good.Dir}},
		{ctltest.ExitFailed, []string{"snapshot", "list", "--dir", bad.Dir}},
		{ctltest.ExitInconclusive, []string{"snapshot", "list", "--dir", none}},
		{ctltest.ExitDone, []string{"snapshot", "verify", "--dir", good.Dir, "--all"}},
		{ctltest.ExitFailed, []string{"snapshot", "verify", "--dir", bad.Dir, "--all"}},
		{ctltest.ExitInconclusive, []string{"snapshot", "verify", "--dir", good.Dir, "99"}},
		{ctltest.ExitInconclusive, []string{"snapshot", "verify", "--dir", none, "--all"}},
		{ctltest.ExitDone, []string{"config", "validate", good.Config}},
		{ctltest.ExitFailed, []string{"config", "validate", filepath.Join(bad.Dir, "bad.jsonc")}},
		{ctltest.ExitInconclusive, []string{"config", "validate", none}},
		{ctltest.ExitDone, []string{"cert", "inspect", "--ca", crt("ca.crt"), crt("n1.crt")}},
		{ctltest.ExitFailed, []string{"cert", "inspect", "--ca", crt("y/ca.crt"), crt("n1.crt")}},
		{ctltest.ExitInconclusive, []string{"cert", "inspect", crt("no.crt")}},
		{ctltest.ExitDone, []string{"status", "--config", good.Config}},
		{ctltest.ExitFailed, []string{"status", "--config", none}},
		{ctltest.ExitInconclusive, []string{"status"}},
	} {
		if out, err := ctltest.RunStdout(t, c.args...); ctl.ExitStatus(err) != c.status {
			t.Errorf("%v: status %d, want %d: %v\n%s", c.args, ctl.ExitStatus(err), c.status, err, out)
		}
	}
}
