package ctl_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
)

func TestEveryConfigFlagHasABucketFlag(t *testing.T) {
	var walk func([]*cli.Command)
	walk = func(commands []*cli.Command) {
		for _, c := range commands {
			count := func(name string) (n int) {
				return len(slices.DeleteFunc(slices.Clone(c.Flags), func(f cli.Flag) bool { return f.Names()[0] != name }))
			}
			if count("config") > 0 && count("bucket") != 1 {
				t.Errorf("%s has %d flags --bucket", c.Name, count("bucket"))
			}
			walk(c.Subcommands)
		}
	}
	walk(ctl.App().Commands)
}

// TestWhichBucket checks the order of precedence: flag, environment variable, current context. None of the buckets
// exists, so the error reveals which one was chosen.
func TestWhichBucket(t *testing.T) {
	dir := t.TempDir()
	contexts, file := filepath.Join(dir, "contexts.json"), filepath.Join(dir, "cluster.jsonc")
	for name, text := range map[string]string{
		contexts: `{"current": "a", "contexts": {"a": {"bucket": "./current"}, "bare": {"bucket": "name/prod"}, "b": {"bucket": "file:///missing/named"}}}`,
		file:     `{"cluster_id": "prod", "storage": {"provider": "file", "bucket_name": "/missing/of-file"}}`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("NETSY_CONTEXTS", contexts)
	for _, c := range []struct{ variable, args, says string }{
		{"", "cluster show", filepath.Join(dir, "current")},
		{"/missing/variable", "cluster show", "/missing/variable"},
		{"/missing/variable", "cluster show --bucket /missing/after", "/missing/after"},
		{"/missing/variable", "--bucket /missing/before cluster show", "/missing/before"},
		{"/missing/variable", "--bucket /missing/before bucket verify", "/missing/before"},
		{"/missing/variable", "cluster show --context b", "/missing/named"},
		{"/missing/variable", "cluster show --config " + file, "/missing/of-file"},
		{"", "cluster show --bucket /missing/other --config " + file, "keep one of them"},
		{"", "cluster show --bucket /missing/other --context b", "give one"},
		{"", "config validate --bucket /missing/other " + file, "1 problem"},
		{"", "init --context bare", "has no scheme"},
		{"name/prod", "init", "has no scheme"},
		{"", "status --bucket s3:/typo", "must be s3://"},
	} {
		if t.Setenv("NETSY_BUCKET", c.variable); c.variable == "" {
			os.Unsetenv("NETSY_BUCKET")
		}
		if _, err := ctltest.Run(t, strings.Fields(c.args)...); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("NETSY_BUCKET=%s netsyctl %s: got %v, want %q", c.variable, c.args, err, c.says)
		}
	}
}
