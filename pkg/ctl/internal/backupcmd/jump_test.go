package backupcmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/backupcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/history/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/objectstore/file"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestRestoreJumpFlags(t *testing.T) {
	k := ctltest.NewBucket(t)
	for flags, want := range map[string]struct{ above record.Revision }{
		"":                               {1e9},
		"--keep-revisions":               {0},
		"--bump-revision":                {1e9},
		"--above-revision 3000000000000": {3e12},
	} {
		args := append([]string{"restore", "--config", k.Config, "--at", "9"}, strings.Fields(flags)...)
		var r backupcmd.RestoreResult
		into := filepath.Join(t.TempDir(), "into")
		err := ctltest.RunJSON(t, &r, append(args, "--into", into, "-o", "json")...)
		if err != nil {
			t.Fatalf("restore %s failed: %v", flags, err)
		}
		testutil.Equal(t, flags+": the revision", r.Revision, 9)
		testutil.Equal(t, flags+": the epoch", r.Epoch, 3)
		testutil.Equal(t, flags+": whether revisions jump", r.JumpedTo > 0, want.above > 0)
		if r.JumpedTo < want.above {
			t.Errorf("%s: jumped to revision %d, want at least %d", flags, r.JumpedTo, want.above)
		}
		testutil.Equal(t, flags+": the key", r.Key, objectlog.SnapshotKey(max(r.JumpedTo, 9)))
		verifytest.CheckDir(t, into)
	}
	for _, flags := range []string{"--at 9 --keep-revisions --bump-revision", "--at 9 --above-revision -1"} {
		if _, err := ctltest.Run(t, append([]string{"restore", "--config", k.Config, "--dry-run"}, strings.Fields(flags)...)...); ctl.ExitStatus(err) != ctltest.ExitInconclusive {
			t.Errorf("%q: got the error %v, want exit status 2", flags, err)
		}
	}
	if _, err := ctltest.Run(t, "restore", "--bump-revision", "1000000000", "--config", k.Config); err == nil || !strings.Contains(err.Error(), "takes no number") {
		t.Errorf("as etcdutl takes it: %v", err)
	}
	for _, when := range []string{"10m ago", "now"} {
		var r backupcmd.RestoreResult
		if err := ctltest.RunJSON(t, &r, "restore", "--config", k.Config, "--at", when, "--dry-run", "-o", "json"); err != nil || r.Revision != 17 {
			t.Errorf("restore --at %s: got %+v (error: %v), want revision 17", when, r, err)
		}
	}
}

// A file that ends with a jump must not lead the clock when it is restored. If it did, a later restore of the bucket
// from which it was made would begin below the revisions that clients have seen.
func TestRestoreOfAFileTakesNoFurtherStep(t *testing.T) {
	testutil.RealTime(t)
	disk := t.TempDir()
	c, _ := startAsAdmin(t, t.Context(), disk)
	testutil.Must(t, c.Close())
	db := ctltest.OrPanic(filepath.Glob(filepath.Join(disk, "*", "netsy.db")))[0]
	for _, args := range [][]string{
		{"restore", "--bucket", ctltest.NewBucket(t).Dir, "--at", "9"},
		{"rescue", "--from-data-dir", filepath.Dir(db)},
	} {
		var made, restored struct {
			JumpedTo record.Revision `json:"jumped_to"`
		}
		file := filepath.Join(t.TempDir(), "nightly.netsy")
		testutil.Must(t, ctltest.RunJSON(t, &made, append(args, "--out", file, "-o", "json")...))
		testutil.Must(t, ctltest.RunJSON(t, &restored, "restore", "--bucket", file, "--into", t.TempDir(), "-o", "json"))
		if lead := restored.JumpedTo - made.JumpedTo; lead <= 0 || lead >= 1e9 {
			t.Errorf("the file of %s ends at revision %d, and its restore at %d", args[0], made.JumpedTo, restored.JumpedTo)
		}
	}
}

// A result that ends where the log does must not pass for complete if the log has lost its newest chunks.
func TestEndOfAShortLog(t *testing.T) {
	k := ctltest.NewBucket(t)
	st, err := file.Open(t.Context(), file.Config{Dir: k.Dir})
	testutil.Must(t, err)
	reg := registry.New(st, ctltest.OrPanic(registry.ReadHead(t.Context(), st)).ClusterID)
	_, err = reg.UpdateCluster(t.Context(), func(c *registry.Cluster) error {
		c.Durability = registry.Durability{Mode: registry.ModeObjectStorage}
		c.NoteLogged(record.Pos{Epoch: c.Epoch, Revision: 20})
		return nil
	})
	testutil.Must(t, err)
	for _, key := range ctltest.ObjectKeys(t, st) {
		if strings.HasPrefix(key, registry.NodesPrefix) {
			k.Remove(key)
		}
	}
	for _, command := range [][]string{
		{"restore", "--at", "now", "--dry-run"},
		{"export", "etcd", "--out", filepath.Join(t.TempDir(), "etcd.db")},
	} {
		args := append(command, "--config", k.Config)
		_, err := ctltest.Run(t, append(args, "--keep-revisions")...)
		ctltest.WantExit(t, command[0]+" --keep-revisions", err, ctltest.ExitFailed, "would be used again")
		testutil.Contains(t, command[0], ctltest.MustRun(t, args...), "lost its newest chunks")
	}
	testutil.Contains(t, "pin", ctltest.MustRun(t, "pin", "add", "last", "--config", k.Config), "lost its newest chunks")
}
