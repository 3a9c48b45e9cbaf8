//go:build linux

package proc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// raceExit is the exit status of a binary in which the race detector found something.
const raceExit = 66

// Proc is a process under test. Only Done, Out and Running are safe for concurrent use.
type Proc struct {
	Name string
	Out  *Output
	Done chan struct{} // closed when the process has exited

	t   testing.TB
	cmd *exec.Cmd
}

// Config describes a process to start.
type Config struct {
	Name    string // for messages
	Binary  string // an absolute path, or a name that package tools knows
	Args    []string
	Env     []string // the complete environment
	LogFile string   // also names the working directory
	Attr    *syscall.SysProcAttr
	Socket  *os.File  // optional socket, passed as in socket activation
	Stdout  io.Writer // if set, receives standard output, and Out gets only standard error
}

// Start starts a process. It is killed at the end of the test at the latest; its
// output is shown if the test fails.
func Start(t testing.TB, c Config) *Proc {
	t.Helper()
	out, err := newOutput(c.LogFile)
	if err != nil {
		t.Fatal(err)
	}
	path := c.Binary
	if !filepath.IsAbs(path) {
		path = tools.Path(t, path)
	}
	cmd := exec.Command(path, c.Args...)
	if c.Socket != nil { // only the process itself knows its id
		cmd = exec.Command("/bin/sh", append([]string{"-c", `export LISTEN_FDS=1 LISTEN_PID=$$; exec "$0" "$@"`, path}, c.Args...)...)
		cmd.ExtraFiles = []*os.File{c.Socket}
	}
	cmd.Env = append([]string{fmt.Sprintf("GORACE=halt_on_error=1 exitcode=%d", raceExit)}, c.Env...)
	cmd.Dir, cmd.SysProcAttr = filepath.Dir(c.LogFile), c.Attr
	cmd.Stdout, cmd.Stderr = out, out // one writer means one pipe and one copier, which Wait waits for
	if c.Stdout != nil {
		cmd.Stdout = c.Stdout
	}
	p := &Proc{t: t, Name: c.Name, cmd: cmd, Out: out, Done: make(chan struct{})}
	if err := start(cmd); err != nil {
		t.Fatalf("starting %s: %v", c.Name, err)
	}
	go func() { // ends with the process, which the cleanup below kills
		defer close(p.Done)
		_ = cmd.Wait() // ProcessState has the result
	}()
	t.Cleanup(p.cleanup)
	return p
}

func (p *Proc) cleanup() {
	if p.Running() {
		p.Signal(syscall.SIGKILL)
	}
	<-p.Done
	if strings.Contains(p.Out.String(), "WARNING: DATA RACE") {
		p.t.Errorf("the race detector stopped %s", p.Name)
	}
	if p.t.Failed() {
		p.t.Logf("---- end of the output of %s (pid %d, %v)\n%s", p.Name, p.Pid(), p.State(), p.Out.Tail(60))
	}
	if err := p.Out.file.Close(); err != nil {
		p.t.Error(err)
	}
}

// Pid returns the process id, which may be reused after the process exits.
func (p *Proc) Pid() int { return p.cmd.Process.Pid }

// State returns the exit state. It is valid once Done is closed.
func (p *Proc) State() *os.ProcessState { return p.cmd.ProcessState }

// Running reports whether the process has not exited. A paused process counts as running.
func (p *Proc) Running() bool {
	select {
	case <-p.Done:
		return false
	default:
		return true
	}
}

// Signal sends s, if the process runs.
func (p *Proc) Signal(s syscall.Signal) {
	p.t.Helper()
	// os.Process guards against pid reuse.
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("sending %v to %s: %v", s, p.Name, err)
	}
}

// Kill sends SIGKILL. It fails the test if the process has already exited.
func (p *Proc) Kill() {
	p.t.Helper()
	if !p.Running() {
		p.t.Fatalf("%s ended before it was killed: %v", p.Name, p.State())
	}
	p.Signal(syscall.SIGKILL)
	<-p.Done
}

// Pause sends SIGSTOP, and waits until all threads of the process have stopped.
func (p *Proc) Pause() {
	p.t.Helper()
	p.Signal(syscall.SIGSTOP)
	var err error = unix.EINTR
	for errors.Is(err, unix.EINTR) {
		err = unix.Waitid(unix.P_PID, p.Pid(), new(unix.Siginfo), unix.WSTOPPED|unix.WNOWAIT, nil)
	}
	if err != nil && !errors.Is(err, unix.ECHILD) { // ECHILD: it has ended
		p.t.Fatalf("pausing %s: %v", p.Name, err)
	}
}

// StopTimeout bounds a graceful stop, as a node's supervisor does.
const StopTimeout = 2 * time.Minute

// Stop sends SIGTERM and returns the exit status.
func (p *Proc) Stop() int {
	p.t.Helper()
	p.BeginStop()
	return p.Exit(StopTimeout)
}

// BeginStop sends SIGTERM without waiting.
func (p *Proc) BeginStop() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	p.Signal(syscall.SIGCONT) // it may be paused
}

// Exit waits for the process to exit and returns its status.
func (p *Proc) Exit(within time.Duration) int {
	p.t.Helper()
	ctx, cancel := WithTimeout(context.Background(), within) // cleanups call it, too
	defer cancel()
	select {
	case <-p.Done:
		return p.State().ExitCode()
	case <-ctx.Done():
		p.Signal(syscall.SIGQUIT) // dump the goroutines
		<-p.Done
		p.t.Fatalf("%s did not end within %v", p.Name, within)
		return -1
	}
}

// AwaitOutput waits until the process has written s.
func (p *Proc) AwaitOutput(ctx context.Context, s string) {
	p.t.Helper()
	ctx, cancel := WithTimeout(ctx, EventTimeout)
	defer cancel()
	if err := p.Out.Await(ctx, s, p.Done); err != nil {
		p.t.Fatalf("%s: %v", p.Name, err)
	}
}

// Binary returns the base name of the executable.
func (p *Proc) Binary() string { return filepath.Base(p.cmd.Path) }
