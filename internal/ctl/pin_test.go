package ctl

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/ctl/backupcmd"
	"github.com/netsy-io/netsy/internal/ctl/historycmd"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/history/verify/verifytest"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestPins(t *testing.T) {
	k := keep(t)
	pins := func(args ...string) []historycmd.PinRow {
		t.Helper()
		var out historycmd.PinsOutput
		if err := splitJSON(t, &out, append([]string{"pin", args[0], "--config", k.config, "-o", "json"}, args[1:]...)...); err != nil {
			t.Fatal(err)
		}
		return out.Pins
	}
	if p := pins("add", "Before-Upgrade")[0]; p.Name != "before-upgrade" || p.Revision != 17 || !p.Time.Equal(k.bed.Recs[16].CreatedAt) {
		t.Errorf("the present moment: %+v", p)
	}
	early := pins("add", "--at", "10", "--expires-in", "2h", "early")[0] // within a chunk
	if _, err := run(t, "pin", "add", "--config", k.config, "early"); err == nil || !strings.Contains(err.Error(), "pin early already exists") {
		t.Errorf("a name that is taken: %v", err)
	}
	verifytest.CheckDir(t, k.dir)
	if out, _ := run(t, "status", "--config", k.config); !strings.Contains(out, "any moment since") || !strings.Contains(out, "2 pins back to 2023-11-14T22:13:30Z (revision 10)") {
		t.Errorf("status:\n%s", out)
	}

	// The pin survives the deletion of all chunks and snapshots.
	if err := errors.Join(os.RemoveAll(filepath.Join(k.dir, "chunks")), os.RemoveAll(filepath.Join(k.dir, "snapshots"))); err != nil {
		t.Fatal(err)
	}
	var r backupcmd.RestoreResult
	into := filepath.Join(t.TempDir(), "into")
	err := splitJSON(t, &r, "restore", "--config", k.config, "--to-pin", "early", "--into-dir", into, "-o", "json")
	if err != nil || r.Revision != 10 || int(r.Records) != len(k.bed.At(9, 10)) {
		t.Errorf("%+v, %v", r, err)
	}
	verifytest.CheckDir(t, into)

	stored := time.Now().Add(-3 * time.Hour)
	if err := os.Chtimes(filepath.Join(k.dir, early.Key), stored, stored); err != nil {
		t.Fatal(err)
	}
	if list := pins("list"); len(list) != 2 || !list[0].Expired || list[1].Expired {
		t.Errorf("after three hours: %+v", list)
	}
	pins("remove", "early")
	for _, args := range [][]string{{"pin", "remove", "--config", k.config, "early"}, {"restore", "--config", k.config, "--dry-run", "--to-pin", "early"}} {
		if _, err := run(t, args...); !errors.Is(err, bucket.ErrPinNotFound) {
			t.Errorf("%v: %v", args, err)
		}
	}
	for _, bad := range [][]string{{"../x"}, {"4711"}, {"now"}, {"--expires-in", "0s", "a"}, {"--expires-in", "99999d", "a"}, {"--at", "10m", "a"}, {}} {
		if _, err := run(t, append([]string{"pin", "add", "--config", k.config}, bad...)...); ExitStatus(err) != exitInconclusive {
			t.Errorf("%v: %v", bad, err)
		}
	}
}

func TestVerifyRecentLeavesOutWhatOnlyRestoresNeed(t *testing.T) {
	k := keep(t)
	var out historycmd.PinsOutput
	if err := splitJSON(t, &out, "pin", "add", "--config", k.config, "-o", "json", "p"); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "snapshot", "create", "--config", k.config)
	k.damage(out.Pins[0].Key)
	k.damage("chunks/0000000000000000009.netsy")
	if out, err := run(t, "verify", "--config", k.config); err == nil || !strings.Contains(out, "not intact: 2 errors") {
		t.Errorf("%v:\n%s", err, out)
	}
	if out, err := run(t, "verify", "--config", k.config, "--recent"); err != nil || !strings.Contains(out, "intact: 0 errors, 0 warnings") {
		t.Errorf("%v:\n%s", err, out)
	}
	k.damage("chunks/0000000000000000013.netsy")
	if out, err := run(t, "verify", "--config", k.config, "--recent"); err == nil {
		t.Errorf("with a recent chunk damaged:\n%s", out)
	}
}

// Every time that status prints as restorable is accepted by restore.
func TestMomentsOfStatusCanBeRestored(t *testing.T) {
	k := keep(t)
	mustRun(t, "pin", "add", "--config", k.config, "--at", "5", "early")
	mustRun(t, "snapshot", "create", "--config", k.config)
	for _, rev := range []record.Revision{7, 12} {
		stored := k.bed.Recs[rev-1].CreatedAt.Add(300 * time.Millisecond)
		if err := os.Chtimes(filepath.Join(k.dir, objectlog.SnapshotKey(rev)), stored, stored); err != nil {
			t.Fatal(err)
		}
	}
	for _, slot := range []record.Revision{8, 9} {
		if err := os.Remove(filepath.Join(k.dir, objectlog.ChunkKey(slot))); err != nil {
			t.Fatal(err)
		}
	}
	var status struct{ Reach clusterview.RestoreWindow }
	_ = splitJSON(t, &status, "status", "--config", k.config, "-o", "json") // no node runs
	reach := status.Reach
	if reach.Oldest.Revision != 5 || len(reach.Snapshots) != 1 || reach.Snapshots[0].Revision != 7 || reach.Since.Revision != 12 {
		t.Fatalf("%v", &reach)
	}
	for _, m := range []clusterview.Moment{*reach.Oldest, reach.Snapshots[0], *reach.Since} {
		var r backupcmd.RestoreResult
		if err := splitJSON(t, &r, "restore", "--config", k.config, "--to-time", table.Time(m.Time), "--dry-run", "-o", "json"); err != nil || r.Revision < m.Revision {
			t.Errorf("%v: %+v, %v", m, r, err)
		}
	}
}
