package primary

import (
	"context"
	"crypto/rand"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/pkg/record"
)

// judge has what eval does done only if allowed returns nil for the caller of ctx, by the state at the proposal's turn.
func judge(ctx context.Context, allowed func(auth.Access) error, eval evaluator) evaluator {
	caller := auth.CallerOf(ctx)
	if caller == nil {
		return eval
	}
	return func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
		if err := allowed(w.Auth().Access(caller, s.Now)); err != nil {
			return nil, nil, err
		}
		return eval(w, s)
	}
}

// access is what the caller of ctx may do by the published state.
func (r *Reign) access(ctx context.Context) auth.Access {
	return r.cfg.Store.Snapshot().Auth().Access(auth.CallerOf(ctx), time.Now())
}

// Administer changes users, roles, or whether they are in force, renews a token, or disarms the quota's alarm. It
// returns the revision after it.
func (r *Reign) Administer(ctx context.Context, req *pb.InternalRaftRequest) (record.Revision, error) {
	if req.Alarm != nil {
		if err := r.access(ctx).Root(); err != nil {
			return 0, err
		}
		r.wanted.Store(0)
		return r.cfg.Store.Snapshot().Revision(), nil
	}
	if req.Authenticate != nil {
		return r.renewToken(ctx, req.Authenticate.SimpleToken)
	}
	if know := r.cfg.KnowUsers; know != nil && !r.cfg.Store.Snapshot().Auth().Recorded() {
		if err := know(ctx); err != nil {
			return 0, err
		}
	}
	secret := make([]byte, auth.SecretBytes)
	rand.Read(secret) // it never fails
	rev, err := r.propose(ctx, nil, written(nil), judge(ctx, auth.Access.Root, func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
		recs, err := w.Auth().Change(req, secret)
		if err != nil {
			return nil, nil, err
		}
		ch, err := w.ChangeAuth(recs, s)
		if err == nil && req.AuthUserDelete != nil {
			r.leases.Disown(req.AuthUserDelete.Name)
		}
		r.countTenants(w)
		return w.Revision(), ch, err
	}))
	if err != nil {
		return 0, err
	}
	return rev.(record.Revision), nil
}

// renewToken lets a token that is still good live on. The token itself is the permission.
func (r *Reign) renewToken(ctx context.Context, token string) (record.Revision, error) {
	_, err := r.propose(ctx, nil, written(nil), func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
		recs, err := w.Auth().Renew(token, s.Now)
		if err != nil {
			return nil, nil, err
		}
		ch, err := w.ChangeAuth(recs, s)
		return nil, ch, err
	})
	return r.cfg.Store.Snapshot().Revision(), err
}

// SetQuota gives a role a quota.
func (r *Reign) SetQuota(ctx context.Context, role string, q auth.Quota) error {
	_, err := r.propose(ctx, nil, written(nil), func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
		recs, err := w.Auth().SetQuota(role, q)
		if err != nil {
			return nil, nil, err
		}
		ch, err := w.ChangeAuth(recs, s)
		r.countTenants(w)
		return nil, ch, err
	})
	return err
}

// countTenants learns of the roles' quotas as they are now, and counts in the background what is stored already.
func (r *Reign) countTenants(w *mvcc.Working) {
	sn := w.Snapshot()
	r.tenants.Update(sn.Auth(), sn.Size, func(count func()) { r.goFunc(func(context.Context) { count() }) })
}

// admitTenant returns once the caller's quotas let him write, or why they don't.
func (r *Reign) admitTenant(ctx context.Context, values storing) error {
	if auth.CallerOf(ctx) == nil || !r.tenants.Any() {
		return nil
	}
	switch a := r.access(ctx); {
	case values != nil && !r.tenants.Room(a, int64(values.Size())):
		return ErrTenantQuota
	case !r.tenants.Wait(ctx, a, r.over):
		return ErrTenantWrites
	}
	return nil
}

// TenantUse returns what roles take of their quotas, and has the metrics say so.
func (r *Reign) TenantUse() []quota.TenantUse {
	all := r.tenants.Use()
	r.cfg.Metrics.tenants.now.Store(&all)
	return all
}
