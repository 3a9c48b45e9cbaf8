package standing

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// Port is a socket that the start opens.
type Port struct {
	Setting          string // the variable that names it
	Network, Address string // arguments for net.Listen
	IsListener       bool   // a client or metrics listener, which may take the place of one of etcd's

	// Open opens the socket as the start does, or the same kind of socket at another address.
	Open func(address string) (net.Listener, error)

	isEtcds bool // by the last rehearsal
}

// ErrInUse is in the chain of the error of Port.Open if another socket has a TCP address.
var ErrInUse = errors.New("already in use")

const etcdClientPort = "2379"

func (p *Port) try(address string) error {
	l, err := p.Open(address)
	if err != nil {
		return err
	}
	return l.Close()
}

// flag returns the command-line form of the setting.
func (p *Port) flag() string {
	return "--" + strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(p.Setting, "NETSY_"), "_", "-"))
}

func (p *Port) heldByEtcd() error {
	return fmt.Errorf("%s: %s is already in use by etcd: this process needs it once etcd has stopped, unless %s names another port",
		p.Setting, p.Address, p.flag())
}

// Check opens and closes a port. If etcd has the port, the error says so.
func (p Port) Check(ctx context.Context) error {
	err := p.try(p.Address)
	if errors.Is(err, ErrInUse) && findHolder(ctx, p.Address, nil).kind == holderEtcd {
		return p.heldByEtcd()
	}
	return err
}

// rehearse returns an error if the port could not be opened once etcd has stopped.
func (p *Port) rehearse(ctx context.Context, members []registry.Member) error {
	if p.Network == "unix" {
		return p.rehearseUnix()
	}
	host, number, _ := net.SplitHostPort(p.Address)
	isPeerPort := hasPeerPort(members, number)
	if isPeerPort || number == etcdClientPort {
		// A member that is restarting must find its ports free, so only their host is tried.
		p.isEtcds = true
		if err := p.try(net.JoinHostPort(host, "0")); err != nil {
			return err
		}
		if isPeerPort || findHolder(ctx, p.Address, members).countsAsEtcd(members, true) {
			return nil
		}
	}
	p.isEtcds = false
	err := p.try(p.Address)
	if !errors.Is(err, ErrInUse) {
		return err
	}
	switch h := findHolder(ctx, p.Address, members); {
	case h.countsAsEtcd(members, p.IsListener):
		p.isEtcds = true
		return nil
	case h.kind == holderEtcd:
		return fmt.Errorf("%s: %s is in use by the etcd member %x, which the bucket doesn't list among the migrated ones: "+
			"if that member is migrated, restart the follower, and check that all followers and the cutover's command have this version; "+
			"otherwise name another port in %s", p.Setting, p.Address, h.member, p.flag())
	}
	return err
}

// rehearseUnix leaves an existing socket alone, because that is etcd's or stale.
func (p *Port) rehearseUnix() error {
	if dir := filepath.Dir(p.Address); unix.Access(dir, unix.W_OK) != nil {
		return fmt.Errorf("%s: this user can't create a socket in %s", p.Setting, dir)
	}
	if info, err := os.Lstat(p.Address); err == nil && info.Mode().Type() != fs.ModeSocket {
		return p.try(p.Address)
	}
	return nil
}

func hasPeerPort(members []registry.Member, number string) bool {
	hasNumber := func(url string) bool { return strings.HasSuffix(url, ":"+number) }
	return slices.ContainsFunc(members, func(m registry.Member) bool { return slices.ContainsFunc(m.PeerURLs, hasNumber) })
}

// checkFree returns an error while a TCP port is in use. It asks nobody, because writes are paused.
func checkFree(ports []Port) error {
	for _, p := range ports {
		if p.Network != "tcp" {
			continue
		}
		switch err := p.try(p.Address); {
		case p.isEtcds && errors.Is(err, ErrInUse):
			return p.heldByEtcd()
		case errors.Is(err, ErrInUse):
			return err
		}
	}
	return nil // the start reports any other error
}
