package node

import (
	"context"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/internal/status/findings"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// quotaUse is what the Primary's data takes of its quota. A node that has heard of no Primary's knows only its own cluster
// file.
func (n *Node) quotaUse() quota.Use {
	if r, _ := n.state.current(); r != nil {
		return r.QuotaUse()
	}
	if told := n.quotaTold.Load(); told != nil {
		return *told
	}
	return quota.Use{Limit: n.o.Quota}
}

// quotaOfTerm is that of this node's own data while it is the Primary, else nil.
func (n *Node) quotaOfTerm() *pb.QuotaUse {
	r, _ := n.state.current()
	if r == nil {
		return nil
	}
	return r.QuotaUse().Message()
}

// roleQuotas are those of etcd's Auth, on the active Primary.
func (n *Node) roleQuotas() (all []*pb.RoleQuota) {
	r, _ := n.state.current()
	if r == nil {
		return nil
	}
	for _, u := range r.TenantUse() {
		all = append(all, &pb.RoleQuota{Role: u.Role, Bytes: u.Quota.Bytes, Writes: u.Quota.Writes, InUse: u.InUse})
	}
	return all
}

// SetQuota changes one of them.
func (p peerNode) SetQuota(ctx context.Context, role string, q auth.Quota) error {
	r, _ := p.n.state.current()
	if r == nil {
		return primary.ErrNotPrimary
	}
	if err := r.SetQuota(ctx, role, q); err != nil {
		return err
	}
	p.n.log.Info("a role's quota was changed", "event", logevent.RoleQuotaChanged, "role", role, "quota_bytes", q.Bytes, "writes_per_second", q.Writes)
	return nil
}

// logQuota logs, on the Primary, that the quota is reached or the disk nearly full, or that there is room again. was: what it returned last.
// The metrics of tenants' quotas are brought up to date.
func (n *Node) logQuota(was bool) (reached bool) {
	r, _ := n.state.current()
	if r == nil {
		return false
	}
	r.TenantUse()
	use := r.QuotaUse()
	diskFull := r.DiskFull()
	switch reached = use.Reached() || diskFull; {
	case diskFull && !was:
		n.log.Error(findings.DiskFullAdvice, "event", logevent.QuotaReached, "in_use", use.InUse, "quota", use.Limit)
	case reached && !was:
		n.log.Error("puts are refused: the data has reached the quota", "event", logevent.QuotaReached, "in_use", use.InUse, "quota", use.Limit)
	case was && !reached:
		n.log.Info("puts are taken again: there is room", "event", logevent.QuotaRoom, "in_use", use.InUse, "quota", use.Limit)
	}
	return reached
}
