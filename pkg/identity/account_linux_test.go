package identity

import (
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestClientAccount(t *testing.T) {
	testutil.RealTime(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	testutil.Must(t, err)
	server, err := l.Accept()
	testutil.Must(t, err)
	defer server.Close()
	if uid, err := clientAccount(server); err != nil || uid != os.Geteuid() {
		t.Errorf("an open socket: got %d, %v, want this process's account", uid, err)
	}
	testutil.Must(t, client.Close())
	if uid, err := clientAccount(server); err == nil {
		t.Errorf("a socket that its client has closed passes for that of uid %d", uid)
	}
	listener := &sharedCredentials{ownAccount: true}
	if err := listener.checkAccount(server); !isDisconnect(err) || listener.publicCause(err) != "" {
		t.Errorf("a client that has closed its socket: got %v, want a disconnect", err)
	}
}

// accountOf returns the result of clientAccount for a client that has prepared its socket.
func accountOf(t *testing.T, prepare func(fd int) error) (uid int, err error) {
	t.Helper()
	testutil.RealTime(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer l.Close()
	var refused error
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { refused = prepare(int(fd)) })
	}}
	client, err := dialer.Dial("tcp", l.Addr().String())
	testutil.Must(t, err)
	defer client.Close()
	if refused != nil {
		t.Skipf("this account can't prepare the socket: %v", refused)
	}
	server, err := l.Accept()
	testutil.Must(t, err)
	defer server.Close()
	return clientAccount(server)
}

func TestClientBoundToTheLoopbackDevice(t *testing.T) {
	if uid, err := accountOf(t, func(fd int) error { return syscall.BindToDevice(fd, "lo") }); err != nil || uid != os.Geteuid() {
		t.Errorf("got %d, %v, want this process's account", uid, err)
	}
}

// A node that runs as nobody in a user namespace would otherwise take every outside account for its own.
func TestNobodyIsNoAccount(t *testing.T) {
	if uid, err := accountOf(t, func(fd int) error { return syscall.Fchown(fd, 65534, 65534) }); err == nil {
		t.Errorf("the id of all unknown accounts passes for uid %d", uid)
	}
}

func TestListenerForTheOwnAccount(t *testing.T) {
	s := listenWith(t, Listener{Plain: true, OwnAccount: true}, nil)
	s.expect(t, nil, "guest:")

	var notRoot error
	other := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { notRoot = syscall.Fchown(int(fd), 12345, 12345) })
	}}
	conn, err := other.Dial("tcp", s.addr)
	testutil.Must(t, err)
	defer conn.Close()
	if notRoot != nil {
		t.Skipf("only root can give a socket to another account: %v", notRoot)
	}
	_, err = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
	testutil.Must(t, err)
	answer, _ := io.ReadAll(conn)
	for _, want := range []string{"403 Forbidden", "not uid 12345", "--listen-client-urls http://" + s.addr} {
		if !strings.Contains(string(answer), want) {
			t.Errorf("another account got %q, want %q", answer, want)
		}
	}
}
