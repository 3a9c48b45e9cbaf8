package bucketcmd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/ctl"
	"github.com/netsy-io/netsy/internal/ctl/bucketcmd"
	"github.com/netsy-io/netsy/internal/ctl/ctltest"
)

func TestVerify(t *testing.T) {
	k := ctltest.NewBucket(t)
	out, err := ctltest.RunStdout(t, "verify", "--config", k.Config)
	if err != nil || ctl.ExitStatus(err) != 0 || !strings.Contains(out, "intact: 0 errors, 0 warnings") || !strings.Contains(out, "revision 17 of epoch 4") {
		t.Errorf("%v:\n%s", err, out)
	}
	k.Damage(objectlog.ChunkKey(13))
	var r bucketcmd.VerifyOutput
	err = ctltest.RunJSON(t, &r, "verify", "--dir", k.Dir, "-o", "json")
	if ctl.ExitStatus(err) != 1 || r.Intact || r.ClusterID != "demo" || r.Findings[0].Key != objectlog.ChunkKey(13) || !strings.Contains(err.Error(), "not intact: 2 errors") {
		t.Errorf("%v: %+v", err, r)
	}
	if out, err = ctltest.RunStdout(t, "verify", "--config", k.Config); ctl.ExitStatus(err) != 1 || !strings.Contains(out, "error: damaged: "+objectlog.ChunkKey(13)) || !strings.Contains(out, "next: ") {
		t.Errorf("%v:\n%s", err, out)
	}
	for _, args := range [][]string{{}, {"--dir", k.Dir + "x"}, {"--config", k.Dir}, {"--config", k.Config, "--dir", k.Dir}, {"--dir", k.Dir, "more"}} {
		if _, err := ctltest.RunStdout(t, append([]string{"verify"}, args...)...); ctl.ExitStatus(err) != 2 {
			t.Errorf("%v: status %d, %v", args, ctl.ExitStatus(err), err)
		}
	}
}

func TestUnusableTempDirIsNamed(t *testing.T) {
	k, out := ctltest.NewBucket(t), t.TempDir()
	t.Setenv("TMPDIR", filepath.Join(out, "missing"))
	for _, line := range []string{
		"backup --into OUT/copy", "restore --at now --into OUT/new", "export etcd --out OUT/db",
		"export keys --prefix / --out OUT/keys", "pin add p", "bucket snapshot create",
	} {
		args := append(strings.Fields(strings.ReplaceAll(line, "OUT", out)), "--config", k.Config)
		if _, err := ctltest.Run(t, args...); strings.Count(fmt.Sprint(err), "--temp-dir") != 1 {
			t.Errorf("%s: got %v, want --temp-dir named once", line, err)
		}
	}
	ctltest.MustRun(t, "bucket", "verify", "--config", k.Config, "--temp-dir", os.TempDir())
}

func TestVerifyOfNothing(t *testing.T) {
	if out, err := ctltest.Run(t, "verify", "--bucket", t.TempDir()); err == nil || !strings.Contains(out, "nothing to verify") {
		t.Errorf("%v:\n%s", err, out)
	}
}
