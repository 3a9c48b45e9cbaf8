package config

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestFileSettings(t *testing.T) {
	for content, want := range map[string]map[string]string{
		`{}`: {},
		`{"quota_mb": 0, "backup": {"bucket": "/copy"}, "snapshot": {"restore_window": "30d"}}`: {
			"quota_mb": "0", "snapshot.restore_window": "720h",
		},
		`{"snapshot": {"keep": 3}}`: {"snapshot.keep": "3"},
	} {
		file := filepath.Join(t.TempDir(), "cluster.jsonc")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := Resolve(CompactorProgram, func(flag string) string {
			return map[string]string{"bucket": "/bucket", "config": file}[flag]
		})
		if err != nil || p.FileSettings == nil || !maps.Equal(p.FileSettings, want) {
			t.Errorf("%s sets %v (%v), want %v", content, p.FileSettings, err, want)
		}
	}
}

// Without --bucket, a file has another default profile. A machine that has no file must learn it from the bucket.
func TestFullFileSetsItsProfile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.jsonc")
	content := `{"cluster_id": "prod", "storage": {"provider": "file", "bucket_name": "/bucket"}}`
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := Resolve(CompactorProgram, func(flag string) string { return map[string]string{"config": file}[flag] })
	if err != nil {
		t.Fatal(err)
	}
	if want := map[string]string{"etcd_api": APIKubernetes}; !maps.Equal(p.FileSettings, want) {
		t.Errorf("the file sets %v, want %v", p.FileSettings, want)
	}
}

func TestSharedFieldsSurviveGetAndSet(t *testing.T) {
	want := Defaults()
	got := *want
	for _, path := range SharedFields() {
		if err := got.Set(path, want.Get(path)); err != nil || got != *want {
			t.Errorf("%s: got %q (%v), want %q", path, got.Get(path), err, want.Get(path))
		}
	}
}

func TestBucketsThatAreDirectoriesByMistake(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("there", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ bucket, second, want string }{
		{"$BUCKET", "", "refused"},
		{"“s3://my-bucket/prod”", "", "refused"},
		{"my-bucket/prod", "", "refused"},
		{"there", "", "accepted"},
		{"s3://my-bucket/prod", "my-copy/prod", "refused"},
		{"s3://my-bucket/prod", "./my-copy/prod", "warned"},
		{"./bucket", "./copy", "accepted"},
		{"s3://my-bucket/prod", "gs://my-copy/prod", "accepted"},
	} {
		p, err := Resolve(CompactorProgram, func(flag string) string {
			return map[string]string{"bucket": c.bucket, "backup-bucket": c.second}[flag]
		})
		got := "accepted"
		if err != nil {
			got = "refused"
		} else if len(p.Warnings) > 0 {
			got = "warned"
		}
		if got != c.want {
			t.Errorf("%s (%v, %v), want %+v", got, err, p.Warnings, c)
		}
	}
}

func TestSampleWithABucket(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.jsonc")
	if err := os.WriteFile(file, []byte(Sample()), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := ForBucket("s3://my-netsy-bucket", file); err != nil || c.EtcdAPI != APIEtcd {
		t.Errorf("got %+v (%v), want the API of a cluster without a file", c, err)
	}
}
