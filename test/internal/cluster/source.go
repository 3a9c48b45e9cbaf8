//go:build linux

package cluster

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// The kernel knows which process made a connection on loopback: the socket at the other end has an inode,
// and the process has that inode among its open files. So a partition between two processes needs no
// addresses of their own, no namespaces and no privileges.

// remoteSocket returns the socket at the other end of an accepted connection, as /proc/PID/fd names it. It returns ""
// if that socket is gone. It uses sock_diag(7), because reading /proc/net/tcp takes longer with every socket of the
// machine: peers then time out and dial again, which makes it slower still.
func remoteSocket(conn net.Conn) string {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return ""
	}
	kernel := os.NewFile(uintptr(fd), "sock_diag")
	defer kernel.Close()

	src, dst := conn.RemoteAddr().(*net.TCPAddr), conn.LocalAddr().(*net.TCPAddr)
	req := diagRequest{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, Cookie: anyCookie}
	req.Header = unix.NlMsghdr{Len: uint32(binary.Size(req)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(req.SrcPort[:], uint16(src.Port))
	binary.BigEndian.PutUint16(req.DstPort[:], uint16(dst.Port))
	copy(req.Src[:], src.IP.To4())
	copy(req.Dst[:], dst.IP.To4())
	var resp diagResponse // an error message is no shorter, because it quotes the request
	if binary.Write(kernel, binary.NativeEndian, req) != nil || binary.Read(kernel, binary.NativeEndian, &resp) != nil ||
		resp.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
		return ""
	}
	return fmt.Sprintf("socket:[%d]", resp.Inode)
}

const anyCookie = 1<<64 - 1

// diagRequest is a message with the kernel's struct inet_diag_req_v2.
type diagRequest struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [6]byte
	SrcPort, DstPort [2]byte
	Src, Dst         [16]byte
	_                uint32
	Cookie           uint64
}

// diagResponse is a message with the kernel's struct inet_diag_msg.
type diagResponse struct {
	Header unix.NlMsghdr
	_      [68]byte
	Inode  uint32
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
