package backupcmd_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/backupcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/history/verify/verifytest"
)

// TestRestoreDryRun checks that a dry run neither creates nor writes to any kind of destination.
func TestRestoreDryRun(t *testing.T) {
	k := ctltest.NewBucket(t)
	dir := filepath.Join(t.TempDir(), "new")
	empty := t.TempDir()
	for flag, value := range map[string]string{
		"--into": dir, "--out": filepath.Join(t.TempDir(), "out.netsy"), "--into-config": ctltest.ConfigOf(t, empty),
	} {
		var r backupcmd.RestoreResult
		if err := ctltest.RunJSON(t, &r, "restore", "--bucket", k.Dir, "--at", "9", flag, value, "--dry-run", "-o", "json"); err != nil || r.Result != command.DryRun || r.Into != "" {
			t.Errorf("%s: got %+v (error: %v), want a dry run without a destination", flag, r, err)
		}
		if flag == "--into-config" {
			value = filepath.Join(empty, "snapshots")
		}
		if _, err := os.Lstat(value); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %s is there: %v", flag, value, err)
		}
	}
}

func TestRestoreCommand(t *testing.T) {
	k := ctltest.NewBucket(t)
	var r backupcmd.RestoreResult
	into := filepath.Join(t.TempDir(), "into")
	testutil.Must(t, ctltest.RunJSON(t, &r, "restore", "--config", k.Config, "--at", "14", "--keep-revisions", "--into", into, "-o", "json"))
	testutil.Equal(t, "the restored revision", r.Revision, 14)
	testutil.Equal(t, "the snapshot's key", r.Key, objectlog.SnapshotKey(14))
	if r.Next == nil || r.Next.Revision != 15 {
		t.Errorf("the first write left out is %+v, want revision 15", r.Next)
	}
	verifytest.CheckDir(t, into)
	if _, err := ctltest.RunStdout(t, "restore", "--config", k.Config, "--at", "14", "--into", into); err == nil || !strings.Contains(err.Error(), "a snapshot at revision 14") {
		t.Errorf("a second time: %v", err)
	}
	if _, err := ctltest.RunStdout(t, "restore", "--config", k.Config, "--at", "14", "--into-config", k.Config); err == nil || !strings.Contains(err.Error(), "both the source and the destination") {
		t.Errorf("into itself: %v", err)
	}
	second := filepath.Join(t.TempDir(), "second")
	out, err := ctltest.RunStdout(t, "restore", "--bucket", k.Dir, "--at", k.Fixture.Recs[15].CreatedAt.Format("2006-01-02T15:04:05Z07:00"), "--into-config", ctltest.ConfigOf(t, second))
	if err != nil || !strings.Contains(out, "16 of epoch 4") {
		t.Errorf("restore --at (error: %v): want revision 16 of epoch 4 in\n%s", err, out)
	}
	verifytest.CheckDir(t, second)

	path := filepath.Join(t.TempDir(), "state.netsy")
	if out, err := ctltest.RunStdout(t, "restore", "--bucket", k.Dir, "--at", "17", "--out", path); err != nil || !strings.Contains(out, "left out       nothing") {
		t.Errorf("restore --out (error: %v): want nothing left out in\n%s", err, out)
	}
	if fi, err := os.Stat(path); err != nil || fi.Size() == 0 {
		t.Errorf("the restored file is missing or empty (error: %v)", err)
	}
	if left, _ := filepath.Glob(path + ".*"); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
	r = backupcmd.RestoreResult{}
	if err := ctltest.RunJSON(t, &r, "restore", "--bucket", k.Dir, "--at", "9", "--dry-run", "-o", "json"); err != nil || r.Result != command.DryRun || r.Into != "" {
		t.Errorf("restore --dry-run (error: %v): got %+v, want a dry run without a destination", err, r)
	}
	for says, args := range map[string][]string{
		"is too far back: you can go back as far as revision 5": {"--at", "3", "--dry-run"},
		"the newest moment that can be read is revision 17":     {"--at", "18", "--dry-run"},
		"no restore point": {"--dry-run"},
		`2026-03-01T12:00:00+01:00, with its zone (got "2026-03-01")`: {"--at", "2026-03-01", "--dry-run"},
		"begin at 1":         {"--at", "0", "--dry-run"},
		"no destination":     {"--at", "9"},
		"give one of --into": {"--at", "9", "--into", "x", "--out", "y"},
		"already exists":     {"--at", "9", "--out", path},
	} {
		if out, err := ctltest.RunStdout(t, append([]string{"restore", "--bucket", k.Dir}, args...)...); err == nil || !strings.Contains(err.Error(), says) || out != "" {
			t.Errorf("%v: %v, want %q", args, err, says)
		}
	}
}

// TestRestoreBeyondTheLog restores to a time after the end of the log. The result must carry a warning if acknowledged
// writes may exist only on the nodes.
func TestRestoreBeyondTheLog(t *testing.T) {
	for mode, atRisk := range map[string]string{
		`"object-storage"`: "",
		`"quorum"`:         "acknowledges on a quorum of nodes",
		`broken`:           "it is unknown whether the bucket has all",
	} {
		k := ctltest.NewBucket(t)
		path := filepath.Join(k.Dir, registry.ClusterKey)
		doc, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, bytes.Replace(doc, []byte(`"object-storage"`), []byte(mode), 1), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		stamped := func(rev int) string { return k.Fixture.Recs[rev-1].CreatedAt.Format(time.RFC3339Nano) }
		for _, c := range []struct {
			to   []string
			warn bool
		}{
			{[]string{"--at", "2100-01-01T00:00:00Z"}, true},
			{[]string{"--at", stamped(17)}, true}, // later records may have the same timestamp
			{[]string{"--at", stamped(16)}, false},
			{[]string{"--at", "17"}, false},
		} {
			args := append([]string{"restore", "--bucket", k.Dir, "--dry-run"}, c.to...)
			var r backupcmd.RestoreResult
			if err := ctltest.RunJSON(t, &r, append(args, "-o", "json")...); err != nil {
				t.Fatal(err)
			}
			out, err := ctltest.RunStdout(t, args...)
			warned := len(r.Warnings) == 1 && strings.Contains(r.Warnings[0], atRisk) && strings.Contains(out, r.Warnings[0]) && !strings.Contains(out, "left out       nothing")
			if err != nil {
				t.Errorf("%s, %v: restore failed: %v", mode, c.to, err)
			}
			wantWarning := c.warn && atRisk != ""
			if wantWarning && !warned {
				t.Errorf("%s, %v: got the warnings %q, want only %q, also in the text:\n%s", mode, c.to, r.Warnings, atRisk, out)
			}
			if !wantWarning && r.Warnings != nil {
				t.Errorf("%s, %v: got the warnings %q, want none", mode, c.to, r.Warnings)
			}
		}
	}
}
