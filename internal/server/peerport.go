package server

import (
	"maps"
	"strings"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	"github.com/netsy-io/netsy/pkg/identity"
)

// peerPolicy says who may call what on the peer port. Where the node has no election port or no client port of its
// own, the peer port serves electors and netsyctl in their place.
func (d *process) peerPolicy() identity.Policy {
	policy := maps.Clone(peer.Policy)
	if d.BindElection == "" {
		maps.Copy(policy, electionPolicy)
	}
	for method := range etcdapi.Policy(etcdapi.Profile(d.Cluster.EtcdAPI)) {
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
