package identity

import (
	"errors"
	"fmt"
	"slices"
)

// Reasons for rejecting a certificate that is otherwise valid.
var (
	ErrWrongCluster = errors.New("wrong cluster")
	ErrWrongRole    = errors.New("wrong role")
	ErrWrongName    = errors.New("wrong identity")
)

// Expect describes the identity that a peer must have. The zero Expect rejects every identity.
type Expect struct {
	ClusterID string
	Roles     []Role // the acceptable roles
	Name      string // empty accepts any name
}

// Check returns nil if id matches e. Otherwise the error wraps ErrWrongCluster, ErrWrongRole or ErrWrongName, and
// includes the actual and expected values.
func (e Expect) Check(id Identity) error {
	switch {
	case e.ClusterID == "" || id.ClusterID != e.ClusterID:
		return fmt.Errorf("%w: %s belongs to cluster %q, want %q", ErrWrongCluster, id, id.ClusterID, e.ClusterID)
	case !slices.Contains(e.Roles, id.Role):
		return fmt.Errorf("%w: %s has role %q, want one of %v", ErrWrongRole, id, id.Role, e.Roles)
	case e.Name != "" && id.Name != e.Name:
		return fmt.Errorf("%w: %s is %q, want %q", ErrWrongName, id, id.Name, e.Name)
	}
	return nil
}

// ExpectNode expects the data node with the given node_id.
func ExpectNode(clusterID, nodeID string) Expect {
	return Expect{ClusterID: clusterID, Roles: []Role{RolePeer}, Name: nodeID}
}

// ExpectAnyNode expects any data node of the cluster.
func ExpectAnyNode(clusterID string) Expect {
	return Expect{ClusterID: clusterID, Roles: []Role{RolePeer}}
}

// ExpectElector expects a process that may serve an election port: an elector, or a node with a built-in elector.
func ExpectElector(clusterID string) Expect {
	return Expect{ClusterID: clusterID, Roles: []Role{RoleElector, RolePeer}}
}
