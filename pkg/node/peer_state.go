package node

import (
	"strings"

	"github.com/netsy-io/netsy/pkg/kv/disklog"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// nodeState describes the node to electors, to other nodes and to netsyctl.
func (p peerNode) nodeState(es disklog.ElectionState) *pb.NodeState {
	n := p.n
	role, assessed := n.state.currentRole(), n.health.Assess()
	ready, users := assessed.Ready, (*pb.Users)(nil)
	if a := n.mvcc.Snapshot().Auth(); a.Recorded() {
		u, r := a.Count()
		users = &pb.Users{Enabled: a.Enabled(), Users: int64(u), Roles: int64(r)}
	}
	s := &pb.NodeState{
		NodeId: n.o.NodeID, Incarnation: n.mvcc.Incarnation(),
		Health: assessed.Electable.Health, HealthReason: validText(assessed.Electable.Reason), PrimaryState: role,
		StartTimeUnixNano: n.started.UnixNano(),
		Tail:              &pb.Pos{Epoch: int64(es.Tail.Epoch), Revision: int64(es.Tail.Revision)},
		CommittedRevision: int64(n.mvcc.Snapshot().Revision()),
		PromisedEpoch:     int64(es.Promised), ServedEpoch: int64(es.Served), Leaving: n.state.isStopping(),
		Resigned: n.state.resignation(),
		Readiness: &pb.Readiness{
			Code: string(ready.Code), Reason: validText(ready.Reason),
			Warning: validText(ready.Warning.Reason), WarningCode: string(ready.Warning.Code),
		},
		FollowingEpoch: new(int64(n.state.followedEpoch())),
		Users:          users,
		History:        n.witness.Report(),
		Vitals:         n.health.Vitals(),
		Copy:           n.healer.Report(),
	}
	if term, _ := n.state.current(); term != nil {
		describeTerm(s, term)
	}
	return s
}

// describeTerm adds to s what only the active Primary knows.
func describeTerm(s *pb.NodeState, term *primary.Term) {
	s.HeartbeatUploads, s.Quota = term.HeartbeatUploads(), term.QuotaUse().Message()
	backlog := term.Unflushed()
	s.Unflushed = &pb.Unflushed{Revisions: backlog.Revisions, Bytes: backlog.Bytes, OldestAgeNanos: int64(backlog.Age)}
	if left, ok := term.TimeLeft(); ok {
		s.Unflushed.TimeLeftNanos = max(int64(left), 1)
	}
	if s.Users == nil {
		return
	}
	for _, u := range term.TenantUse() {
		s.Users.Quotas = append(s.Users.Quotas, &pb.RoleQuota{Role: u.Role, Bytes: u.Quota.Bytes, Writes: u.Quota.Writes, InUse: u.InUse})
	}
}

// validText replaces invalid UTF-8 in text. Reasons quote errors, which may hold any bytes, and gRPC ends a stream if a
// string field isn't UTF-8.
func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }
