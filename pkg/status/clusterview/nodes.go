package clusterview

import (
	"context"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

func (c *Collector) readAnswers(ctx context.Context, r *Reading) error {
	if c.o.Ask != nil {
		r.Asked = AskAll(ctx, r.Registered.Nodes, c.o.Ask)
	}
	return nil
}

func redactAnswers(v *View) {
	if v.Users != nil {
		for i := range v.Users.Quotas {
			v.Users.Quotas[i].Role = ""
		}
	}
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if n.Error != "" {
			n.Error = PublicReason(n.Cause)
		}
		s := n.State
		if s == nil {
			continue
		}
		s.Reason = redact(s.Reason)
		s.ReadyReason = redact(s.ReadyReason)
		s.Warning = redact(s.Warning)
		if s.Clients != nil {
			s.Clients.ExpiringClient = ""
			s.Clients.WithoutUser = make([]string, len(s.Clients.WithoutUser)) // keeps only their number
		}
		if s.Fault != nil {
			s.Fault.Reason = redact(s.Fault.Reason)
		}
	}
}

// readUnreportedMismatch reads cluster.json again if it seems older than a node's history. The nodes
// were queried after the first read, so they may rightly have seen a later version.
func (c *Collector) readUnreportedMismatch(ctx context.Context, r *Reading) error {
	if mismatchOf(r.Asked) != nil || unreportedMismatch(&r.Leadership.Cluster, r.Asked) == nil {
		return nil
	}
	if cluster, err := c.reg.Cluster(ctx); err == nil {
		r.view.Mismatch = unreportedMismatch(&cluster, r.Asked)
	}
	return nil
}

// mismatchOf returns the most severe mismatch that any node reports, annotated with the node's id, or nil.
func mismatchOf(asked []Asked) (gravest *registry.MismatchError) {
	for _, a := range asked {
		if a.Answer == nil {
			continue
		}
		if m := registry.HistoryReportOf(a.Answer).Mismatch; m != nil && (gravest == nil || (m.Kind.StopsCluster() && !gravest.Kind.StopsCluster())) {
			gravest = registry.Mismatchf(m.Kind, "%s (says %s)", m.Detail, a.Answer.NodeId)
		}
	}
	return gravest
}

// unreportedMismatch returns a mismatch between c and a node's history, or nil. It covers nodes that haven't noticed
// the mismatch yet, or whose version doesn't check for one.
func unreportedMismatch(c *registry.Cluster, asked []Asked) *registry.MismatchError {
	mark := c.ClusterVersion()
	for _, a := range asked {
		if a.Answer != nil {
			if objection := registry.HistoryReportOf(a.Answer).ElectionBlocker(&mark); objection != nil {
				return objection
			}
		}
	}
	return nil
}

// addNodes adds the registered nodes, followed by any unregistered Primary or voters, which have left or lost their
// disks.
func (v *View) addNodes(c *registry.Cluster, nodes []registry.Node, members registry.Members) {
	known := map[registry.NodeRef]bool{}
	for _, n := range nodes {
		known[n.Ref()] = true
		v.Nodes = append(v.Nodes, Node{Registered: true, StartCount: n.StartCount, Version: n.Version, ClientURLs: n.ClientURLs, PeerURLs: n.PeerURLs,
			NodeID: n.NodeID, Incarnation: n.Incarnation, sleeps: n.Sleeps, ListenerURLs: n.ListenerURLs, PlainText: n.PlainText})
	}
	voters := map[registry.NodeRef]bool{}
	for _, x := range c.Durability.Voters {
		voters[x] = true
	}
	for _, x := range append([]registry.NodeRef{c.Primary}, c.Durability.Voters...) {
		if !x.IsZero() && !known[x] {
			known[x] = true
			v.Nodes = append(v.Nodes, Node{NodeID: x.NodeID, Incarnation: x.Incarnation, ClientURLs: []string{}, PeerURLs: []string{}})
		}
	}
	for i := range v.Nodes {
		n := &v.Nodes[i]
		ref := registry.NodeRef{NodeID: n.NodeID, Incarnation: n.Incarnation}
		n.MemberID, n.Primary, n.Voter = members.IDs[n.NodeID], ref == c.Primary, voters[ref]
	}
}

