package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestProcessorTime(t *testing.T) {
	for _, pid := range []int{0, os.Getpid()} {
		before := rusage(t)
		got, err := processorTime(pid)
		if after := rusage(t); err != nil || got < before-tick || got > after+tick {
			t.Errorf("process %d: %v, %v, want between %v and %v", pid, got, err, before, after)
		}
	}
	if _, err := processorTime(1 << 28); err == nil {
		t.Error("a process that there isn't has used something")
	}
}

func rusage(t *testing.T) time.Duration {
	t.Helper()
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &r); err != nil {
		t.Fatal(err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

func TestMachineTime(t *testing.T) {
	m, err := parseMachineTime([]byte("cpu  10 20 30 40 50 60 70 80 90 100\ncpu0 1 1 1 1\n"))
	if want := (machineTime{busy: 190 * tick, stolen: 80 * tick}); err != nil || m != want {
		t.Errorf("%v, %v, want %v", m, err, want)
	}
	if _, err := parseMachineTime([]byte("intr 1")); err == nil {
		t.Error("any page is taken")
	}
}

// The first poll finds no leader.
func TestLeaderIsAwaited(t *testing.T) {
	asked := 0
	c := &target{procs: []*process{{}, {}, {}}, leads: func(_ context.Context, _ *target, member int) (bool, error) {
		asked++
		return asked > 3 && member == 2, nil
	}}
	if i, err := c.leader(t.Context()); i != 2 || err != nil || asked != 6 {
		t.Errorf("member %d, %v, after %d questions", i, err, asked)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c.leads = func(context.Context, *target, int) (bool, error) { return false, nil }
	if _, err := c.leader(ctx); err == nil {
		t.Error("a leader is reported, but there is none")
	}
}

func TestGCTime(t *testing.T) {
	const gc = "gc 7 @1.204s 3%: 0.5+12+0.25 ms clock, 1+2/4/8+0.5 ms cpu, 40->44->21 MB, 42 MB goal, 0 MB stacks, 0 MB globals, 2 P\n"
	p := &process{log: filepath.Join(t.TempDir(), "log")}
	if err := os.WriteFile(p.log, []byte(gc+"a warning\n"+gc), 0o644); err != nil {
		t.Fatal(err)
	}
	if got, rest := p.gcTime(), p.lastLines(); got != 31*time.Millisecond || rest != "a warning" {
		t.Errorf("%v, and the log has %q", got, rest)
	}
}
