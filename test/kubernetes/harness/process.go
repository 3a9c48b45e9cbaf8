// Package harness runs kube-apiserver on a store: a Netsy cluster from test/internal/cluster, etcd or kine. The last
// two validate the tests themselves, and serve as migration sources.
package harness

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/proc"
)

// stopTimeout bounds a graceful stop. kube-apiserver drains requests for up to a minute, and waits for its watches.
const stopTimeout = 90 * time.Second

// Process is another project's program, which can be stopped, killed, and started again with the same arguments.
// Each start appends to the same log file.
type Process struct {
	proc.Config
	DiesOfSignal bool // it re-raises the signal after a graceful stop, as etcd does

	t       testing.TB
	current *proc.Proc // nil while it is off
}

// NewProcess prepares a program, given by a path or a name of package tools, with its log in dir.
func NewProcess(t testing.TB, name, program, dir string, args ...string) *Process {
	return &Process{t: t, Config: proc.Config{
		Name: name, Binary: program, Args: args, Env: append(os.Environ(), "TMPDIR="+dir), LogFile: filepath.Join(dir, name+".log"),
	}}
}

// Start starts the process, and doesn't wait for it.
func (p *Process) Start() {
	p.t.Helper()
	p.current = proc.Start(p.t, p.Config)
}

// Running reports whether the process has started and not exited.
func (p *Process) Running() bool { return p.current != nil && p.current.Running() }

// Stop stops the process gracefully. It fails the test if the process exits with an error.
func (p *Process) Stop() {
	p.t.Helper()
	StopTogether(p)
}

// StopTogether is [Process.Stop] for several processes at the same time.
func StopTogether(all ...*Process) {
	all = slices.DeleteFunc(slices.Clone(all), func(p *Process) bool { return p.current == nil })
	for _, p := range all {
		p.current.Signal(syscall.SIGTERM)
		p.Resume()
	}
	for _, p := range all {
		p.t.Helper()
		code := p.current.Exit(stopTimeout)
		status := p.current.State().Sys().(syscall.WaitStatus)
		if code != 0 && !(p.DiesOfSignal && status.Signal() == syscall.SIGTERM) {
			p.t.Errorf("%s ended badly: %v", p.Name, p.current.State())
		}
		p.current = nil
	}
}

// Kill is kill -9.
func (p *Process) Kill() {
	p.t.Helper()
	p.current.Kill()
	p.current = nil
}

// Pause freezes the process until [Process.Resume].
func (p *Process) Pause() { p.current.Pause() }

// Resume resumes a paused process.
func (p *Process) Resume() { p.current.Signal(syscall.SIGCONT) }

// CleanUpLast returns a t whose cleanups run after all those that the test registers from now on. Every start of a
// process registers its kill as a cleanup. Processes that are started with this t are still there for a cleanup that
// stops them in order.
func CleanUpLast(t testing.TB) testing.TB {
	last := &lastCleanups{TB: t}
	t.Cleanup(func() {
		for _, f := range last.cleanups {
			defer f() // in reverse order, and also after one that calls Fatal
		}
	})
	return last
}

type lastCleanups struct {
	testing.TB
	cleanups []func()
}

func (l *lastCleanups) Cleanup(f func()) { l.cleanups = append(l.cleanups, f) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
