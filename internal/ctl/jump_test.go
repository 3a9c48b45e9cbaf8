package ctl

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/ctl/backupcmd"
	"github.com/netsy-io/netsy/internal/ctl/etcdcmd"
	"github.com/netsy-io/netsy/internal/etcd/etcdimport"
	"github.com/netsy-io/netsy/internal/history/newbucket"
	"github.com/netsy-io/netsy/internal/history/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/record"
)

const noJumpWarning = "warning: revisions don't jump"

func TestRestoreJumpFlags(t *testing.T) {
	k := keep(t)
	for flags, want := range map[string]struct {
		above record.Revision
		warns bool
	}{
		"":                               {0, true},
		"--keep-revisions":               {0, false},
		"--bump-revision":                {100_000, false},
		"--above-revision 3000000000000": {3e12, false},
	} {
		args := append([]string{"restore", "--config", k.config, "--to-revision", "9"}, strings.Fields(flags)...)
		if out := mustRun(t, append(args, "--dry-run")...); strings.Contains(out, noJumpWarning) != want.warns {
			t.Errorf("%q:\n%s", flags, out)
		}
		var r backupcmd.RestoreResult
		into := filepath.Join(t.TempDir(), "into")
		err := splitJSON(t, &r, append(args, "--into-bucket", into, "-o", "json")...)
		if err != nil || r.Revision != 9 || r.Epoch != 3 || r.JumpedTo < want.above || (r.JumpedTo > 0) != (want.above > 0) ||
			r.Key != objectlog.SnapshotKey(max(r.JumpedTo, 9)) {
			t.Errorf("%q: %+v, %v", flags, r, err)
		}
		verifytest.CheckDir(t, into)
	}
	for _, flags := range []string{"--to-revision 9 --keep-revisions --bump-revision", "--to-revision 9 --above-revision -1", "--to-time 1700000000"} {
		if _, err := run(t, append([]string{"restore", "--config", k.config, "--dry-run"}, strings.Fields(flags)...)...); ExitStatus(err) != exitInconclusive {
			t.Errorf("%q: %v", flags, err)
		}
	}
	if _, err := run(t, "restore", "--bump-revision", "1000000000", "--config", k.config); err == nil || !strings.Contains(err.Error(), "takes no number") {
		t.Errorf("as etcdutl takes it: %v", err)
	}
	for _, when := range []string{"10m ago", "now"} {
		var r backupcmd.RestoreResult
		if err := splitJSON(t, &r, "restore", "--config", k.config, "--to-time", when, "--dry-run", "-o", "json"); err != nil || r.Revision != 17 {
			t.Errorf("%s: %+v, %v", when, r, err)
		}
	}
}

func TestImportJumps(t *testing.T) {
	kubernetes, other := etcdFile(t, "a", "/registry/pods/default/web"), etcdFile(t, "a", "b")
	for _, c := range []struct {
		file, flag   string
		jumps, warns bool
	}{
		{kubernetes, "", true, false},
		{kubernetes, "--keep-revisions", false, false},
		{other, "", false, true},
		{other, "--bump-revision", true, false},
	} {
		config, st := emptyPlace(t)
		args := append([]string{"import", "etcd", "--config", config, "--snapshot", c.file}, strings.Fields(c.flag)...)
		if out := mustRun(t, append(args, "--dry-run")...); strings.Contains(out, noJumpWarning) != c.warns || strings.Contains(out, "jump:  ") != c.jumps {
			t.Errorf("%+v:\n%s", c, out)
		}
		var first, again etcdcmd.ImportResult
		err := errors.Join(splitJSON(t, &first, append(args, "-o", "json")...), splitJSON(t, &again, append(args, "-o", "json")...))
		if err != nil || (first.Start > 100_000) != c.jumps || objects(t, st)[0] != objectlog.SnapshotKey(first.Start) ||
			again.Result != etcdimport.AlreadyImported || again.Start != first.Start {
			t.Errorf("%+v: %+v, then %+v, %v", c, first, again, err)
		}
		third := etcdFile(t, "a", "/registry/pods/default/db")
		if _, err := run(t, "import", "etcd", "--config", config, "--snapshot", third); !errors.Is(err, newbucket.ErrNotEmpty) || !errors.Is(err, etcdsnap.ErrDiffers) {
			t.Errorf("%+v, then another file: %v", c, err)
		}
	}
}

// The bucket shows nothing of an etcd that was restored from it, so only the clock can order two restores.
func TestEachExportJumpsAboveEarlierRestores(t *testing.T) {
	config, _ := emptyPlace(t)
	mustRun(t, "import", "etcd", "--snapshot", etcdFile(t, "a", "b", "c"), "--config", config)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
		var seen record.Revision
		for _, at := range []string{"4", "3", "3"} {
			var r etcdcmd.ExportResult
			out := filepath.Join(t.TempDir(), "etcd.db")
			if err := splitJSON(t, &r, "export", "etcd", "--config", config, "--at", at, "--out", out, "-o", "json"); err != nil {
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
