package identity

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// These types are the kernel's, from linux/inet_diag.h. See sock_diag(7).
type (
	diagSocketID struct {
		SourcePort, DestinationPort [2]byte // big-endian
		Source, Destination         [16]byte
		Interface                   uint32
		Cookie                      [2]uint32
	}
	diagRequest struct {
		Header                          unix.NlMsghdr
		Family, Protocol, Extensions, _ uint8
		States                          uint32
		ID                              diagSocketID
	}
	diagAnswer struct {
		Header                                     unix.NlMsghdr
		Family, State, Timer, Retransmits          uint8
		ID                                         diagSocketID
		Expires, ReadQueue, WriteQueue, UID, Inode uint32
	}
)

const (
	// loopbackDevice is the index of lo in every network namespace.
	loopbackDevice = 1
	// nobody is the kernel's answer for each account that has no id in this process's user namespace.
	nobody = 65534
)

var (
	errNoClientSocket = errors.New("no process on this machine has its socket open")
	errNobody         = errors.New("it is nobody, or outside the node's user namespace")
)

// CheckOwnAccount returns an error if a listener with OwnAccount would serve nobody, because the kernel doesn't tell
// who owns a socket. gVisor's doesn't, and a sandbox may forbid the question.
func CheckOwnAccount() error {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	_, err = socketOwner(l.Addr().(*net.TCPAddr).AddrPort(), netip.AddrPortFrom(netip.IPv4Unspecified(), 0))
	if err != nil && !errors.Is(err, errNobody) { // a node that runs as nobody still serves root
		return fmt.Errorf("%w, but this system doesn't tell who owns a socket (%v)", errOtherAccount, err)
	}
	return nil
}

// clientAccount asks the kernel who owns the other end of a TCP connection over IPv4.
func clientAccount(conn net.Conn) (uid int, err error) {
	client, err1 := netip.ParseAddrPort(conn.RemoteAddr().String())
	server, err2 := netip.ParseAddrPort(conn.LocalAddr().String())
	if err := errors.Join(err1, err2); err != nil {
		return 0, err
	}
	return socketOwner(client, server)
}

// socketOwner asks the kernel who owns the TCP socket with the given addresses.
func socketOwner(local, remote netip.AddrPort) (uid int, err error) {
	req := diagRequest{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: ^uint32(0)}
	req.Header = unix.NlMsghdr{Len: uint32(binary.Size(req)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	req.ID.Interface = loopbackDevice                 // finds a socket whether or not it is bound to the device
	req.ID.Cookie = [2]uint32{^uint32(0), ^uint32(0)} // any
	binary.BigEndian.PutUint16(req.ID.SourcePort[:], local.Port())
	binary.BigEndian.PutUint16(req.ID.DestinationPort[:], remote.Port())
	copy(req.ID.Source[:], local.Addr().Unmap().AsSlice())
	copy(req.ID.Destination[:], remote.Addr().Unmap().AsSlice())
	answer, err := askKernel(req)
	if err != nil {
		return 0, fmt.Errorf("sock_diag: %w", err)
	}
	switch {
	case answer.ID.DestinationPort != req.ID.DestinationPort: // there is no such connection, but a socket listens on the client's port
		return 0, errNoClientSocket
	case answer.Inode == 0: // the kernel reports the remnant of a closed socket as root's
		return 0, errClientClosed
	case answer.UID == nobody:
		return 0, errNobody
	}
	return int(answer.UID), nil
}

func askKernel(req diagRequest) (answer diagAnswer, err error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return answer, err
	}
	defer unix.Close(fd)
	message, err := binary.Append(nil, binary.NativeEndian, req)
	if err != nil {
		return answer, err
	}
	// Once it is connected, the socket takes no message from another process.
	if err := unix.Connect(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return answer, err
	}
	if _, err := unix.Write(fd, message); err != nil {
		return answer, err
	}
	buf := make([]byte, binary.Size(answer))                                // the attributes that follow are cut off
	if _, _, err := unix.Recvfrom(fd, buf, unix.MSG_DONTWAIT); err != nil { // the kernel has answered during the write
		return answer, err
	}
	if _, err := binary.Decode(buf, binary.NativeEndian, &answer); err != nil {
		return answer, err
	}
	if answer.Header.Type == unix.NLMSG_ERROR {
		return answer, unix.Errno(-int32(binary.NativeEndian.Uint32(buf[unix.SizeofNlMsghdr:])))
	}
	return answer, nil
}
