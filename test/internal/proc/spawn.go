//go:build linux

package proc

import (
	"os/exec"
	"runtime"
	"sync"
	"syscall"

	"go.uber.org/goleak"
)

// spawner starts all processes from one locked thread that lives as long as the test binary, because the kernel sends
// the parent death signal when the parent thread exits. No process then outlives the tests, even after a panic, a
// timeout or kill -9.
var spawner = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go spawn(work) // ends with the test process: see above
	return work
})

// IgnoreSpawner tells goleak to ignore the goroutine that starts processes.
func IgnoreSpawner() goleak.Option {
	return goleak.IgnoreTopFunction("github.com/netsy-io/netsy/test/internal/proc.spawn")
}

func spawn(work <-chan func()) {
	runtime.LockOSThread()
	for f := range work {
		f()
	}
}

func start(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	done := make(chan error)
	spawner() <- func() { done <- cmd.Start() }
	return <-done
}
