//go:build linux

package process

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/embed"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestEmbedPage builds the program of docs/install/embed.md in a module outside the checkout, and runs it.
func TestEmbedPage(t *testing.T) {
	t.Parallel()
	embedPage(t)
}

// TestEmbedPagePlain does so without the Makefile's flags, and therefore compiles every dependency again.
func TestEmbedPagePlain(t *testing.T) {
	testutil.Long(t)
	t.Setenv("GOFLAGS", "")
	t.Setenv("CGO_CFLAGS", "")
	embedPage(t)
}

func embedPage(t *testing.T) {
	root, err := filepath.Abs("../../..")
	testutil.Must(t, err)
	page, err := os.ReadFile(filepath.Join(root, "docs", "install", "embed.md"))
	testutil.Must(t, err)
	_, program, _ := strings.Cut(string(page), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	dir := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o600))
	run := func(name string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir, cmd.Stderr = dir, t.Output()
		out, err := cmd.Output()
		testutil.Must(t, err)
		return string(out)
	}
	const module = "github.com/netsy-io/netsy"
	run("cp", filepath.Join(root, "go.mod"), filepath.Join(root, "go.sum"), ".") // with Netsy's requirements nothing is downloaded
	run("go", "mod", "edit", "-module", "example.com/app", "-require", module+"@v0.0.0", "-replace", module+"="+root)
	run("go", "build")
	if got := run("./app", t.TempDir()); got != "world\n" {
		t.Errorf("the program printed %q", got)
	}
}

// TestEmbeddedMemberJoins: a member in this process joins a netsy-node, takes over from it, and hands back to a new disk.
func TestEmbeddedMemberJoins(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Nodes(1), cluster.InDirectory())
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	member, err := embed.Start(ctx, embed.Config{Bucket: c.Bucket.URL(), DataDir: t.TempDir(), Name: "embedded", Log: t.Output()})
	testutil.Must(t, err)
	defer member.Close()
	client, err := clientv3.New(member.ClientConfig())
	testutil.Must(t, err)
	defer client.Close()
	put := func(key string) {
		c.Await("the member takes a write", func(ctx context.Context) error {
			_, err := client.Put(ctx, key, "value")
			return err
		})
	}
	put("as replica")
	if status := c.TryCtl("status"); !strings.Contains(status.Stdout, "embedded") {
		t.Errorf("netsyctl doesn't show the member: %+v", status)
	}

	n := c.Nodes()[0]
	n.Stop()
	n.Wipe()
	put("as Primary")
	n.Start().AwaitReady()
	testutil.Must(t, member.Close())
	got, err := n.Etcd().Get(ctx, "as ", clientv3.WithPrefix())
	testutil.Must(t, err)
	if got.Count != 2 {
		t.Errorf("the node has %v", got.Kvs)
	}
}
