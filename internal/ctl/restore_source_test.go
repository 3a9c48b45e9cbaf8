package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/ctl/backupcmd"
)

func TestRestoreFromItsOwnFile(t *testing.T) {
	file, home := filepath.Join(t.TempDir(), "out.netsy"), t.TempDir()
	mustRun(t, "restore", "--bucket", keep(t).dir, "--at", "9", "--out", file)
	var r backupcmd.RestoreResult
	if err := splitJSON(t, &r, "restore", "--bucket", file, "--into", home, "-o", "json"); err != nil || r.Revision != 9 {
		t.Fatalf("%+v, %v", r, err)
	}
	mustRun(t, "verify", "--bucket", file)
	mustRun(t, "verify", "--bucket", home)
}

func TestRestoreIntoItsSource(t *testing.T) {
	source := keep(t).dir
	inside := filepath.Join(source, "chunks", "new")
	_, err := run(t, "restore", "--bucket", source, "--at", "9", "--into", inside)
	if err == nil || !strings.Contains(err.Error(), "inside") || exists(inside) {
		t.Errorf("it was not refused, or too late: %v", err)
	}
}

func TestVerifyOfNothing(t *testing.T) {
	if out, err := run(t, "verify", "--bucket", t.TempDir()); err == nil || !strings.Contains(out, "nothing to verify") {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestMoveWithoutScheme(t *testing.T) {
	l := newLab(t)
	t.Chdir(t.TempDir())
	l.register("one")
	l.register("two")
	_, err := run(t, "cluster", "move", "--config", l.path("cluster.jsonc"), "--yes", "--into", "new/prod")
	if err == nil || !strings.Contains(err.Error(), "s3://new/prod") || exists("new") {
		t.Errorf("it was not refused, or too late: %v", err)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
