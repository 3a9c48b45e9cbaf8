package etcdapi

import "github.com/netsy-io/netsy/pkg/identity"

// Policy says which certificates are let in on the client port of a node with the profile. In profile etcd, services.go has more
// to say about each RPC.
func Policy(profile Profile) identity.Policy {
	holders := []identity.Role{identity.RoleClient, identity.RoleAdmin}
	served := holders
	if profile == ProfileEtcd {
		served = append(served, identity.RoleUser)
	}
	p := identity.Policy{"/http/*": served} // see HTTP
	for _, service := range []string{
		"etcdserverpb.KV", "etcdserverpb.Watch", "etcdserverpb.Lease", "etcdserverpb.Cluster", "etcdserverpb.Maintenance", "etcdserverpb.Auth",
		"v3lockpb.Lock", "v3electionpb.Election",
	} {
		p["/"+service+"/*"] = served
	}
	if profile != ProfileEtcd { // there the rules of services.go don't apply to the client port
		p["/etcdserverpb.Maintenance/Snapshot"] = []identity.Role{identity.RoleAdmin}
	}
	for _, service := range []string{"grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"} {
		p["/"+service+"/*"] = holders
	}
	return p
}
