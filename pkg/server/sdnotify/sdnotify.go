// Package sdnotify reports a service's state to its service manager, using the protocol of sd_notify(3): datagrams sent
// to NOTIFY_SOCKET. Unlike go-systemd's SdNotify it has a timeout, so a hung manager can't block a node.
package sdnotify

import (
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
)

// writeTimeout bounds how long a hung manager can block a notification. A working manager's queue always has room.
const writeTimeout = time.Second

// Notifier sends notifications to a socket. The zero value discards them. It is safe for concurrent use.
type Notifier struct {
	socket string // empty if there is no service manager

	mu   sync.Mutex
	last string // the last status sent
}

// FromEnvironment returns the process's Notifier. It unsets NOTIFY_SOCKET, so that child processes can't send
// notifications on its behalf.
func FromEnvironment() (*Notifier, error) {
	n := &Notifier{socket: os.Getenv("NOTIFY_SOCKET")}
	switch {
	case n.socket == "":
		return n, nil
	case n.socket[0] != '/' && n.socket[0] != '@':
		return nil, fmt.Errorf("NOTIFY_SOCKET must be a path or an abstract socket, beginning with / or @ (got %q)", n.socket)
	}
	return n, os.Unsetenv("NOTIFY_SOCKET")
}

// Ready reports that startup is complete. It may be called more than once.
func (n *Notifier) Ready() error { return n.send("READY=1") }

// Stopping reports that the service is shutting down.
func (n *Notifier) Stopping() error { return n.send("STOPPING=1") }

// Extend asks the manager not to time the current start or stop out within d.
func (n *Notifier) Extend(d time.Duration) error {
	return n.send(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", d.Microseconds()))
}

// Status sets the line that systemctl status shows. It skips a line that equals the last one sent successfully.
func (n *Notifier) Status(line string) error {
	line = text.Printable(strings.ReplaceAll(line, "\n", " ")) // the protocol uses newlines to separate its variables
	n.mu.Lock()
	defer n.mu.Unlock()
	if line == n.last {
		return nil
	}
	if err := n.send("STATUS=" + line); err != nil {
		return err
	}
	n.last = line
	return nil
}

// send sends one notification, and fails if that takes longer than writeTimeout.
func (n *Notifier) send(state string) error {
	if n.socket == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: n.socket, Net: "unixgram"}) // Go treats a leading @ as an abstract socket
	if err != nil {
		return fmt.Errorf("notifying the service manager: %w", err)
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return fmt.Errorf("notifying the service manager: %w", err)
	}
	if _, err := conn.Write([]byte(state)); err != nil {
		return fmt.Errorf("notifying the service manager: %w", err)
	}
	return nil
}
