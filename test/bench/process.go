package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// process is a server's process.
type process struct {
	cmd   *exec.Cmd
	log   string        // the file with its output
	from  int64         // where that begins, after the output of earlier runs
	ended chan struct{} // closed once it has exited

	retired atomic.Bool // it was killed on purpose, and is no longer a member
}

// launch starts cmd, and appends its output to the file log.
func launch(cmd *exec.Cmd, log string) (*process, error) {
	out, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	from, err := out.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL} // it never outlives this program
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, log: log, from: from, ended: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // cmd.ProcessState has the result
		close(p.ended)
	}()
	return p, nil
}

// again starts the command of a process that has exited.
func (p *process) again() (*process, error) {
	cmd := exec.Command(p.cmd.Path, p.cmd.Args[1:]...)
	cmd.Dir, cmd.Env = p.cmd.Dir, p.cmd.Env
	return launch(cmd, p.log)
}

func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it fails if the process has exited already
	<-p.ended
}

func (p *process) retire() {
	p.retired.Store(true)
	p.kill()
}

// stop sends SIGTERM, and waits for the process to end.
func (p *process) stop() error {
	const timeout = 2 * time.Minute
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.ended:
	case <-time.After(timeout):
		p.kill()
	}
	if !p.cmd.ProcessState.Success() {
		return fmt.Errorf("it didn't stop cleanly within %v (%v)\n%s", timeout, p.cmd.ProcessState, p.lastLines())
	}
	return nil
}

// wait waits for the process to succeed.
func (p *process) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.ended:
	}
	if !p.cmd.ProcessState.Success() {
		return p.exitError()
	}
	return nil
}

// until polls a condition for as long as the process runs.
func (p *process) until(ctx context.Context, every time.Duration, holds func() bool) error {
	for !holds() {
		if !p.running() {
			return p.exitError()
		}
		if err := pause(ctx, every); err != nil {
			return fmt.Errorf("%w\n%s", err, p.lastLines())
		}
	}
	return nil
}

func (p *process) exitError() error {
	return fmt.Errorf("%s has exited (%v)\n%s", p.cmd.Path, p.cmd.ProcessState, p.lastLines())
}

func (p *process) hasLogged(text string) bool { return p.timesLogged(text) > 0 }

func (p *process) timesLogged(text string) int {
	b, _ := os.ReadFile(p.log)
	return strings.Count(string(b[min(p.from, int64(len(b))):]), text)
}

// lastLines returns the end of the log, which is removed with the data.
func (p *process) lastLines() string {
	b, _ := os.ReadFile(p.log)
	lines := strings.Split(strings.TrimSpace(gcLine.ReplaceAllString(string(b), "")), "\n")
	return strings.Join(lines[max(0, len(lines)-15):], "\n")
}
