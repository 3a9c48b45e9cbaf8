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

// quotaUse returns the Primary's quota usage. Until a Primary has reported it, the result holds only this node's
// configured limit.
func (n *Node) quotaUse() quota.Use {
	if r, _ := n.state.current(); r != nil {
		return r.QuotaUse()
	}
	if told := n.primaryQuota.Load(); told != nil {
		return *told
	}
	return quota.Use{Limit: n.o.settings().Quota}
}

// quotaOfTerm returns the quota usage if this node is the Primary, and nil otherwise.
func (n *Node) quotaOfTerm() *pb.QuotaUse {
	r, _ := n.state.current()
	if r == nil {
		return nil
	}
	return r.QuotaUse().Message()
}

// roleQuotas returns the quota and usage of each auth role if this node is the Primary.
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

// SetQuota sets a role's quota.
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

// logQuota logs when the Primary reaches its quota or nearly fills its disk, and when it has space again. Its argument
// is the result of the previous call. It also updates the tenants' quota metrics.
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
		n.log.Info("puts are accepted again: there is room", "event", logevent.QuotaRoom, "in_use", use.InUse, "quota", use.Limit)
	}
	return reached
}
