// Package ctltest runs netsyctl's command lines in tests. It has three fixtures, from the cheapest to the most real:
// a Bucket has only objects, a Lab adds fake nodes, and a LiveLab is a running cluster.
//
// It imports the whole program, so a command's tests use it from an external test package.
package ctltest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"

	"go.uber.org/goleak"

	"github.com/netsy-io/netsy/pkg/ctl"
)

// The exit statuses that docs/reference/netsyctl.md promises.
const (
	ExitDone         = 0
	ExitFailed       = 1
	ExitInconclusive = 2
	ExitTrouble      = 3
)

// Main runs a package's tests without the caller's netsyctl settings, and checks for leaked goroutines.
func Main(m *testing.M) {
	testutil.UnsetSettings()
	os.Setenv("NETSY_CONTEXTS", os.DevNull+".none")
	goleak.VerifyTestMain(m)
}

// Run executes one command line and returns what it wrote to stdout and stderr.
func Run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	app := ctl.App()
	app.Writer, app.ErrWriter = &out, &out
	err := app.RunContext(context.Background(), append([]string{"netsyctl"}, args...))
	return out.String(), err
}

// MustRun is like Run, but ends the test if the command fails.
func MustRun(t *testing.T, args ...string) string {
	t.Helper()
	out, err := Run(t, args...)
	if err != nil {
		t.Fatalf("netsyctl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// RunStdout runs a command and returns its stdout without stderr.
func RunStdout(t *testing.T, args ...string) (out string, err error) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	app := ctl.App()
	app.Writer, app.ErrWriter = &stdout, &stderr
	err = app.RunContext(context.Background(), append([]string{"netsyctl"}, args...))
	return stdout.String(), err
}

// RunJSON runs a command, decodes its stdout, and returns the command's error.
func RunJSON(t *testing.T, into any, args ...string) error {
	t.Helper()
	out, err := RunStdout(t, args...)
	if jsonErr := json.Unmarshal([]byte(out), into); jsonErr != nil {
		t.Fatalf("netsyctl %v (error: %v) printed no valid JSON: %v\n%s", args, err, jsonErr, out)
	}
	return err
}

// WithContexts writes a contexts file and points NETSY_CONTEXTS at it.
func WithContexts(t *testing.T, body string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "contexts.json")
	if err := os.WriteFile(path, []byte(body), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("NETSY_CONTEXTS", path)
	return path
}

// OrPanic returns v, for calls that fail only if the test is wrong.
func OrPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Exists reports whether there is a file or directory at path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// WantExit fails the test unless err gives netsyctl this exit status, and its message contains each of says.
// The argument what names the command.
func WantExit(t *testing.T, what string, err error, status int, says ...string) {
	t.Helper()
	if got := ctl.ExitStatus(err); got != status {
		t.Errorf("%s: got exit status %d (error: %v), want %d", what, got, err, status)
	}
	testutil.Contains(t, what+": the error", fmt.Sprint(err), says...)
}
