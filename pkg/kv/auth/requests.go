package auth

import (
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Leases provides the keys attached to each lease.
type Leases interface {
	Held(id int64) iter.Seq[string]
	// Bounds returns an inclusive range that contains all keys of the lease.
	Bounds(id int64) (first, last string)
}

// Put returns nil if the caller may execute r. To attach a lease, the caller must be allowed to write every key of
// that lease, because they expire together.
func (a Access) Put(r *pb.PutRequest, leases Leases) error {
	if a.All() {
		return nil
	}
	if err := a.Write(r.Key, nil); err != nil {
		return err
	}
	if err := a.Lease(r.Lease, leases); err != nil {
		return err
	}
	if r.PrevKv {
		return a.Read(r.Key, nil)
	}
	return nil
}

// Delete returns nil if the caller may execute r.
func (a Access) Delete(r *pb.DeleteRangeRequest) error {
	if err := a.Write(r.Key, r.RangeEnd); err != nil || !r.PrevKv {
		return err
	}
	return a.Read(r.Key, r.RangeEnd)
}

// Txn returns nil if the caller may execute every branch of r. Checking all branches keeps a refusal from revealing the
// result of the compares.
func (a Access) Txn(r *pb.TxnRequest, leases Leases) error {
	if a.All() {
		return nil
	}
	return a.txn(r, leases, map[int64]bool{})
}

// txn implements Txn. It records each checked lease in the given map and doesn't check that lease again, because a
// check may visit all keys of the lease.
func (a Access) txn(r *pb.TxnRequest, leases Leases, allowed map[int64]bool) error {
	for _, c := range r.Compare {
		if err := a.Read(c.Key, c.RangeEnd); err != nil {
			return err
		}
	}
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			if err := a.operation(op, leases, allowed); err != nil {
				return err
			}
		}
	}
	return a.err
}

func (a Access) operation(op *pb.RequestOp, leases Leases, allowed map[int64]bool) error {
	switch o := op.Request.(type) {
	case *pb.RequestOp_RequestRange:
		return a.Read(o.RequestRange.Key, o.RequestRange.RangeEnd)
	case *pb.RequestOp_RequestPut:
		put := &pb.PutRequest{Key: o.RequestPut.Key, Lease: o.RequestPut.Lease, PrevKv: o.RequestPut.PrevKv}
		if allowed[put.Lease] {
			put.Lease = 0
		}
		allowed[put.Lease] = true // safe to set before the check, because a failed check refuses the whole transaction
		return a.Put(put, leases)
	case *pb.RequestOp_RequestDeleteRange:
		return a.Delete(o.RequestDeleteRange)
	case *pb.RequestOp_RequestTxn:
		return a.txn(o.RequestTxn, leases, allowed)
	}
	return a.Root() // an unknown operation from a later etcd version
}

// Lease returns nil if the caller may revoke or renew a lease, which requires write permission on all its keys.
func (a Access) Lease(id int64, leases Leases) error { return a.each(id, leases, a.Write) }

// LeaseKeys returns nil if the caller may read all keys of a lease.
func (a Access) LeaseKeys(id int64, leases Leases) error { return a.each(id, leases, a.Read) }

func (a Access) each(id int64, leases Leases, may func(key, end []byte) error) error {
	if a.err != nil || a.All() || id == 0 {
		return a.err
	}
	// All writes wait for this check, and a lease may have a million keys. They usually share a prefix, so try their
	// bounds first.
	if first, last := leases.Bounds(id); may([]byte(first), []byte(last+"\x00")) == nil {
		return nil
	}
	for key := range leases.Held(id) {
		if err := may([]byte(key), nil); err != nil {
			return err
		}
	}
	return nil
}
