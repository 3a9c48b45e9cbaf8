// Package membership keeps a node's place among the cluster's members. A Registrar writes and defends the node's own
// registration, and Members serves etcd's calls that add and remove members. pkg/bucket/registry/DESIGN.md has the rules.
package membership

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// Node is what this package asks of its node.
type Node interface {
	// ClusterState returns the last state from an elector.
	ClusterState() *pb.ClusterState
	// Changed returns a channel that is closed when that state may have changed.
	Changed() <-chan struct{}
	// Contact returns the time since an elector last answered a heartbeat, and whether that counts as recent.
	Contact() (since time.Duration, recent bool)
	// Ready reports whether the node serves requests.
	Ready() bool
	// ReachesPrimary reports whether the node is the active Primary or follows it.
	ReachesPrimary() bool
	// Mismatched reports whether the bucket contradicts the node's history.
	Mismatched() bool
	// Fail stops the node.
	Fail(error)
}

// Config configures a Registrar and its Members.
type Config struct {
	Node Node
	// Self is the node's registration, without the fields that come from its disk, its keys and Membership.
	Self    registry.Node
	Started time.Time // the start time that the node reports to its peers
	// Membership is nil if the node doesn't serve etcd's member calls.
	Membership *Membership

	Registry *registry.Registry
	Peers    peer.NodeDialer
	// Quorum returns the cluster's current setting.
	Quorum func() int
	// ClientURLs returns the URLs under which the caller of a member call reaches a member.
	ClientURLs func(context.Context, *pb.Member) []string

	Displaced prometheus.Counter
	Logger    hclog.Logger
}

// Membership describes a node that serves etcd's member calls. It must be allowed to write members.json.
// pkg/bucket/registry/DESIGN.md explains the calls.
type Membership struct {
	// Name and PeerURLs appear in the member list exactly as the operator gave them.
	Name     string
	PeerURLs []string
	// TokenHash is the hash of etcd's --initial-cluster-token. A new member compares the hash of its own token with
	// this value.
	TokenHash string
	// NoOthers, if not empty, is the reason why no member can be added.
	NoOthers string
}

// peerState returns the state of node r, or nil if r doesn't answer within answerTimeout.
func (c *Config) peerState(ctx context.Context, r registry.Node) *pb.NodeState {
	ctx, cancel := progress.WithTimeout(ctx, answerTimeout, nil)
	defer cancel()
	return peer.State(ctx, c.Peers, r, &pb.GetNodeStateRequest{})
}
