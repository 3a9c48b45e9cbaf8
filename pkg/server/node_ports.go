package server

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// addPorts adds the sockets, their TLS configuration and their access policies to a node's options.
func (proc *nodeProcess) addPorts(o *node.Options) error {
	if err := proc.source.UseRevocationList(proc.Listeners.CRLFile); err != nil {
		return err
	}
	policy := etcdapi.Policy(etcdapi.Profile(proc.settings.cluster().EtcdAPI))
	clientOpts, err := proc.serverOptions(identity.ClientPort, policy)
	if err != nil {
		return err
	}
	shared, clientHTTP, err := proc.source.SharedPort(proc.Listeners.Ciphers(), identity.ClientPort, policy, proc.log, proc.tls)
	if err != nil {
		return err
	}
	peerOpts, err := proc.serverOptions(identity.PeerPort, proc.peerPolicy())
	if err != nil {
		return err
	}
	o.Network.ClientServer, o.Network.PeerServer, o.Network.PeerServices = append(clientOpts, shared), peerOpts, proc.peerServices
	o.Network.Listeners, o.Network.CheckCertificate, o.Network.CheckExpiry = proc.listeners.clientListeners(), proc.checkCertificate, proc.source.CheckExpiry
	if proc.BindClient != "" {
		o.Network.ClientHTTP = clientHTTP.Serve
	}
	if proc.opensPorts() {
		o.Network.Listen = proc.openPorts
	} else {
		o.Network.Client, o.Network.Peer = proc.options.Sockets.Client, proc.options.Sockets.Peer
	}
	return nil
}

// opensPorts reports whether the node has to open its client port or its peer port itself.
func (proc *process) opensPorts() bool {
	return proc.usesTCP() && (proc.options.Sockets.Client == nil || proc.options.Sockets.Peer == nil)
}

// openPorts opens the node's ports that aren't open yet.
func (proc *nodeProcess) openPorts() (client, peer net.Listener, err error) {
	peer, err = port{"NETSY_BIND_PEER", proc.BindPeer}.openUnless(proc.options.Sockets.Peer)
	if err != nil {
		return nil, nil, err
	}
	client, err = port{"NETSY_BIND_CLIENT", proc.BindClient}.openUnless(proc.options.Sockets.Client)
	if err != nil {
		return nil, nil, errors.Join(err, peer.Close())
	}
	return client, peer, nil
}

// peerPolicy returns the access policy of the peer port. If the node has no election port or no client port, the peer
// port also serves electors or netsyctl, respectively.
func (proc *nodeProcess) peerPolicy() identity.Policy {
	policy := maps.Clone(peer.Policy)
	if proc.BindElection == "" {
		maps.Copy(policy, electionPolicy)
	}
	for method := range etcdapi.Policy(etcdapi.Profile(proc.settings.cluster().EtcdAPI)) {
		if proc.BindClient == "" && !strings.HasPrefix(method, "/http/") {
			policy[method] = []identity.Role{identity.RoleAdmin}
		}
	}
	return policy
}

// peerServices adds to the peer port the services that have no port of their own.
func (proc *nodeProcess) peerServices(s *grpc.Server, api *etcdapi.Server) {
	if proc.BindClient == "" {
		api.Register(s)
	}
	if proc.BindElection == "" && proc.elector != nil {
		proc.elector.Register(s)
	}
}

// checkCertificate returns a problem with the node's TLS files that doesn't keep it from serving yet.
func (proc *nodeProcess) checkCertificate() error {
	refused := proc.source.RefusedReload()
	if refused == nil && proc.listeners.tls != nil {
		refused = proc.listeners.tls.RefusedReload()
	}
	if refused != nil {
		return fmt.Errorf("it can't use its new TLS files, so its next start would fail: %w", refused)
	}
	return proc.source.CheckHost()
}
