package primary

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/record"
)

// users is the part of a term that changes users, roles and tokens, and holds each role to its quota.
type users struct {
	cfg    *Config
	term   userTerm
	leases *leases
	space  *throttle

	tenants quota.Tenants
}

// userTerm is what users need from their term.
type userTerm interface {
	proposer
	Over() <-chan struct{}
	goFunc(func(context.Context))
}

func newUsers(cfg *Config, term userTerm, leases *leases, space *throttle) *users {
	return &users{cfg: cfg, term: term, leases: leases, space: space}
}

// authorize returns an evaluator that checks permissions before it runs eval. It looks up the caller identified by ctx
// in the tentative state, and passes the caller's permissions to the function allowed.
func authorize(ctx context.Context, allowed func(auth.Access) error, eval evaluator) evaluator {
	caller := auth.CallerOf(ctx)
	if caller == auth.Trusted {
		return eval
	}
	return func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
		if err := allowed(w.Auth().Access(caller, s.Now)); err != nil {
			return nil, nil, err
		}
		return eval(w, s)
	}
}

// accessOf returns the caller's permissions in the published state.
func accessOf(ctx context.Context, st *mvcc.Store) auth.Access {
	return st.Snapshot().Auth().Access(auth.CallerOf(ctx), time.Now())
}

// Administer changes users or roles, enables or disables authentication, records or renews a token, or disarms the
// quota alarm. It returns the resulting revision.
func (u *users) Administer(ctx context.Context, req *pb.InternalRaftRequest) (record.Revision, error) {
	if req.Alarm != nil {
		if err := accessOf(ctx, u.cfg.Store).AllKeys(); err != nil {
			return 0, err
		}
		u.space.disarmAlarm()
		return u.cfg.Store.Snapshot().Revision(), nil
	}
	if req.Authenticate != nil {
		return u.recordToken(ctx, req.Authenticate)
	}
	// A caller whom awaitLease has let pass must keep its permissions until the table is complete.
	if err := u.leases.awaitIndexed(ctx); err != nil {
		return 0, err
	}
	rev, err := u.term.propose(ctx, nil, written(nil), authorize(ctx, auth.Access.Root, func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
		recs, err := w.Auth().Change(req)
		if err != nil {
			return nil, nil, err
		}
		ch, err := w.ChangeAuth(recs, s)
		if err == nil && req.AuthUserDelete != nil {
			u.leases.table.Disown(req.AuthUserDelete.Name)
		}
		u.countTenants(w)
		return w.Revision(), ch, err
	}))
	if err != nil {
		return 0, err
	}
	return rev.(record.Revision), nil
}

// SetQuota gives a role a quota.
func (u *users) SetQuota(ctx context.Context, role string, q auth.Quota) error {
	_, err := u.term.propose(ctx, nil, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
		recs, err := w.Auth().SetQuota(role, q)
		if err != nil {
			return nil, nil, err
		}
		ch, err := w.ChangeAuth(recs, s)
		u.countTenants(w)
		return nil, ch, err
	})
	return err
}

// countTenants reloads the roles' quotas, and computes their current usage in the background.
func (u *users) countTenants(w *keyspace.Working) {
	sn := w.Snapshot()
	u.tenants.Update(sn.Auth(), sn.Size, func(count func()) { u.term.goFunc(func(context.Context) { count() }) })
}

// admitTenant waits until the caller's quotas allow the write, or returns why they don't.
func (u *users) admitTenant(ctx context.Context, values storing) error {
	if auth.CallerOf(ctx) == auth.Trusted || !u.tenants.Any() {
		return nil
	}
	switch a := accessOf(ctx, u.cfg.Store); {
	case values != nil && !u.tenants.Room(a, int64(proto.Size(values))):
		return ErrTenantQuota
	case !u.tenants.Wait(ctx, a, u.term.Over()):
		return ErrTenantWrites
	}
	return nil
}

// TenantUse returns the quota usage of each role, and updates the metrics.
func (u *users) TenantUse() []quota.TenantUse {
	all := u.tenants.Use()
	u.cfg.Metrics.tenants.now.Store(&all)
	return all
}

// tenantHasRoom reports whether p fits within its caller's quotas. It runs in the sequencer.
func (u *users) tenantHasRoom(p *proposal, w *keyspace.Working, s keyspace.Stamp) bool {
	if p.values == nil || !u.tenants.Any() {
		return true
	}
	return u.tenants.Room(w.Auth().Access(auth.CallerOf(p.ctx), s.Now), int64(proto.Size(p.values)))
}