// addStates attaches each answer to its node. An answer from a different incarnation than the registered one is
// recorded as an error.
func (v *View) addStates(asked []Asked) {
	for _, a := range asked {
		for i := range v.Nodes {
			n := &v.Nodes[i]
			switch {
			case !n.Registered || n.NodeID != a.Registered.NodeID:
			case a.Err != nil:
				n.Error, n.Cause = a.Failure(), a.Cause()
			case a.Answer.Incarnation != n.Incarnation:
				n.Error = "incarnation " + a.Answer.Incarnation + " answers at its address"
				n.Cause = peer.OtherNode
			default:
				n.State = stateOf(a.Answer)
			}
		}
	}
}

func stateOf(s *peerpb.NodeState) *State {
	tail := peer.TailOf(s)
	return &State{
		Health:           HealthName(s.Health),
		Reason:           s.HealthReason,
		PrimaryState:     PrimaryStateName(s.PrimaryState),
		ServedEpoch:      record.Epoch(s.ServedEpoch),
		Revision:         tail.Revision,
		Epoch:            tail.Epoch,
		Committed:        record.Revision(s.CommittedRevision),
		Started:          time.Unix(0, s.StartTimeUnixNano),
		Leaving:          s.Leaving,
		ReadyCode:        s.Readiness.GetCode(),
		ReadyReason:      s.Readiness.GetReason(),
		Warning:          s.Readiness.GetWarning(),
		WarningCode:      s.Readiness.GetWarningCode(),
		Copy:             s.Copy.GetState(),
		SetAside:         s.Copy.GetSetAsideCommitted(),
		Clients:          clientsOf(s.Clients),
		HeartbeatUploads: s.HeartbeatUploads,
		raw:              s,
	}
}

func usersOf(u *peerpb.Users) *Users {
	if u == nil {
		return nil
	}
	users := &Users{Enabled: u.Enabled, Users: u.Users, Roles: u.Roles, Quotas: []RoleQuota{}}
	for _, q := range u.Quotas {
		users.Quotas = append(users.Quotas, RoleQuota{Role: q.Role, InUse: q.InUse, Bytes: q.Bytes, Writes: q.Writes})
	}
	return users
}

// HealthName returns the display name of h, such as "healthy" or "degraded".
func HealthName(h peerpb.Health) string {
	return strings.ToLower(strings.TrimPrefix(h.String(), "HEALTH_"))
}

// PrimaryStateName returns the display name of s, such as "replica" or "active".
func PrimaryStateName(s peerpb.PrimaryState) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "PRIMARY_STATE_"))
}

// computeDerived fills in the fields that are derived from the rest of the view.
func (v *View) computeDerived() {
	// Lag compares only the nodes' answers. The end of the log is read after the wait for silent nodes,
	// so against it even the Primary would lag.
	var committed record.Revision
	for i := range v.Nodes {
		s := v.Nodes[i].State
		if s == nil { // a sleeping node has also shut down its elector cleanly
			v.Nodes[i].Asleep = v.Nodes[i].sleeps && v.Elector == nil
			continue
		}
		if q := quota.Of(s.raw.GetQuota()); v.Nodes[i].Primary && q.Limit > 0 {
			v.Quota = &Quota{InUse: q.InUse, Limit: q.Limit, Near: q.Near(), Reached: q.Reached()}
		}
		if v.Nodes[i].Primary {
			v.Users = usersOf(s.raw.GetUsers())
		}
		switch u := s.raw.GetUnflushed(); {
		case !v.Nodes[i].Primary:
		case u != nil:
			age := time.Duration(u.OldestAgeNanos).Seconds()
			v.Unflushed, v.UnflushedBytes, v.OldestUnflushedSeconds = &u.Revisions, &u.Bytes, &age
			if u.TimeLeftNanos > 0 {
				v.TimeLeftSeconds = new(time.Duration(u.TimeLeftNanos).Seconds())
			}
		case v.ObjectLog != nil:
			n := max(int64(s.Committed-v.ObjectLog.Revision), 0)
			v.Unflushed = &n
		}
		committed = max(committed, s.Committed)
	}
	for i := range v.Nodes {
		if s := v.Nodes[i].State; s != nil {
			s.Lag = max(int64(committed-s.Revision), 0)
		}
	}
}
