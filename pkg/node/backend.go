package node

import (
	"context"
	"fmt"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// backend implements etcdapi.Backend.
type backend struct{ n *Node }

// A route is the destination of the requests that need the Primary. With the zero value, they wait.
type route struct {
	primary  etcdapi.Primary
	redirect bool // fail the request, so that the client retries it on another node
}

// route returns the current route, or the zero value and a channel that is closed at the next change.
func (b backend) route() (route, <-chan struct{}) {
	p, changed := b.n.state.leader()
	return route{p, b.n.health.Redirects()}, changed
}

func (b backend) Primary(ctx context.Context) (etcdapi.Primary, error) {
	r, err := b.n.awaitState(ctx, b.route)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", primary.ErrNotPrimary, err)
	}
	if r.redirect {
		return nil, etcdapi.ErrUseOtherNode
	}
	return r.primary, nil
}

func (b backend) Leader() etcdapi.LeaderView { return b.n.state }
func (b backend) Store() *mvcc.Store         { return b.n.mvcc }

// Hub returns nil until a revision is published, because a watch from "now" would have no start revision.
func (b backend) Hub() *watch.Hub {
	if b.n.mvcc.Snapshot().Revision() == 0 {
		return nil
	}
	return b.n.hub
}

func (b backend) MemberID() uint64 {
	cs := b.n.ClusterState()
	return memberID(cs, b.n.o.NodeID)
}

// Status translates the node's readiness into etcd's terms, for Maintenance.Status, Alarm and /health.
func (b backend) Status() etcdapi.Status {
	cs := b.n.ClusterState()
	assessed, use := b.n.health.Assess(), b.n.quotaUse()
	ready := assessed.Ready
	st := etcdapi.Status{
		MemberID: memberID(cs, b.n.o.NodeID), Epoch: record.Epoch(cs.Epoch), Corrupt: !assessed.Serves,
		NoSpace: ready.Code == CodeStorage || ready.Warning.Code == CodeDisk || use.Reached(), DBSizeQuota: use.Limit,
	}
	if cs.Primary != nil {
		st.LeaderID = memberID(cs, cs.Primary.NodeId)
	}
	st.DBSize, st.DBSizeInUse = b.n.mvcc.Size()
	for _, why := range []string{ready.Reason, ready.Warning.Reason} {
		if why != "" {
			st.Errors = append(st.Errors, validText(why))
		}
	}
	if st.LeaderID == 0 || !b.n.state.HasLeader() {
		st.Errors = append(st.Errors, "etcdserver: no leader")
	}
	return st
}

func memberID(cs *pb.ClusterState, nodeID string) uint64 {
	for _, m := range cs.Members {
		if m.NodeId == nodeID {
			return m.MemberId
		}
	}
	return 0
}

// MembersFunc asks the elector for the members.
type MembersFunc func(context.Context) ([]*pb.Member, error)

// membersTimeout bounds a request for the member list. After that, the last known list is used.
const membersTimeout = time.Second

func (b backend) Members(ctx context.Context) ([]*etcdpb.Member, error) {
	if b.n.members != nil {
		if list := b.n.members.List(ctx); len(list) > 0 {
			return list, nil
		}
	}
	members := b.askForMembers(ctx)
	if len(members) == 0 {
		cs, err := b.n.awaitState(ctx, b.n.state.withMembers)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", primary.ErrNotPrimary, err)
		}
		members = cs.Members
	}
	out := make([]*etcdpb.Member, 0, len(members))
	for _, m := range members {
		out = append(out, &etcdpb.Member{ID: m.MemberId, Name: m.NodeId, ClientURLs: b.n.o.clientURLs(ctx, m), PeerURLs: m.PeerUrls})
	}
	return out, nil
}

// askForMembers returns the elector's list of members, or nil if the elector doesn't answer.
func (b backend) askForMembers(ctx context.Context) []*pb.Member {
	n := b.n
	if n.o.Network.Members == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	members, err := n.o.Network.Members(ctx)
	if err != nil {
		n.log.Debug("the elector did not answer; using the last pushed members", "error", err)
		return nil
	}
	return members
}
