package primary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/record"
)

// leases is the part of a term that grants, renews and ends leases. Its table is tentative, like the state that the
// sequencer evaluates: it shows a grant or a revocation before that is committed. So an answer that relies on the table
// first waits for a commit, or proves the term.
type leases struct {
	cfg   *Config
	term  leaseTerm
	life  context.Context // ends with the term
	space *throttle

	table        *lease.Expirer
	stages       leaseStages
	heldRenewals atomic.Int64 // the number of renewals in commitRenewal
}

// leaseTerm is what leases need from their term.
type leaseTerm interface {
	proposer
	Confirm(context.Context) error
	End(error)
	goFunc(func(context.Context))
}

// newLeases returns leases with an empty table. Renewable ones expire only while the Primary could answer a renewal.
func newLeases(life context.Context, cfg *Config, term leaseTerm, space *throttle) *leases {
	l := &leases{cfg: cfg, term: term, life: life, space: space, stages: newLeaseStages()}
	opts := []lease.Option{
		lease.WithLogger(cfg.Logger.Named("lease")), lease.WithMetrics(cfg.Metrics.leases), lease.WithPartKeys(cfg.LeasePartKeys),
	}
	if cfg.RenewableLeases {
		opts = append(opts, lease.WithProof(l.answersRenewals))
	}
	l.table = lease.NewExpirer(time.Now(), l.expire, opts...)
	return l
}

// answersRenewals returns nil once the Primary can answer every renewal. One that waits for a commit
// may hold back others on its stream, which the Primary has not even seen.
func (l *leases) answersRenewals(ctx context.Context) error {
	if l.heldRenewals.Load() > 0 {
		return l.barrier(ctx)
	}
	return l.term.Confirm(ctx)
}

// GrantUnstoredLease grants a lease that is fully described by its id, so nothing is stored.
func (l *leases) GrantUnstoredLease(ctx context.Context, ttl int64) (id, granted int64, err error) {
	if err := l.term.Confirm(ctx); err != nil {
		return 0, 0, err
	}
	return l.table.Grant(ttl)
}

// GrantLease grants a lease with the requested id, and stores a record of it.
func (l *leases) GrantLease(ctx context.Context, req *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if err := l.recordLeases(ctx); err != nil {
		return nil, err
	}
	if err := l.awaitLease(ctx, req.ID); err != nil {
		return nil, err
	}
	grant := func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
		owner := ""
		if a := w.Auth().Access(auth.CallerOf(ctx), s.Now); !a.All() {
			owner = a.User()
		}
		id, ttl, err := l.table.Prepare(req.ID, req.TTL, owner)
		if err != nil {
			return nil, nil, err
		}
		ch := w.GrantLease(id, ttl, s)
		l.table.Granted(id, ttl, w.Revision(), owner)
		return &pb.LeaseGrantResponse{Header: headerOf(w), ID: id, TTL: ttl}, ch, nil
	}
	return evaluated[pb.LeaseGrantResponse](l.term.propose(ctx, req, written(nil), authorize(ctx, auth.Access.Some, grant)))
}

// RevokeLease ends a lease and deletes its keys.
func (l *leases) RevokeLease(ctx context.Context, req *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if err := l.recordLeases(ctx); err != nil {
		return nil, err
	}
	if err := l.awaitIndexed(ctx); err != nil {
		return nil, err
	}
	rev, _, err := l.endLease(ctx, req.ID, false)
	return &pb.LeaseRevokeResponse{Header: rev}, err
}

// expire deletes an expired lease and its keys.
func (l *leases) expire(ctx context.Context, id int64) error {
	_, keys, err := l.endLease(auth.WithCaller(ctx, auth.Trusted), id, true)
	l.table.Expired(keys)
	if errors.Is(err, lease.ErrLeaseNotFound) {
		return nil // the lease no longer exists, or has been renewed
	}
	return err
}

// endLease deletes a lease and its keys. It uses a single write unless there are very many keys. Once the first write
// is committed, the lease has ended: if the call is cancelled or the term ends before the remaining keys are deleted,
// an Expirer deletes them.
func (l *leases) endLease(ctx context.Context, id int64, expired bool) (header *pb.ResponseHeader, keys int, err error) {
	part, err := l.endPart(ctx, id, expired)
	if err != nil {
		return nil, 0, err
	}
	for keys = part.keys; !part.last; keys += part.keys {
		switch part, err = l.endPart(auth.WithCaller(ctx, auth.Trusted), id, true); {
		case errors.Is(err, lease.ErrLeaseNotFound): // another caller has finished the job
			return l.publishedHeader(), keys, nil
		case err != nil: // the first part was applied, so don't report a clean failure
			return nil, keys, fmt.Errorf("%w: the lease is partly revoked: %w", ErrUnknownOutcome, err)
		}
	}
	return part.header, keys, nil
}

// endedPart is the result of one write of endLease.
type endedPart struct {
	header *pb.ResponseHeader
	keys   int
	last   bool
}

func (l *leases) endPart(ctx context.Context, id int64, expired bool) (*endedPart, error) {
	allowed := func(a auth.Access) error { return a.Lease(id, l.table) }
	end := func(w *keyspace.Working, s keyspace.Stamp) (result any, ch *keyspace.Change, err error) {
		err = l.table.End(id, expired, func(p *lease.Part) (_ record.Revision, err error) {
			if n := w.DeletableAtOnce(p.Keys); n < len(p.Keys) { // the keys' values are too large for one revision
				p.Keys, p.Last = p.Keys[:n], false
			}
			ch, err = w.EndLease(p.Lease, p.Keys, p.Last, s)
			result = &endedPart{header: headerOf(w), keys: len(p.Keys), last: p.Last}
			return w.Revision(), err
		})
		return result, ch, err
	}
	return evaluated[endedPart](l.term.propose(ctx, nil, written(nil), authorize(ctx, allowed, end)))
}

// KeepLease resets a lease to its full TTL. It needs a write only if a checkpoint lists the lease: a new Primary gives
// every other lease its full TTL, and can start only after the moment at which this call proved the term.
func (l *leases) KeepLease(ctx context.Context, req *pb.LeaseKeepAliveRequest) (*pb.LeaseKeepAliveResponse, error) {
	if err := l.recordLeases(ctx); err != nil {
		return nil, err
	}
	if err := l.awaitLease(ctx, req.ID); err != nil {
		return nil, err
	}
	if err := accessOf(ctx, l.cfg.Store).Lease(req.ID, l.table); err != nil {
		return nil, err
	}
	ttl, err := l.renew(ctx, req.ID)
	if errors.Is(err, lease.ErrLeaseNotFound) {
		err = cmp.Or(l.commitRenewal(ctx, req.ID), err) // the revocation may not be committed yet
	}
	if err != nil {
		return nil, err
	}
	return &pb.LeaseKeepAliveResponse{Header: l.publishedHeader(), ID: req.ID, TTL: ttl}, nil
}

// renew renews a lease, and then proves that the term is still current.
func (l *leases) renew(ctx context.Context, id int64) (ttl int64, err error) {
	ttl, at, err := l.table.Renew(id)
	if err != nil {
		return 0, err
	}
	if at > l.cfg.Store.Snapshot().Revision() {
		err = l.commitRenewal(ctx, id) // the committed history lacks the grant, or has an age of the lease
	} else {
		err = l.term.Confirm(ctx)
	}
	if err != nil {
		return 0, err
	}
	_, _, err = l.table.Renew(id) // renew again, because proving the term may have taken longer than the TTL
	return ttl, err
}

// barrier waits until all earlier proposals are committed.
func (l *leases) barrier(ctx context.Context) error {
	_, err := l.term.propose(ctx, nil, written(nil), func(*keyspace.Working, keyspace.Stamp) (any, *keyspace.Change, error) { return nil, nil, nil })
	return err
}

// LeaseTerms returns a lease's granted and remaining TTL, and optionally its keys.
func (l *leases) LeaseTerms(ctx context.Context, req *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	if err := l.awaitIndexed(ctx); err != nil {
		return nil, err
	}
	return evaluated[pb.LeaseTimeToLiveResponse](l.term.propose(ctx, nil, written(nil), authorize(ctx, func(a auth.Access) error {
		if !req.Keys {
			return a.Some()
		}
		return a.LeaseKeys(req.ID, l.table)
	}, func(w *keyspace.Working, _ keyspace.Stamp) (any, *keyspace.Change, error) {
		status, err := l.table.Status(req.ID, req.Keys)
		if err != nil {
			return nil, nil, err
		}
		resp := &pb.LeaseTimeToLiveResponse{Header: headerOf(w), ID: req.ID, TTL: int64(status.Remaining.Seconds()), GrantedTTL: int64(status.TTL.Seconds())}
		for _, key := range status.Keys {
			resp.Keys = append(resp.Keys, []byte(key))
		}
		return resp, nil, nil
	})))
}

// Leases lists the leases. There may be millions, so it reads them outside the sequencer, and then waits until what it
// has read is committed.
func (l *leases) Leases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	if err := l.awaitIndexed(ctx); err != nil {
		return nil, err
	}
	ids := l.table.All()
	if err := l.barrier(ctx); err != nil {
		return nil, err
	}
	if err := l.mayList(accessOf(ctx, l.cfg.Store), ids); err != nil {
		return nil, err
	}
	resp := &pb.LeaseLeasesResponse{Header: l.publishedHeader(), Leases: make([]*pb.LeaseStatus, len(ids))}
	for i, id := range ids {
		resp.Leases[i] = &pb.LeaseStatus{ID: id}
	}
	return resp, nil
}

// mayList returns an error unless the given permissions allow reading the keys of all the listed leases.
func (l *leases) mayList(a auth.Access, ids []int64) error {
	if a.All() {
		return nil
	}
	for _, id := range ids {
		if err := a.LeaseKeys(id, l.table); err != nil {
			return err
		}
	}
	return a.Some()
}

// HoldsLeases reports whether any lease may be active.
func (l *leases) HoldsLeases() bool { return !reached(l.stages.indexed) || l.table.Len() > 0 }

// recordLeases ensures that every lease has a record from now on.
func (l *leases) recordLeases(ctx context.Context) error {
	if err := l.awaitStage(ctx, l.stages.restored); err != nil || l.table.Recorded() {
		return err
	}
	// The marker invalidates every id that the table lacks.
	if err := l.awaitIndexed(ctx); err != nil {
		return err
	}
	_, err := l.term.proposeUncharged(ctx, nil, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
		if l.table.Recorded() {
			return nil, nil, nil
		}
		l.table.Record()
		return nil, w.RecordLeases(s), nil
	})
	return err
}

// publishedHeader returns a response header with the published revision.
func (l *leases) publishedHeader() *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: int64(l.cfg.Store.Snapshot().Revision())}
}

func headerOf(w *keyspace.Working) *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: int64(w.Revision())}
}

// evaluated converts a proposal's result to its response type.
func evaluated[T any](v any, err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	return v.(*T), nil
}
