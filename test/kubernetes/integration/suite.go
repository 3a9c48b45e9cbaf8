package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	"github.com/netsy-io/netsy/test/internal/tools"
	"github.com/netsy-io/netsy/test/internal/upstream"
)

// makeTree returns a directory that stands in for Kubernetes' repository. TestEtcdStoragePath reads its serialization
// test data from staging/, which the module k8s.io/kubernetes lacks: that part is published as k8s.io/api.
func makeTree(ctx context.Context) (string, error) {
	root, err := tools.Root()
	if err != nil {
		return "", err
	}
	api, err := upstream.ModuleDir(ctx, "k8s.io/api")
	if err != nil {
		return "", err
	}
	tree := filepath.Join(root, "bin", "kubernetes")
	link := filepath.Join(tree, "staging/src/k8s.io/api")
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		return "", err
	}
	if err := os.RemoveAll(link); err != nil { // it may lead to another version
		return "", err
	}
	return tree, os.Symlink(api, link)
}

// suite is a compiled package of test/integration.
type suite struct {
	binary string // its directory is where the tests run, and where their logs stay
	tests  []string
}

var testName = regexp.MustCompile(`(?m)^Test\w*$`)

// compile builds a package's tests into its place in tree, and lists those that match pattern.
func compile(ctx context.Context, tree, name, pattern string) (suite, error) {
	s := suite{binary: filepath.Join(tree, "test/integration", name, filepath.Base(name)+".test")}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-ldflags=-s -w", "-o", s.binary, "k8s.io/kubernetes/test/integration/"+name)
	if out, err := cmd.CombinedOutput(); err != nil {
		return s, fmt.Errorf("compile %s: %w\n%s", name, err, out)
	}
	// Even a listing starts a store.
	listing, err := runIsolated(ctx, netsy, s.log("list"), s.binary, "-test.list=("+pattern+")")
	if err != nil {
		return s, err
	}
	s.tests = testName.FindAllString(listing.output, -1)
	if !listing.ok || len(s.tests) == 0 && pattern == "" {
		return s, fmt.Errorf("can't list the tests of %s:\n%s", name, listing.output)
	}
	return s, nil
}

// run runs one test in a process of its own, because a kube-apiserver that starts too slowly ends its process.
func (s suite) run(ctx context.Context, test string, a attempt) (report, error) {
	return runIsolated(ctx, a.store, s.log(test+"."+a.name), s.binary, "-test.v", "-test.timeout=30m", "-test.run=^"+test+"$")
}

func (s suite) log(name string) string { return filepath.Join(filepath.Dir(s.binary), name+".log") }
