package identity

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
)

var errOtherAccount = errors.New("the default listener serves only root and the node's own account")

// checkAccount applies Listener.OwnAccount to a connection.
func (c *sharedCredentials) checkAccount(conn net.Conn) error {
	if !c.ownAccount {
		return nil
	}
	uid, err := clientAccount(conn)
	switch {
	case errors.Is(err, errNoAccounts):
		return nil
	case errors.Is(err, errClientClosed):
		return err
	case err != nil:
		err = fmt.Errorf("%w, and the client's is unknown (%v)", errOtherAccount, err) //nolint:errorlint // the cause must not pass for a disconnect
	case uid != 0 && uid != os.Geteuid():
		err = fmt.Errorf("%w, not uid %d", errOtherAccount, uid)
	default:
		return nil
	}
	return fmt.Errorf("%w: to serve every account, start the node with --listen-client-urls http://%s", err, conn.LocalAddr())
}

// errNoAccounts means that the operating system doesn't tell who owns a socket.
var errNoAccounts = errors.New("only Linux tells who owns a socket")

// errClientClosed counts as a disconnect. kube-apiserver drops connections while it starts, and a report of a foreign
// account would advise the operator to open the listener to everybody.
var errClientClosed = fmt.Errorf("the client has closed its socket: %w", io.EOF)
