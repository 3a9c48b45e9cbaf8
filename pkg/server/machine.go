package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/migrate/standing"
)

// port is an address to listen on, and the name of its setting.
type port struct{ setting, addr string }

// listen opens all ports. If one fails, it closes the others.
func listen(ports ...port) (ls []net.Listener, err error) {
	for _, p := range ports {
		l, err := net.Listen("tcp", p.addr)
		if err != nil {
			return nil, errors.Join(p.explain(err), closeAll(ls))
		}
		ls = append(ls, l)
	}
	return ls, nil
}

// openUnless returns the given listener if it is not nil, and otherwise opens the port. It opens nothing if the port
// has no address.
func (p port) openUnless(given net.Listener) (net.Listener, error) {
	if given != nil || p.addr == "" {
		return given, nil
	}
	l, err := net.Listen("tcp", p.addr)
	if err != nil {
		return nil, p.explain(err)
	}
	return l, nil
}

func (p port) explain(err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%s: %s is %w: stop the process that listens there, or choose another port with --%s",
			p.setting, p.addr, standing.ErrInUse, config.FlagOf(p.setting))
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("%s: %s is not an address of this machine: leave the host out to listen on all of them", p.setting, p.addr)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: this user may not listen on %s: choose a port above 1023", p.setting, p.addr)
	}
	return fmt.Errorf("%s: %w", p.setting, err)
}

func closeAll(ls []net.Listener) error {
	var errs []error
	for _, l := range ls {
		errs = append(errs, l.Close())
	}
	return errors.Join(errs...)
}

// checkDataDir returns an error if a node can't use dir. That is the case if dir or its nearest existing parent isn't
// writable, or if dir holds another user's files, for example after a manual start as root. The argument access is
// unix.Access, except in tests.
func checkDataDir(dir string, access func(path string, mode uint32) error) error {
	at := dir
	st, err := os.Stat(at)
	for ; errors.Is(err, fs.ErrNotExist) && at != filepath.Dir(at); st, err = os.Stat(at) {
		at = filepath.Dir(at)
	}
	if err == nil && !st.IsDir() {
		return fmt.Errorf("NETSY_DATA_DIR: %s is a file, not a directory", at)
	}
	if err == nil {
		err = access(at, unix.W_OK|unix.X_OK)
	}
	if err != nil {
		if errors.Is(err, syscall.EROFS) {
			return fmt.Errorf("NETSY_DATA_DIR: %s is on a read-only file system: mount that writable, or name another directory", at)
		}
		return fmt.Errorf("NETSY_DATA_DIR: %s is not writable by user %s (%w): change its owner (chown), or name another directory", at, userName(), err)
	}
	if at != dir {
		return nil // the data directory doesn't exist yet
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); e.Type().IsRegular() && errors.Is(access(path, unix.R_OK|unix.W_OK), fs.ErrPermission) {
			return fmt.Errorf("NETSY_DATA_DIR: %s is not owned by user %s, which this process runs as: chown -R %s %s", path, userName(), userName(), dir)
		}
	}
	return err
}

func userName() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return fmt.Sprint(os.Getuid())
}
