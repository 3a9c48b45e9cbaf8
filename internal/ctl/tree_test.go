package ctl_test

import (
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/ctl/backupcmd"
	"github.com/netsy-io/netsy/internal/ctl/ctltest"
	"github.com/netsy-io/netsy/internal/ctl/etcdcmd"
	"github.com/netsy-io/netsy/internal/ctl/target"
)

// TestOlderSpellings runs each line as {older|present}, and wants the same output from both.
func TestOlderSpellings(t *testing.T) {
	k := ctltest.NewBucket(t)
	t.Setenv("NETSY_BUCKET", k.Dir)
	ctltest.MustRun(t, "pin", "add", "nine", "--at", "9")
	choice := regexp.MustCompile(`\{(.*?)\|(.*?)\}`)
	// A jump grows with the clock, so it differs between the two runs.
	varying := regexp.MustCompile(`(?m)^(snapshot|bytes:) .*$|\d{11,}`)
	for _, line := range []string{
		"{|cluster} nodes", "{|cluster} members", "{|bucket} verify", "{|bucket} log {|--limit 0}", "{|bucket} snapshot list -o json",
		"{keys|encryption} list", "pin list {--dir|--bucket} " + k.Dir,
		"{|bucket} datafile cat {--key-prefix|--prefix} d bucket:" + objectlog.SnapshotKey(12),
		"restore {--to-revision|--at} 9 {--into-bucket|--into} NEW",
		"restore {--to-pin|--at} nine {--into-dir|--into} NEW",
		"restore {--to-time|--at} now {--into-file|--out} NEW",
		"export etcd {--to-revision 9|--at nine} --out NEW",
		"backup {--to|--into} NEW", "cluster move --prepare {--to|--into} NEW",
	} {
		output := func(spelling string) string {
			place := filepath.Join(t.TempDir(), "new")
			out, err := ctltest.RunStdout(t, strings.Fields(strings.ReplaceAll(choice.ReplaceAllString(line, spelling), "NEW", place))...)
			if err != nil || out == "" {
				t.Errorf("%s printed %q (error: %v), want success with some output", choice.ReplaceAllString(line, spelling), out, err)
			}
			return varying.ReplaceAllString(strings.ReplaceAll(out, place, "NEW"), "")
		}
		if older, present := output("$1"), output("$2"); older != present {
			t.Errorf("%s: the older spelling prints\n%s\nwant the same as the present one:\n%s", line, older, present)
		}
	}
	for _, line := range []string{"quota list", "cluster quota list"} { // TestQuota has running nodes
		if _, err := ctltest.Run(t, strings.Fields(line)...); !errors.Is(err, target.ErrNeedsCertificate) {
			t.Errorf("%s: got the error %v, want ErrNeedsCertificate", line, err)
		}
	}
}

func TestExportAtATime(t *testing.T) {
	t.Setenv("NETSY_BUCKET", ctltest.NewBucket(t).Dir)
	var nine backupcmd.RestoreResult
	if err := ctltest.RunJSON(t, &nine, "restore", "--at", "9", "--dry-run", "-o", "json"); err != nil {
		t.Fatal(err)
	}
	var got etcdcmd.ExportResult
	err := ctltest.RunJSON(t, &got, "export", "etcd", "--at", nine.Time.Format(time.RFC3339Nano), "--out", filepath.Join(t.TempDir(), "db"), "-o", "json")
	if err != nil || got.Revision != 9 {
		t.Errorf("export at the time of revision 9: got %+v (error: %v), want that revision", got, err)
	}
}
