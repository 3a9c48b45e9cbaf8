package standing

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/bucket/registry"
)

// Port is a socket that the start opens.
type Port struct {
	Setting          string // the variable that names it
	Network, Address string // arguments for net.Listen
	IsListener       bool   // a client or metrics listener, which takes the place of one of etcd's

	// Explain adds the setting and the next step to an error of net.Listen.
	Explain func(error) error
}

// mayBeEtcds reports whether a port is a listener, or has etcd's usual client port, or a member's peer port.
func (p Port) mayBeEtcds(members []registry.Member) bool {
	_, number, _ := net.SplitHostPort(p.Address)
	hasNumber := func(url string) bool { return strings.HasSuffix(url, ":"+number) }
	return p.IsListener || number == "2379" ||
		slices.ContainsFunc(members, func(m registry.Member) bool { return slices.ContainsFunc(m.PeerURLs, hasNumber) })
}

func (p Port) try(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return p.Explain(err)
	}
	return l.Close()
}

// rehearsePorts tries only the hosts of etcd's ports, which a restarting member must find free.
func rehearsePorts(ports []Port, c registry.Cutover) error {
	for _, p := range ports {
		if p.Network == "unix" {
			if dir := filepath.Dir(p.Address); unix.Access(dir, unix.W_OK) != nil {
				return fmt.Errorf("%s: this user can't create a socket in %s", p.Setting, dir)
			}
			continue
		}
		address := p.Address
		if p.mayBeEtcds(c.Members) {
			host, _, _ := net.SplitHostPort(address)
			address = net.JoinHostPort(host, "0")
		}
		if err := p.try(address); err != nil {
			return err
		}
	}
	return nil
}

func checkEtcdHasLeft(ports []Port, c registry.Cutover) error {
	for _, p := range ports {
		if p.Network == "unix" || !p.mayBeEtcds(c.Members) {
			continue
		}
		if err := p.try(p.Address); err != nil {
			return err
		}
	}
	return nil
}
