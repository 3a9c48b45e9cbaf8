package primary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/auth"
	"github.com/netsy-io/netsy/pkg/lease"
	"github.com/netsy-io/netsy/pkg/mvcc"
)

// OldNodesError: what needs records of a new kind begins only once all nodes know them, since any may be the next Primary.
type OldNodesError struct {
	What  string // that needs them; empty: leases that can be kept alive
	Nodes []string
}

func (e *OldNodesError) Error() string {
	what := cmp.Or(e.What, "leases can be kept alive and revoked")
	return fmt.Sprintf("netsy: %s once all nodes run this version; upgrade %s, or remove what is gone for good", what, strings.Join(e.Nodes, ", "))
}

// GRPCStatus is what a client gets.
func (e *OldNodesError) GRPCStatus() *status.Status {
	return status.New(codes.Unimplemented, e.Error())
}

// LeaseGrant makes a lease whose id says everything about it, so nothing is stored.
func (r *Reign) LeaseGrant(ctx context.Context, ttl int64) (id, granted int64, err error) {
	if err := r.Confirm(ctx); err != nil {
		return 0, 0, err
	}
	return r.leases.Grant(ttl)
}

// GrantLease makes a lease with a record, and with the id that is asked for. While there are older nodes, one
// of any id is made as they know it.
func (r *Reign) GrantLease(ctx context.Context, req *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	var old *OldNodesError
	if err := r.recordLeases(ctx); errors.As(err, &old) && req.ID == 0 {
		id, ttl, err := r.LeaseGrant(ctx, req.TTL)
		return &pb.LeaseGrantResponse{Header: r.present(), ID: id, TTL: ttl}, err
	} else if err != nil {
		return nil, err
	}
	return evaluated[pb.LeaseGrantResponse](r.propose(ctx, req, written(nil), judge(ctx, auth.Access.Some, func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
		id, ttl, err := r.leases.Prepare(req.ID, req.TTL, w.Revision()+1)
		if err != nil {
			return nil, nil, err
		}
		ch := w.GrantLease(id, ttl, s)
		r.leases.Granted(id, ttl, w.Revision())
		return &pb.LeaseGrantResponse{Header: headerOf(w), ID: id, TTL: ttl}, ch, nil
	})))
}

// RevokeLease ends a lease and deletes its keys.
func (r *Reign) RevokeLease(ctx context.Context, req *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if err := r.recordLeases(ctx); err != nil {
		return nil, err
	}
	rev, _, err := r.endLease(ctx, req.ID, false)
	return &pb.LeaseRevokeResponse{Header: rev}, err
}

// expire ends a lease that has run out.
func (r *Reign) expire(ctx context.Context, id int64) error {
	_, keys, err := r.endLease(ctx, id, true)
	r.leases.Expired(keys)
	if errors.Is(err, lease.ErrLeaseNotFound) {
		return nil // gone, or renewed
	}
	return err
}

// endLease deletes the keys of a lease together with it, in one write unless there are very many.
func (r *Reign) endLease(ctx context.Context, id int64, expired bool) (header *pb.ResponseHeader, keys int, err error) {
	for last := false; !last; {
		_, err := r.propose(ctx, nil, written(nil), judge(ctx, func(a auth.Access) error { return a.Lease(id, r.leases) }, func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
			end, err := r.leases.Ending(id, expired)
			if err != nil {
				return nil, nil, err
			}
			if n := w.DeletableAtOnce(end.Keys); n < len(end.Keys) { // their values are too large for one revision
				end.Keys, end.At, end.Last = end.Keys[:n], 0, false
			}
			ch, err := w.EndLease(id, end.Keys, end.At, s)
			if err != nil {
				return nil, nil, err
			}
			if end.Last {
				r.leases.Ended(id)
			}
			header, last, keys = headerOf(w), end.Last, keys+len(end.Keys)
			return nil, ch, nil
		}))
		if err != nil {
			return nil, 0, err
		}
	}
	return header, keys, nil
}

