package ctl_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
)

// A tenant chooses the name of its prefix, and the objects in it.
func TestTextFromTheBucketIsEscaped(t *testing.T) {
	const name = "t\x1b[2J\nforged"
	fleet := t.TempDir()
	bucket := filepath.Join(fleet, name)
	if err := os.Rename(ctltest.NewBucket(t).Dir, bucket); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{filepath.Join(bucket, "chunks", name), filepath.Join(bucket, "nodes", name), filepath.Join(bucket+"-other", name)} {
		_ = os.MkdirAll(filepath.Dir(file), 0o700)
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("NETSY_BUCKET", bucket)
	for _, line := range []string{
		"status --all --bucket " + fleet, "status", "cluster show", "bucket verify", "pin add p", "pin list",
		"backup --into " + t.TempDir(), "restore --at 9 --dry-run", "init",
	} {
		args := strings.Fields(line)
		out, err := ctltest.Run(t, args...)
		if err != nil {
			out += ctl.Message(err, args)
		}
		if strings.Contains(out, "\x1b") || strings.Contains(out, "\nforged") {
			t.Errorf("%s: got %q, want the name escaped", line, out)
		}
	}
	out, _ := ctltest.RunStdout(t, "status", "--all", "--bucket", fleet, "-o", "json")
	if quoted, _ := json.Marshal(name); !json.Valid([]byte(out)) || !strings.Contains(out, string(quoted)) {
		t.Errorf("got %s, want JSON with the exact name", out)
	}
}
