//go:build linux

// Package application runs docs/install/application.md with etcd's clients for Go, Node.js and Python.
// A shell function stands in for Docker: test/deploy/image runs the page's container.
package application

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

func TestFirstApplication(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	// The page's shell has no network, so the client's modules must be in the cache.
	if out, err := exec.Command("go", "-C", root, "build", "go.etcd.io/etcd/client/v3").CombinedOutput(); err != nil {
		t.Fatalf("building etcd's client: %v\n%s", err, out)
	}
	modules, _, _ := strings.Cut(tools.Path(t, "proto-loader-gen-types"), "/.bin/")
	guide.Run(t, guide.Options{
		Page: root + "/docs/install/application.md", Hidden: "hidden.md", Own: []string{"/var"}, Timeout: 10 * time.Minute,
		Path:   guide.Programs(t, "etcdctl"),
		Env:    []string{"ROOT=" + root, "NODE_MODULES=" + modules, "PYTHON=" + tools.Path(t, "python3@etcd3")},
		Before: guide.Script(t, "before.sh"), After: guide.Script(t, "after.sh"),
	})
}
