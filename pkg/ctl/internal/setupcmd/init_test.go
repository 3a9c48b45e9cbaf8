package setupcmd_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
)

func TestInit(t *testing.T) {
	key := filepath.Join(t.TempDir(), "master.key")
	ctltest.MustRun(t, "encryption", "generate", key)
	for _, encrypted := range []bool{false, true} {
		config, st := ctltest.EmptyBucket(t)
		args, want := []string{"init", "-o", "json", "--config", config}, []string{objectlog.SnapshotKey(1)}
		if encrypted {
			args, want = append(args, "--encryption-key", key), append([]string{keyring.Key}, want...)
		}
		var result struct{ Encrypted bool }
		if err := ctltest.RunJSON(t, &result, args...); err != nil || result.Encrypted != encrypted {
			t.Fatalf("%v: got %+v and the error %v", args, result, err)
		}
		_, err := ctltest.Run(t, "init", "--config", config, "--encryption-key", key)
		ctltest.WantExit(t, "a second init", err, 4, "already holds a cluster")
		if got := ctltest.ObjectKeys(t, st); !slices.Equal(got, want) {
			t.Errorf("%v: the bucket has %v, want %v", args, got, want)
		}
	}
}

func TestInitWantsAScheme(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := ctltest.Run(t, "init", "--bucket", "my-bucket/prod")
	ctltest.WantExit(t, "a name without a scheme", err, 2, "begins with s3://")
	if ctltest.Exists("my-bucket") {
		t.Error("init has created a directory for a name without a scheme")
	}
	ctltest.MustRun(t, "init", "--bucket", "./my-bucket/prod")
}