// KeepLease lets a lease last for its whole TTL from now on. It costs no write: a new Primary begins with the
// whole TTL of each lease, and it begins after the proof that this one still was.
func (r *Reign) KeepLease(ctx context.Context, req *pb.LeaseKeepAliveRequest) (*pb.LeaseKeepAliveResponse, error) {
	if err := r.recordLeases(ctx); err != nil {
		return nil, err
	}
	if err := r.access(ctx).Lease(req.ID, r.leases); err != nil {
		return nil, err
	}
	ttl, at, err := r.leases.Renew(req.ID)
	proven := r.Confirm
	if err != nil || at > r.cfg.Store.Snapshot().Revision() {
		proven = r.settle // the grant, or the end, may still be lost with this term
	}
	if err := proven(ctx); err != nil {
		return nil, err
	}
	return &pb.LeaseKeepAliveResponse{Header: r.present(), ID: req.ID, TTL: ttl}, err
}

// settle returns once all that was evaluated before is committed.
func (r *Reign) settle(ctx context.Context) error {
	_, err := r.propose(ctx, nil, written(nil), func(*mvcc.Working, mvcc.Stamp) (any, *mvcc.Change, error) { return nil, nil, nil })
	return err
}

// LeaseTerms describes a lease.
func (r *Reign) LeaseTerms(ctx context.Context, req *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	return evaluated[pb.LeaseTimeToLiveResponse](r.propose(ctx, nil, written(nil), judge(ctx, func(a auth.Access) error {
		if !req.Keys {
			return a.Some()
		}
		return a.LeaseKeys(req.ID, r.leases)
	}, func(w *mvcc.Working, _ mvcc.Stamp) (any, *mvcc.Change, error) {
		t, err := r.leases.Terms(req.ID, req.Keys)
		if err != nil {
			return nil, nil, err
		}
		resp := &pb.LeaseTimeToLiveResponse{Header: headerOf(w), ID: req.ID, TTL: int64(t.Remaining.Seconds()), GrantedTTL: int64(t.TTL.Seconds())}
		for _, key := range t.Keys {
			resp.Keys = append(resp.Keys, []byte(key))
		}
		return resp, nil, nil
	})))
}

// Leases lists the leases.
func (r *Reign) Leases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return evaluated[pb.LeaseLeasesResponse](r.propose(ctx, nil, written(nil), judge(ctx, r.mayList, func(w *mvcc.Working, _ mvcc.Stamp) (any, *mvcc.Change, error) {
		resp := &pb.LeaseLeasesResponse{Header: headerOf(w)}
		for _, id := range r.leases.All() {
			resp.Leases = append(resp.Leases, &pb.LeaseStatus{ID: id})
		}
		return resp, nil, nil
	})))
}

// mayList returns nil for who may read the keys of all leases.
func (r *Reign) mayList(a auth.Access) error {
	if a.All() {
		return nil
	}
	for _, id := range r.leases.All() {
		if err := a.LeaseKeys(id, r.leases); err != nil {
			return err
		}
	}
	return a.Some()
}

// HoldsLeases reports whether any lease hasn't ended.
func (r *Reign) HoldsLeases() bool { return len(r.leases.All()) > 0 }

// recordLeases sees to it that from now on each lease has a record.
func (r *Reign) recordLeases(ctx context.Context) error {
	if r.leases.Recorded() {
		return nil
	}
	if r.cfg.KnowLeases != nil {
		if err := r.cfg.KnowLeases(ctx); err != nil {
			return err
		}
	}
	_, err := r.propose(ctx, nil, written(nil), func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
		if r.leases.Recorded() {
			return nil, nil, nil
		}
		r.leases.Record()
		return nil, w.RecordLeases(s), nil
	})
	return err
}

// present is a header with the published revision.
func (r *Reign) present() *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: int64(r.cfg.Store.Snapshot().Revision())}
}

func headerOf(w *mvcc.Working) *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: int64(w.Revision())}
}

// evaluated is the outcome of a proposal with a response of its kind.
func evaluated[T any](v any, err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	return v.(*T), nil
}
