//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/netsy-io/netsy/test/internal/scratch"
)

// A trial is one run of the command.
type trial struct {
	root   string // of Netsy's source
	logs   string
	prefix scratch.Prefix
	report *report

	running string // the test that has begun last, until it ends; after Ctrl-C, the one that was killed
}

// suites are run in order, until one fails. A cluster on an unfit bucket would only fail more slowly, and less clearly.
var suites = []struct{ dir, tests string }{
	{"./buckets/trial/conformance", "."},
	{"./e2e/faults", "^TestLife$"},
}

var errInterrupted = errors.New("interrupted")

func (t *trial) runTests(ctx context.Context) error {
	for _, s := range suites {
		fmt.Fprintln(os.Stderr, "compiling", s.dir)
		err := t.goTest(ctx, s.dir, s.tests)
		if ctx.Err() != nil {
			return errInterrupted
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) goTest(ctx context.Context, dir, tests string) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-json", "-count=1", "-failfast", "-timeout=20m", "-run", tests, dir,
		"-args", "-"+scratch.FlagName, t.prefix.URL)
	cmd.Dir, cmd.Stderr = filepath.Join(t.root, "test"), os.Stderr
	cmd.Env = append(environment(), "NETSY_TEST_KEEP="+t.logs, "GOTMPDIR="+t.logs)
	// All nodes must be dead before the clean-up, or they would write again.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	followErr := t.follow(events)
	if err := cmd.Wait(); err != nil {
		return errors.New("a check failed: its cause is above the report")
	}
	return followErr
}

// pathVariables name files with credentials or settings of the providers' libraries.
var pathVariables = []string{
	"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CA_BUNDLE", "AWS_WEB_IDENTITY_TOKEN_FILE", "GOOGLE_APPLICATION_CREDENTIALS",
	"AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_FEDERATED_TOKEN_FILE", "SSL_CERT_FILE",
}

// environment returns this process's variables, for processes that run in other directories.
func environment() []string {
	env := os.Environ()
	for _, name := range pathVariables {
		path := os.Getenv(name)
		if path == "" {
			continue
		}
		if absolute, err := filepath.Abs(path); err == nil {
			env = append(env, name+"="+absolute)
		}
	}
	return env
}

// An event is a line of go test -json.
type event struct{ Action, Test, Output, Key, Value string }

// framing matches the lines with which go test marks the course of a test.
var framing = regexp.MustCompile(`^\s*(=== |--- |PASS$|FAIL\b|ok\s)`)

// follow records the results of go test, and prints the output of a test that fails.
func (t *trial) follow(events io.Reader) error {
	output := map[string]*strings.Builder{}
	hasParts := map[string]bool{} // such a test has no line of its own, unless it is the first to fail
	for decoder := json.NewDecoder(events); ; {
		var e event
		switch err := decoder.Decode(&e); {
		case err == io.EOF:
			return nil
		case err != nil:
			_, _ = io.Copy(io.Discard, events) // so that go test doesn't block
			return fmt.Errorf("reading the output of go test: %w", err)
		}
		if output[e.Test] == nil {
			output[e.Test] = &strings.Builder{}
		}
		switch e.Action {
		case "run":
			t.running = e.Test
			hasParts[filepath.Dir(e.Test)] = true
		case "output", "build-output":
			if !framing.MatchString(strings.TrimSuffix(e.Output, "\n")) {
				output[e.Test].WriteString(e.Output)
			}
		case "attr":
			if step, isStep := strings.CutPrefix(e.Key, scratch.Steps); isStep {
				hasParts[e.Test] = true
				t.note(e.Test+"/"+step, outcomeOfStep(e.Value))
			} else {
				t.report.addFigure(e.Test, e.Key, e.Value)
			}
		case "pass":
			t.running = ""
			if e.Test != "" && !hasParts[e.Test] {
				t.note(e.Test, passed)
			}
		case "fail":
			t.running = ""
			if e.Test != "" && !t.report.hasFailure() {
				t.note(e.Test, failed)
			}
			fmt.Fprint(os.Stderr, output[e.Test])
		}
	}
}

func (t *trial) note(test string, o outcome) {
	name := strings.TrimPrefix(test, "Test")
	t.report.add(name, o)
	fmt.Fprintf(os.Stderr, "%-7s %s\n", o, name)
}
