package bucketcmd_test

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/ctl/bucketcmd"
	"github.com/netsy-io/netsy/internal/ctl/ctltest"
	"github.com/netsy-io/netsy/internal/history/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestSnapshotCommands(t *testing.T) {
	k := ctltest.NewBucket(t)
	var list bucketcmd.SnapshotsOutput
	if err := ctltest.RunJSON(t, &list, "snapshot", "list", "--config", k.Config, "-o", "json"); err != nil || len(list.Snapshots) != 2 || list.Snapshots[1].Purged != 9 || list.Snapshots[1].Epoch != 4 {
		t.Errorf("%v: %+v", err, list)
	}
	var m bucketcmd.SnapshotResult
	if err := ctltest.RunJSON(t, &m, "snapshot", "create", "--config", k.Config, "-o", "json"); err != nil || !m.Created || m.Revision != 17 || m.Purged != 9 || m.Base != 12 {
		t.Errorf("%v: %+v", err, m)
	}
	verifytest.CheckDir(t, k.Dir)
	m = bucketcmd.SnapshotResult{}
	if err := ctltest.RunJSON(t, &m, "snapshot", "create", "--config", k.Config, "-o", "json"); err != nil || m.Created || m.Revision != 17 {
		t.Errorf("again: %v: %+v", err, m)
	}
	if out, err := ctltest.RunStdout(t, "snapshot", "verify", "--dir", k.Dir, "17"); err != nil || strings.Count(out, "snapshots/") != 1 {
		t.Errorf("%v:\n%s", err, out)
	}
	k.Damage(objectlog.SnapshotKey(12))
	if out, err := ctltest.RunStdout(t, "snapshot", "verify", "--dir", k.Dir, "--all"); err == nil || !strings.Contains(err.Error(), "1 snapshot damaged") || !strings.Contains(out, objectlog.SnapshotKey(record.Revision(7))) {
		t.Errorf("%v:\n%s", err, out)
	}
	for _, args := range [][]string{{}, {"13"}, {"x"}, {"--all", "17"}} {
		if _, err := ctltest.RunStdout(t, append([]string{"snapshot", "verify", "--dir", k.Dir}, args...)...); err == nil {
			t.Errorf("%v succeeds", args)
		}
	}
}
