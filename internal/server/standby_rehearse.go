package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// rehearse finds what would fail the start, and returns the bucket with its keys. It writes only below probe/.
func (s *standingBy) rehearse(ctx context.Context, c registry.Cutover) (objectstore.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	if err := s.rehearsePorts(c); err != nil {
		return nil, err
	}
	if s.source != nil && !s.TrustsBucket() {
		if err := s.source.CheckExpiry(); err != nil {
			return nil, err
		}
	}
	readable, err := s.rehearseKey(ctx)
	if err != nil {
		return nil, err
	}
	if !s.proven {
		if err := retry.Probe(ctx, s.store, s.log); err != nil {
			return nil, err
		}
		s.proven = true
	}
	return readable, bucket.CheckMayWrite(ctx, s.store, s.keysToWrite()...)
}

func (s *standingBy) rehearseKey(ctx context.Context) (objectstore.Store, error) {
	master, err := keyring.ParseMaster(s.Cluster.Encryption.Key)
	if err != nil {
		return nil, err
	}
	if master == nil {
		return s.store, keyring.CheckPlain(ctx, s.store, s.DataDir)
	}
	ring, err := keyring.Open(ctx, s.store, master)
	if errors.Is(err, keyring.ErrNoKeyring) {
		return nil, errors.New("it has a master key, but etcd's copy is not encrypted: copy etcd with that key, " +
			"or leave out --encryption-key until after the cutover")
	} else if err != nil {
		return nil, err
	}
	return encryption.With(s.store, ring), nil
}

// keysToWrite returns one key of each kind that the process writes before the cluster serves.
func (s *standingBy) keysToWrite() []string {
	keys, certified := []string{registry.ClusterKey}, identity.RoleElector
	if s.role == keyring.RoleNode {
		keys = append(keys, registry.NodeKey(s.NodeID), objectlog.ChunkKey(1))
		certified = identity.RolePeer
	}
	if s.elects() {
		keys = append(keys, bucket.ElectorLockKey, registry.MembersKey)
	}
	if s.TrustsBucket() {
		keys = append(keys, trust.Key(s.identityAs(certified)))
	}
	if s.Cluster.Encryption.Key != "" {
		keys = append(keys, bucket.KeyHolderPrefix+string(s.role)+"/"+s.NodeID)
	}
	return keys
}

func (s *standingBy) elects() bool { return s.role == keyring.RoleElector || s.WithElector }

// portsToOpen returns the TCP ports that the start opens: those that may still be etcd's, and the others.
func (s *standingBy) portsToOpen(c registry.Cutover) (etcds, own []port) {
	add := func(opens bool, p port) {
		switch {
		case !opens, p.addr == "":
		case isEtcdsPort(p.addr, c.Members):
			etcds = append(etcds, p)
		default:
			own = append(own, p)
		}
	}
	isNode, given := s.role == keyring.RoleNode, s.options.Sockets
	add(isNode && given.Client == nil, port{"NETSY_BIND_CLIENT", s.BindClient})
	add(isNode && given.Peer == nil, port{"NETSY_BIND_PEER", s.BindPeer})
	add(s.elects(), port{"NETSY_BIND_ELECTION", s.BindElection})
	for _, e := range s.listeners() {
		if e.Network != "unix" {
			etcds = append(etcds, port{e.Variable(), e.Address})
		}
	}
	return etcds, own
}

func (s *standingBy) listeners() []config.Endpoint {
	if s.role != keyring.RoleNode {
		return nil
	}
	return s.Listeners.Endpoints()
}

// isEtcdsPort reports whether an address has etcd's usual client port, or a member's peer port.
func isEtcdsPort(address string, members []registry.Member) bool {
	_, number, _ := net.SplitHostPort(address)
	hasNumber := func(url string) bool { return strings.HasSuffix(url, ":"+number) }
	return number == "2379" ||
		slices.ContainsFunc(members, func(m registry.Member) bool { return slices.ContainsFunc(m.PeerURLs, hasNumber) })
}

// rehearsePorts tries only the hosts of etcd's ports, which a restarting member must find free.
func (s *standingBy) rehearsePorts(c registry.Cutover) error {
	etcds, ports := s.portsToOpen(c)
	for _, p := range etcds {
		host, _, _ := net.SplitHostPort(p.addr)
		ports = append(ports, port{p.setting, net.JoinHostPort(host, "0")})
	}
	for _, e := range s.listeners() {
		if dir := filepath.Dir(e.Address); e.Network == "unix" && unix.Access(dir, unix.W_OK) != nil {
			return fmt.Errorf("%s: this user can't create a socket in %s", e.Variable(), dir)
		}
	}
	return tryPorts(ports)
}

func (s *standingBy) checkEtcdHasLeft(c registry.Cutover) error {
	etcds, _ := s.portsToOpen(c)
	return tryPorts(etcds)
}

func tryPorts(ports []port) error {
	opened, err := listen(ports...)
	return errors.Join(err, closeAll(opened))
}
