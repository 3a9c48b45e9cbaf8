package server

import (
	"errors"
	"maps"
	"net"
	"strings"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
)

// addPorts adds the sockets, their TLS configuration and their access policies to a node's options.
func (d *process) addPorts(o *node.Options) error {
	policy := etcdapi.Policy(etcdapi.Profile(d.cluster().EtcdAPI))
	clientOpts, err := d.serverOptions(identity.ClientPort, policy)
	if err != nil {
		return err
	}
	shared, clientHTTP, err := d.source.SharedPortWith(d.Listeners.Ciphers(), identity.ClientPort, policy, d.log, d.tls)
	if err != nil {
		return err
	}
	peerOpts, err := d.serverOptions(identity.PeerPort, d.peerPolicy())
	if err != nil {
		return err
	}
	o.ClientServer, o.PeerServer, o.PeerServices = append(clientOpts, shared), peerOpts, d.peerServices
	o.Listeners, o.CheckHost, o.CheckExpiry = d.clientListeners(), d.source.CheckHost, d.source.CheckExpiry
	if d.BindClient != "" {
		o.ClientHTTP = clientHTTP.Serve
	}
	if d.opensPorts() {
		o.Listen = d.openPorts
	} else {
		o.Client, o.Peer = d.options.Sockets.Client, d.options.Sockets.Peer
	}
	return nil
}

// opensPorts reports whether the node has to open its client port or its peer port itself.
func (d *process) opensPorts() bool {
	return d.usesTCP() && (d.options.Sockets.Client == nil || d.options.Sockets.Peer == nil)
}

// openPorts opens the node's ports that aren't open yet.
func (d *process) openPorts() (client, peer net.Listener, err error) {
	peer, err = port{"NETSY_BIND_PEER", d.BindPeer}.openUnless(d.options.Sockets.Peer)
	if err != nil {
		return nil, nil, err
	}
	client, err = port{"NETSY_BIND_CLIENT", d.BindClient}.openUnless(d.options.Sockets.Client)
	if err != nil {
		return nil, nil, errors.Join(err, peer.Close())
	}
	return client, peer, nil
}

// peerPolicy returns the access policy of the peer port. If the node has no election port or no client port, the peer
// port also serves electors or netsyctl, respectively.
func (d *process) peerPolicy() identity.Policy {
	policy := maps.Clone(peer.Policy)
	if d.BindElection == "" {
		maps.Copy(policy, electionPolicy)
	}
	for method := range etcdapi.Policy(etcdapi.Profile(d.cluster().EtcdAPI)) {
		if d.BindClient == "" && !strings.HasPrefix(method, "/http/") {
			policy[method] = []identity.Role{identity.RoleAdmin}
		}
	}
	return policy
}

// peerServices adds to the peer port the services that have no port of their own.
func (d *process) peerServices(s *grpc.Server, api *etcdapi.Server) {
	if d.BindClient == "" {
		api.Register(s)
	}
	if d.BindElection == "" && d.elector != nil {
		d.elector.Register(s)
	}
}
