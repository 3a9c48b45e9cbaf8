package backupcmd_test

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/ctl/internal/backupcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/ctl/internal/etcdcmd"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

func TestRetireSource(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileEtcd)
	good := l.Write("a", "good")
	l.Write("a", "bad")
	dir := t.TempDir()
	restore := []string{"--at", good, "--into", filepath.Join(dir, "new"), "--retire-source"}

	l.Fails("give --into", "restore", "--at", good, "--out", filepath.Join(dir, "file"), "--retire-source")
	l.Fails("leave out either", "restore", append(restore, "--dry-run")...)
	l.Fails("with one, and then with the other", "restore", append(restore, "--prepare")...)
	l.Says(l.Run("restore", "--at", good, "--into", filepath.Join(dir, "new"), "--prepare"), "prepared", "put the new bucket into the machines' settings")
	_, err := ctltest.Run(t, "status", "--bucket", filepath.Join(dir, "new"))
	ctltest.WantExit(t, "the new bucket's status", err, ctltest.ExitFailed, "has begun, and has not ended")
	_, err = ctltest.Run(t, "restore", "--bucket", filepath.Join(dir, "new"), "--at", good, "--into", filepath.Join(dir, "new"), "--retire-source")
	ctltest.WantExit(t, "with the new bucket as the source", err, ctltest.ExitInconclusive, "both the source and the destination")
	_, asked, err := l.Try("restore", restore...)
	ctltest.WantExit(t, "without an answer", err, ctltest.ExitFailed, "not confirmed")
	l.Says(asked, "will stop for good", "1 later revision", "Type the cluster's name")
	l.Write("a", "still running")

	l.Input = strings.NewReader("dev-cluster\n")
	l.Says(l.Run("restore", restore...), "restored", "now retired")
	testutil.Contains(t, "the new bucket", ctltest.MustRun(t, "get", "a", "--bucket", filepath.Join(dir, "new")), "good")
	l.Says(l.Run("get", "a"), "still running")
	l.Fails("a restore of revision "+good, "status")

	_, err = ctltest.Run(t, "status", "--bucket", filepath.Join(dir, "new"))
	ctltest.WantExit(t, "before the nodes have restarted", err, ctltest.ExitFailed, "aside by themselves")
	l.Fails("nothing to prepare", "restore", "--at", good, "--into", filepath.Join(dir, "new"), "--prepare")
	l.Fails("give --at", "export etcd", "--out", filepath.Join(dir, "etcd.db"))

	// The retired bucket doesn't know how far its successors have got.
	const seen = 3e12
	above := []string{"--above-revision", strconv.Itoa(seen), "-o", "json"}
	export, again := []string{"--at", good, "--out", filepath.Join(dir, "etcd.db")}, []string{"--at", good, "--into", filepath.Join(dir, "again")}
	l.Fails("--above-revision", "export etcd", export...)
	l.Fails("--above-revision", "restore", again...)
	var exported etcdcmd.ExportResult
	var restored backupcmd.RestoreResult
	l.JSON(&exported, "export etcd", append(export, above...)...)
	l.JSON(&restored, "restore", append(again, above...)...)
	if exported.Restore.Bump <= seen || restored.JumpedTo <= seen {
		t.Errorf("the export jumps by %d and the restore to %d, want both above %d", exported.Restore.Bump, restored.JumpedTo, int64(seen))
	}
	l.Run("restore", "--at", good, "--keep-revisions", "--into", filepath.Join(dir, "trial"))
	l.Says(l.Run("restore", append(restore, "--yes")...), "now retired") // repeating the restore needs nothing
}
