//go:build linux && cgo

package sysmon

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// Goroutines never run on a thread with the monitor's slack, also if the monitor started it.
func TestOtherThreadsKeepTheirSlack(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var pipe [2]int
	if err := unix.Pipe(pipe[:]); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pipe[0])
	// Each goroutine blocks its thread in a system call, so the monitor has to start a thread for the next one.
	var begun, ended sync.WaitGroup
	for range 32 {
		begun.Add(1)
		ended.Go(func() {
			if got, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || got == slack {
				t.Errorf("a goroutine's thread has a slack of %d ns: %v", got, err)
			}
			begun.Done()
			unix.Read(pipe[0], make([]byte, 1))
		})
	}
	begun.Wait()
	unix.Close(pipe[1])
	ended.Wait()
}

// No thread has it on a machine with one processor.
func TestOneThreadHasTheSlack(t *testing.T) {
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, thread := range threads {
		got, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
			t.Skip("reading another thread's slack takes Linux 4.6 and CAP_SYS_NICE:", err)
		}
		if err != nil {
			t.Fatal(err)
		}
		if strings.TrimSpace(string(got)) == strconv.Itoa(slack) {
			n++
		}
	}
	if want := min(runtime.NumCPU()-1, 1); n != want {
		t.Errorf("%d of %d threads have the monitor's slack, want %d", n, len(threads), want)
	}
}
