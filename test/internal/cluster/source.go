//go:build linux

package cluster

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// The kernel knows which process made a connection on loopback: the socket at the other end has an inode in
// /proc/net/tcp, and the process has that inode among its open files. So a partition between two processes needs no
// addresses of their own, no namespaces and no privileges.

// remoteSocket returns the socket at the other end of an accepted connection, as /proc/PID/fd names it. It returns ""
// if that socket is gone.
func remoteSocket(conn net.Conn) string {
	local, remote := kernelAddr(conn.RemoteAddr()), kernelAddr(conn.LocalAddr())
	f, err := os.Open("/proc/net/tcp")
	if err != nil {
		return ""
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		// proc(5): sl local_address rem_address st tx:rx tr:tm retrnsmt uid timeout inode
		if w := strings.Fields(lines.Text()); len(w) > 9 && w[1] == local && w[2] == remote {
			return "socket:[" + w[9] + "]"
		}
	}
	return ""
}

// hasOpen reports whether a process has the socket among its open files.
func hasOpen(pid int, socket string) bool {
	fds, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	for _, fd := range fds {
		if name, err := os.Readlink(fd); err == nil && name == socket {
			return true
		}
	}
	return false
}

// kernelAddr formats an IPv4 address as /proc/net/tcp does on a little-endian machine.
func kernelAddr(addr net.Addr) string {
	a := addr.(*net.TCPAddr).AddrPort()
	b := a.Addr().Unmap().As4()
	return fmt.Sprintf("%02X%02X%02X%02X:%04X", b[3], b[2], b[1], b[0], a.Port())
}
