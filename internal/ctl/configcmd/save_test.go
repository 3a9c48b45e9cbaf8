package configcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/pkg/config"
)

func TestSavedFileHasTheRecordedSettings(t *testing.T) {
	r := policy.Record{Values: assigned(t, "snapshot.keep=5 snapshot.keep_daily=90 quota_mb=8")}
	r.Put("durability.window", policy.Value{Value: "5s", From: policy.Node})
	for _, c := range []struct{ file, want string }{
		{"", "quota_mb=8 durability.window=5s"},
		{config.Sample(), "quota_mb=8 durability.window=0 etcd_api=etcd cluster_id=netsy"},
		{strings.Replace(config.Sample(), `"quota_mb": 0`, `"quota_mb": 2`, 1), "quota_mb=2"},
		{"\ufeff" + `{"encryption": {"key": "/k"}, "snapshot": {"keep_daily": 1}} // ours`, "encryption.key=/k durability.window=0"},
	} {
		content, _, err := withRecorded([]byte(c.file), r)
		name := filepath.Join(t.TempDir(), "cluster.jsonc")
		if err != nil || os.WriteFile(name, content, 0o600) != nil {
			t.Fatalf("got %v, want a file", err)
		}
		got, err := config.ForBucket("s3://ours", name)
		if err != nil {
			t.Fatal(err)
		}
		for pair := range strings.FieldsSeq(c.want + " snapshot.keep=5 snapshot.keep_daily=90 snapshot.restore_window=24h") {
			if path, want, _ := strings.Cut(pair, "="); got.Get(path) != want {
				t.Errorf("%s is %s in %s, want %s", path, got.Get(path), content, want)
			}
		}
	}
}

func TestSavedFileGetsNoFieldThatEarlierVersionsReject(t *testing.T) {
	r := policy.Record{Values: assigned(t, "durability.heartbeat_delay=750ms quota_mb=8")}
	content, _, err := withRecorded(nil, r)
	if want := "{\n  \"quota_mb\": 8\n}\n"; err != nil || string(content) != want {
		t.Errorf("got %s (%v), want %s", content, err, want)
	}
}

func FuzzSavedFile(f *testing.F) {
	f.Add(`{"snapshot": 1, "a": [], "storage": {"bucket_name": "my-netsy-bucket"}}`)
	r := policy.Record{Values: assigned(f, "snapshot.keep=5")}
	f.Fuzz(func(t *testing.T, file string) {
		if content, _, err := withRecorded([]byte(file), r); err == nil {
			if _, err := flatten(content); err != nil {
				t.Errorf("%q became %s (%v), want JSON", file, content, err)
			}
		}
	})
}
