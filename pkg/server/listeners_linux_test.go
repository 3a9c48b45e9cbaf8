package server

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
)

// loseSockDiag makes the kernel refuse sockets for sock_diag to the calling goroutine, as gVisor does.
func loseSockDiag(t *testing.T) {
	runtime.LockOSThread() // never unlocked, so that the thread and its filter end with the goroutine
	// These are offsets in seccomp_data on a little-endian machine.
	const number, domain, protocol = 0, 16, 32
	const load, ifEqual, ret = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: load, K: number}, {Code: ifEqual, K: unix.SYS_SOCKET, Jf: 5},
		{Code: load, K: domain}, {Code: ifEqual, K: unix.AF_NETLINK, Jf: 3},
		{Code: load, K: protocol}, {Code: ifEqual, K: unix.NETLINK_SOCK_DIAG, Jf: 1},
		{Code: ret, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPROTONOSUPPORT)},
		{Code: ret, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	testutil.Must(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Skip("this kernel can't filter system calls:", errno)
	}
}

func TestDefaultListenerNeedsSockDiag(t *testing.T) {
	p := newWorld(t).settings(t, 1)
	p.Listeners = config.Listeners{ClientURLs: "http://" + testutil.FreeAddr(t), IsDefault: true}
	tryOut := func() (checked string, started error) {
		var out strings.Builder
		(&checks{process: newBareProcess(silent(p)), out: &out}).ports(t.Context(), presence.Node)
		_, err := newProcess(t.Context(), silent(p))
		return out.String(), err
	}
	passes := func(when string) {
		if checked, err := tryOut(); err != nil || strings.Contains(checked, "FAILED") {
			t.Errorf("%s: want no failure, got %v and\n%s", when, err, checked)
		}
	}
	passes("with sock_diag")

	loseSockDiag(t)
	nextStep := "--listen-client-urls " + p.Listeners.ClientURLs
	checked, err := tryOut()
	if !errors.As(err, new(*Misconfigured)) || !strings.Contains(err.Error(), nextStep) {
		t.Errorf("the start: got %v, want a lasting failure that names %s", err, nextStep)
	}
	if !strings.Contains(checked, "FAILED") || !strings.Contains(checked, nextStep) {
		t.Errorf("the check: want a failure that names %s, got\n%s", nextStep, checked)
	}

	p.Listeners.IsDefault = false
	passes("with a named listener")
}
