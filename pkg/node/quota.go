package node

import (
	"context"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/node/primary"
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
	return quota.Use{Limit: n.o.Settings().QuotaBytes()}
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
