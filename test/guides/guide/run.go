//go:build linux

package guide

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// Options selects a page and configures its environment.
type Options struct {
	Page string   // path of the Markdown file; if empty, only Before and After run
	Dir  string   // where the commands begin; a temporary directory if empty
	Path []string // directories that come first in PATH
	Env  []string // added to the test's environment
	// Section limits the run to the blocks under this "## " heading, for a page with independent procedures.
	Section string
	// Through extends that run to the end of this later "## " heading's section.
	Through string
	// Hosts each get a name and an address on the loopback interface.
	Hosts []Host
	// Own lists existing directories whose changes are discarded, in addition to /etc.
	Own []string
	// Hidden is the path of a Markdown file with the steps that the page only marks; empty: there are none.
	Hidden string
	// Before is a script that sets up the page's prerequisites.
	Before string
	// After is a script that runs last. It replaces steps that the test can't run as written, or makes further checks.
	After string
	// Progress, if set, receives the output while the commands run.
	Progress io.Writer
	// Timeout bounds the whole run. The default is 5 minutes.
	Timeout time.Duration
}

// Script returns a file's text, for Before or After.
func Script(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Commands returns the commands of o.Page and its hidden steps, for the Before of a page that continues from there.
// What they print is not compared.
func Commands(t *testing.T, o Options) string {
	t.Helper()
	blocks, err := load(o)
	if err != nil {
		t.Fatal(err)
	}
	var s strings.Builder
	for _, b := range blocks {
		s.WriteString(b.shell())
	}
	return s.String()
}

// Host is a machine that a page names. All hosts resolve to the local machine.
type Host struct{ Name, IP string }

// mark distinguishes the script's own lines from command output.
const mark = "#guide:3f1c9a#"

// Run runs a page and compares the output with the page's examples. It returns all output, for further checks.
func Run(t *testing.T, o Options) string {
	t.Helper()
	for _, name := range []string{"ip", "curl", "jq", "openssl", "pgrep"} { // tools that the pages assume
		tools.Path(t, name)
	}
	blocks, err := load(o)
	if err != nil {
		t.Fatal(err)
	}
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.Timeout == 0 {
		o.Timeout = 5 * time.Minute
	}
	output, failure := run(t.Context(), o, script(o, blocks, mark))
	judge(t, o.Page, blocks, output, failure)
	return output
}

// run runs the script in namespaces of its own. Its shell is the first process of the
// process tree: all others end with it.
func run(ctx context.Context, o Options, script string) (output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	// Netsy's programs would obey the developer's own variables, and warn about those of the tests.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "NETSY_") })
	cmd.Env = append(cmd.Env, o.Env...)
	cmd.Env = append(cmd.Env, "PATH="+strings.Join(append(o.Path, os.Getenv("PATH")), ":"))
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS |
			syscall.CLONE_NEWIPC,
		Pdeathsig: syscall.SIGKILL,
	}
	if uid := os.Geteuid(); uid != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: uid, Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	var out strings.Builder
	cmd.Stdout = io.MultiWriter(&out, cmp.Or(o.Progress, io.Discard))
	cmd.Stderr = cmd.Stdout
	err = cmd.Run()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return out.String(), err
}

// judge fails the test if a block failed, or if its output differs from the page.
func judge(t *testing.T, page string, blocks []block, output string, failure error) {
	t.Helper()
	last, ran := "", 0
	for i, b := range blocks {
		page := cmp.Or(b.source, page)
		switch {
		case b.skip != "":
			t.Logf("%s:%d: not run: %s", page, b.line, b.skip)
		case b.commands():
			text, done := printed(output, mark, i)
			if !done {
				t.Fatalf("%s:%d: %v\n%s\nprinted:\n%s", page, b.line, failure, b.text, orAll(text, output))
			}
			last, ran = text, ran+1
		case b.language == "text" && b.file == "" && !compare(b.text, last):
			t.Errorf("%s:%d: the commands above print\n%s\nthe page shows\n%s", page, b.line, strings.TrimSpace(last), b.text)
		}
	}
	if failure != nil {
		t.Fatalf("%s: %v\n%s", page, failure, output)
	}
	if page == "" {
		return
	}
	if ran == 0 {
		t.Fatalf("%s has no commands", page)
	}
	t.Logf("%s: %d blocks of commands ran", page, ran)
}

// orAll returns a block's output, or all output if the block didn't start.
func orAll(text, output string) string {
	if text == "" {
		return output
	}
	return text
}
