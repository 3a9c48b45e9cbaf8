package backupcmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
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
	_, asked, err := l.Try("restore", restore...)
	ctltest.WantExit(t, "without an answer", err, ctltest.ExitFailed, "not confirmed")
	l.Says(asked, "will stop for good", "1 later revision", "Type the cluster's name")
	l.Write("a", "still running")

	l.Input = strings.NewReader("dev-cluster\n")
	l.Says(l.Run("restore", restore...), "restored", "now retired")
	testutil.Contains(t, "the new bucket", ctltest.MustRun(t, "get", "a", "--bucket", filepath.Join(dir, "new")), "good")
	l.Says(l.Run("get", "a"), "still running")
	l.Fails("a restore of revision "+good, "status")

	l.Fails("give --at", "export etcd", "--out", filepath.Join(dir, "etcd.db"))
	l.Run("export etcd", "--at", good, "--out", filepath.Join(dir, "etcd.db"))
}
