package etcdapi

import (
	"cmp"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

type kvServer struct {
	pb.UnimplementedKVServer
	*Server
}

// Range serves a read from the local state if the request is serializable, and otherwise from a state proven to be
// current.
func (s *kvServer) Range(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := checkRange(req); err != nil {
		return nil, err
	}
	sn, err := s.snapshot(ctx, req.Serializable)
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	may := s.reader(ctx, req.Key, req.RangeEnd)
	if err := may(sn); err != nil {
		return nil, err
	}
	store := s.o.Backend.Store()
	footprint, err := store.RangeFootprint(sn, req)
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	resp, err := s.budget.readInBudget(ctx, footprint, func(room int64) (*pb.RangeResponse, error) {
		return store.RangeWithin(ctx, sn, req, room)
	})
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	if err := may(store.Snapshot()); err != nil { // authorize again, because the response may come from a later state
		return nil, err
	}
	s.fill(resp.Header)
	return resp, nil
}

func (s *Server) snapshot(ctx context.Context, serializable bool) (*keyspace.Snapshot, error) {
	if serializable {
		if sn := s.o.Backend.Store().Snapshot(); sn.Revision() > 0 {
			return sn, nil
		}
		// Nothing is known to be committed yet: wait for the first Primary.
	}
	return s.onPrimary(ctx, func(ctx context.Context, p Primary) (*keyspace.Snapshot, error) { return p.Snapshot(ctx) })
}

// samePrimaryPause is the pause before retrying on the same Primary. A draining Primary refuses requests immediately
// until it has finished. The pause is short compared with an election.
const samePrimaryPause = 20 * time.Millisecond

// onPrimary calls f with the Primary, waiting for one if necessary. It retries if the Primary refused the request
// because it is draining or no longer Primary, since f then certainly had no effect. It returns all other errors.
func (s *Server) onPrimary[T any](ctx context.Context, f func(context.Context, Primary) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	var last Primary
	clock := startStopwatch(ctx)
	for {
		p, err := s.o.Backend.Primary(ctx)
		clock.lap(findingPrimary)
		if err != nil {
			var none T
			return none, err
		}
		if p == last {
			_ = wait.For(ctx, samePrimaryPause)
		}
		last = p
		v, err := f(ctx, p)
		clock.lap(atPrimary)
		if err == nil || errors.Is(err, primary.ErrUnknownOutcome) || ctx.Err() != nil {
			return v, err
		}
		if !errors.Is(err, primary.ErrNotPrimary) && !errors.Is(err, primary.ErrDraining) {
			return v, err
		}
	}
}

// Txn evaluates a transaction.
func (s *kvServer) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := s.o.Limits.checkSize(req); err != nil {
		return nil, err
	}
	if err := s.o.Limits.checkTxn(req, s.o.Profile); err != nil {
		return nil, err
	}
	if keyspace.ReadOnly(req) {
		return s.readOnlyTxn(ctx, req)
	}
	resp, err := writeInBudget(ctx, s.Server, req, (*mvcc.Store).TxnFootprint, Primary.Txn)
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	if s.o.Meter.Active() {
		s.o.Meter.Txn(s.clientOf(ctx), req, resp)
	}
	s.fill(resp.Header)
	return resp, nil
}

// readOnlyTxn answers a transaction on this node, like a linearizable range, so that no write waits for it.
func (s *kvServer) readOnlyTxn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	sn, err := s.snapshot(ctx, false)
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	store, caller := s.o.Backend.Store(), auth.CallerOf(ctx)
	if err := accessTo(sn, caller).Txn(req, nil); err != nil { // only puts need to know the leases
		return nil, err
	}
	resp, err := s.budget.readInBudget(ctx, store.TxnFootprint(sn, req), func(room int64) (*pb.TxnResponse, error) {
		bounded, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
		defer cancel()
		resp, err := store.TxnWithin(bounded, sn, req, room)
		if err != nil {
			return nil, cmp.Or(bounded.Err(), err)
		}
		return resp, nil
	})
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	if resp.Header.Revision != int64(sn.Revision()) { // the response comes from a later state, so authorize it again
		if err := accessTo(store.Snapshot(), caller).Txn(req, nil); err != nil {
			return nil, err
		}
	}
	s.fill(resp.Header)
	return resp, nil
}

// Put writes one key. It requires the etcd profile.
func (s *kvServer) Put(ctx context.Context, req *pb.PutRequest) (*pb.PutResponse, error) {
	if err := s.only(ProfileEtcd, "Put"); err != nil {
		return nil, err
	}
	if err := s.o.Limits.checkSize(req); err != nil {
		return nil, err
	}
	if err := checkPut(req); err != nil {
		return nil, err
	}
	resp, err := writeInBudget(ctx, s.Server, req, (*mvcc.Store).PutFootprint, Primary.Put)
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	if s.o.Meter.Active() {
		s.o.Meter.Put(s.clientOf(ctx), req)
	}
	s.fill(resp.Header)
	return resp, nil
}

// DeleteRange deletes a key or a range of keys. It requires the etcd profile.
func (s *kvServer) DeleteRange(ctx context.Context, req *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if err := s.only(ProfileEtcd, "DeleteRange"); err != nil {
		return nil, err
	}
	if err := checkDelete(req); err != nil {
		return nil, err
	}
	resp, err := writeInBudget(ctx, s.Server, req, (*mvcc.Store).DeleteFootprint, Primary.DeleteRange)
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	if s.o.Meter.Active() {
		s.o.Meter.Delete(s.clientOf(ctx), req, resp)
	}
	s.fill(resp.Header)
	return resp, nil
}

// Compact drops history below a revision. In the kubernetes profile the Primary also compacts automatically, so the
// revision may be compacted already. That counts as success, because kube-apiserver would log an error otherwise.
func (s *kvServer) Compact(ctx context.Context, req *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	_, err := s.onPrimary(ctx, func(ctx context.Context, p Primary) (struct{}, error) {
		return struct{}{}, p.Compact(ctx, record.Revision(req.Revision))
	})
	overtaken := s.o.Profile == ProfileKubernetes && errors.Is(err, mvcc.ErrCompacted)
	if err != nil && !overtaken {
		return nil, toStatus(ctx, err)
	}
	if req.Physical {
		s.awaitPurged(ctx)
	}
	return &pb.CompactionResponse{Header: s.header(s.o.Backend.Store().Snapshot().Revision())}, nil
}

// awaitPurged waits until this node has removed the compacted records, which makes room for puts. It gives up silently
// after the request timeout, because the compaction itself has succeeded.
func (s *Server) awaitPurged(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	_ = s.o.Backend.Store().AwaitPurged(ctx) // fails only when ctx is done
}

// only refuses an RPC outside the configured profile.
func (s *Server) only(p Profile, rpc string) error {
	if s.o.Profile == p {
		return nil
	}
	compaction := ""
	if p == ProfileEtcd {
		compaction = " (history then grows until a client compacts it, unless compaction_retention is set)"
	}
	return status.Errorf(codes.Unimplemented, "netsy: %s is not served with etcd_api %q; set it to %q in the cluster file%s", rpc, s.o.Profile, p, compaction)
}
