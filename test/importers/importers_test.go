// Package importers builds programs that import Netsy, each in a module of its own whose versions the go command selects.
// It downloads modules, and compiles for several minutes.
package importers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const netsy = "github.com/netsy-io/netsy"

// module is a module outside the checkout.
type module struct {
	*testing.T
	dir string
}

func newModule(t *testing.T) module {
	m := module{t, t.TempDir()}
	m.run("mod", "init", "example.com/app")
	return m
}

func (m module) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// run runs the go command.
func (m module) run(args ...string) string {
	m.Helper()
	cmd := exec.CommandContext(m.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = m.dir, m.Output()
	out, err := cmd.Output()
	if err != nil {
		m.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (m module) addImport(path string) {
	m.must(os.WriteFile(filepath.Join(m.dir, filepath.Base(path)+".go"), fmt.Appendf(nil, "package main\nimport _ %q\n", path), 0o600))
}

// embedNetsy adds the program of docs/install/embed.md, tidies, and runs the program.
func (m module) embedNetsy() {
	root, err := filepath.Abs("../..")
	m.must(err)
	page, err := os.ReadFile(filepath.Join(root, "docs", "install", "embed.md"))
	m.must(err)
	_, program, _ := strings.Cut(string(page), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	m.must(os.WriteFile(filepath.Join(m.dir, "main.go"), []byte(program), 0o600))
	m.run("mod", "edit", "-replace", netsy+"="+root)
	m.run("mod", "tidy")
	m.Log(m.run("list", "-m", "go.etcd.io/etcd/api/v3"))
	if got := m.run("run", ".", m.TempDir()); got != "world" {
		m.Errorf("the program printed %q", got)
	}
}

// A plain go mod tidy selects the latest modules that Netsy doesn't name.
func TestNewProgram(t *testing.T) {
	newModule(t).embedNetsy()
}

// Kubernetes' storage layer shares etcd's client and k8s.io/kms with Netsy, and must compile with Netsy's versions.
func TestBesideKubernetes(t *testing.T) {
	const storage = "k8s.io/apiserver/pkg/storage/etcd3"
	m := newModule(t)
	m.addImport(storage)
	m.run("get", storage+"@v0.37.3")
	m.embedNetsy()
}
