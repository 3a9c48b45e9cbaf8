package etcdcmd_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/ctl/internal/etcdcmd"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/migrate/etcdimport"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestImportJumps(t *testing.T) {
	kubernetes, other := ctltest.EtcdFile(t, "a", "/registry/pods/default/web"), ctltest.EtcdFile(t, "a", "b")
	for _, c := range []struct {
		file, flag string
		jumps      bool
	}{
		{kubernetes, "", true},
		{kubernetes, "--keep-revisions", false},
		{other, "", true},
		{other, "--bump-revision", true},
	} {
		config, st := ctltest.EmptyBucket(t)
		args := append([]string{"import", "etcd", "--config", config, "--snapshot", c.file}, strings.Fields(c.flag)...)
		if out := ctltest.MustRun(t, append(args, "--dry-run")...); strings.Contains(out, "jump:  ") != c.jumps {
			t.Errorf("the dry run's jump is not as in %+v:\n%s", c, out)
		}
		var first, again etcdcmd.ImportResult
		err := errors.Join(ctltest.RunJSON(t, &first, append(args, "-o", "json")...), ctltest.RunJSON(t, &again, append(args, "-o", "json")...))
		name := fmt.Sprintf("%+v: ", c)
		if err != nil {
			t.Fatalf("%sthe import failed: %v", name, err)
		}
		if (first.Start > 100_000) != c.jumps {
			t.Errorf("%sthe cluster starts at revision %d, want a jump: %t", name, first.Start, c.jumps)
		}
		testutil.Equal(t, name+"the first object", ctltest.ObjectKeys(t, st)[0], objectlog.SnapshotKey(first.Start))
		testutil.Equal(t, name+"the second import's result", again.Result, etcdimport.AlreadyImported)
		testutil.Equal(t, name+"the second import's start", again.Start, first.Start)
		third := ctltest.EtcdFile(t, "a", "/registry/pods/default/db")
		if _, err := ctltest.Run(t, "import", "etcd", "--config", config, "--snapshot", third); !errors.Is(err, newbucket.ErrNotEmpty) || !errors.Is(err, etcdsnap.ErrDiffers) {
			t.Errorf("%+v, then another file: %v", c, err)
		}
	}
}

// The bucket shows nothing of an etcd that was restored from it, so only the clock can order two restores.
func TestEachExportJumpsAboveEarlierRestores(t *testing.T) {
	config, _ := ctltest.EmptyBucket(t)
	ctltest.MustRun(t, "import", "etcd", "--snapshot", ctltest.EtcdFile(t, "a", "b", "c"), "--config", config, "--keep-revisions")
	imported := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(imported.AddDate(1, 0, 0)))
		var seen record.Revision
		for _, at := range []string{"4", "3", "3"} {
			var r etcdcmd.ExportResult
			out := filepath.Join(t.TempDir(), "etcd.db")
			if err := ctltest.RunJSON(t, &r, "export", "etcd", "--config", config, "--at", at, "--out", out, "-o", "json"); err != nil {
				t.Fatal(err)
			}
			start := r.ExportSummary.Revision + r.Restore.Bump
			if start <= seen {
				t.Errorf("the export of revision %s starts etcd at %d, and clients have seen %d", at, start, seen)
			}
			time.Sleep(time.Hour)
			seen = start + 3600*1000
		}
	})
}

// An export jumps by the whole margin although no node runs, and although its cluster has just jumped.
func TestExportJumpsUnlessRevisionsAreKept(t *testing.T) {
	config, _ := ctltest.EmptyBucket(t)
	ctltest.MustRun(t, "import", "etcd", "--snapshot", ctltest.EtcdFile(t, "a"), "--config", config)
	_, err := ctltest.Run(t, "export", "etcd", "--config", config, "--out", filepath.Join(t.TempDir(), "etcd.db"), "--keep-revisions")
	ctltest.WantExit(t, "keeping the revisions of an import, whose etcd may have gone on", err, 1, "--at")
	export := func(jumps bool, flags ...string) (r etcdcmd.ExportResult) {
		args := []string{"export", "etcd", "--config", config, "--out", filepath.Join(t.TempDir(), "etcd.db"), "-o", "json"}
		testutil.Must(t, ctltest.RunJSON(t, &r, append(args, flags...)...))
		testutil.Equal(t, fmt.Sprint(flags, ": whether etcd begins a billion higher"), r.Restore.Bump >= 1e9, jumps)
		testutil.Equal(t, fmt.Sprint(flags, ": whether the command compacts"), strings.Contains(r.Restore.Commands[0].Command, "--mark-compacted"), jumps)
		return r
	}
	last := export(true).Revision
	export(false, "--keep-revisions", "--at", fmt.Sprint(last))
}

// As for a restore, a later export of the bucket must end above that of a file that was made from it.
func TestExportOfAFileTakesNoFurtherStep(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nightly.netsy")
	ctltest.MustRun(t, "restore", "--bucket", ctltest.NewBucket(t).Dir, "--at", "9", "--out", file)
	var r etcdcmd.ExportResult
	testutil.Must(t, ctltest.RunJSON(t, &r, "export", "etcd", "--bucket", file, "--out", filepath.Join(t.TempDir(), "etcd.db"), "-o", "json"))
	if r.Revision < 1e9 || r.Restore.Bump <= 0 || r.Restore.Bump >= 1e9 {
		t.Errorf("a file that ends at revision %d is bumped by %d", r.Revision, r.Restore.Bump)
	}
}

func TestExportKeepsRevisionsOnlyOfAStoppedCluster(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileEtcd)
	l.Write("a", "1")
	args := []string{"--keep-revisions", "--out", filepath.Join(t.TempDir(), "etcd.db")}
	l.Fails("stop all nodes", "export etcd", args...)
	backup := t.TempDir()
	l.Run("backup", "--into", backup)
	_, err := ctltest.Run(t, append([]string{"export", "etcd", "--bucket", backup}, args...)...)
	ctltest.WantExit(t, "the export of a backup", err, 1, "no cluster of its own")
	testutil.Must(t, l.Cluster.Close())
	l.Fails("cluster forget", "export etcd", args...)
	reg := registry.New(l.Cluster.Store(), "dev-cluster") // a development cluster's nodes stay registered
	testutil.Must(t, reg.Deregister(t.Context(), ctltest.OrPanic(reg.Node(t.Context(), "node-1"))))
	l.Run("export etcd", args...)
}

func TestImportAfterInitNamesTheCause(t *testing.T) {
	config, _ := ctltest.EmptyBucket(t)
	ctltest.MustRun(t, "init", "--config", config)
	_, err := ctltest.Run(t, "import", "etcd", "--snapshot", ctltest.EtcdFile(t, "a"), "--config", config)
	ctltest.WantExit(t, "an import after init", err, 1, "netsyctl init")
}
