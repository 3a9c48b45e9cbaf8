package etcdapi

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/netsy-io/netsy/pkg/record"
)

type lockServer struct{ *Server }

// errSessionExpired is worded as etcd words it.
var errSessionExpired = errors.New("mutex: session is expired")

// Lock answers once the caller's key is the oldest below the name.
func (s *lockServer) Lock(ctx context.Context, req *v3lockpb.LockRequest) (*v3lockpb.LockResponse, error) {
	if err := s.only(ProfileEtcd, "Lock"); err != nil {
		return nil, err
	}
	c, err := s.enter(ctx, req.Name, nil, req.Lease)
	if err != nil {
		return nil, err
	}
	held, err := s.awaitTurn(ctx, req.Name, c)
	if err != nil {
		return nil, err
	}
	if held == nil {
		return nil, errSessionExpired
	}
	return &v3lockpb.LockResponse{Header: held, Key: c.key}, nil
}

// Unlock deletes the key that Lock answered with.
func (s *lockServer) Unlock(ctx context.Context, req *v3lockpb.UnlockRequest) (*v3lockpb.UnlockResponse, error) {
	if err := s.only(ProfileEtcd, "Unlock"); err != nil {
		return nil, err
	}
	resp, err := s.KV().DeleteRange(ctx, &pb.DeleteRangeRequest{Key: req.Key})
	if err != nil {
		return nil, err
	}
	return &v3lockpb.UnlockResponse{Header: resp.Header}, nil
}

// contender waits for a lock or for leadership with a key of its own, "name/" and its lease in hex. The key
// with the lowest create revision has its turn. etcd's Go client, and so etcdctl, does the same by itself.
type contender struct {
	key    []byte
	lease  int64
	rev    int64            // that created the key
	before *mvccpb.KeyValue // the key as it was, if the lease had one already
	header *pb.ResponseHeader
}

// sessionTTL is of a lease that a caller didn't bring, in seconds. As in etcd, the caller has to keep it alive.
const sessionTTL = 60

// enter makes the caller's key, or finds it.
func (s *Server) enter(ctx context.Context, name, value []byte, lease int64) (*contender, error) {
	if lease == 0 {
		granted, err := s.Lease().LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: sessionTTL})
		if err != nil {
			return nil, err
		}
		lease = granted.ID
	}
	c := &contender{key: fmt.Appendf(nil, "%s/%x", name, lease), lease: lease}
	resp, err := s.KV().Txn(ctx, &pb.TxnRequest{
		Compare: createdAt(c.key, 0),
		Success: []*pb.RequestOp{putOp(c.key, value, lease)},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: c.key}}}},
	})
	if err != nil {
		return nil, err
	}
	c.header, c.rev = resp.Header, resp.Header.Revision
	if !resp.Succeeded {
		c.before = resp.Responses[0].GetResponseRange().Kvs[0]
		c.rev = c.before.CreateRevision
	}
	return c, nil
}

// awaitTurn waits until no older key is left below the name. The header is nil if c's own is gone by then. A
// caller that goes away leaves no key behind; one that loses its node finds its place again through another.
func (s *Server) awaitTurn(ctx context.Context, name []byte, c *contender) (*pb.ResponseHeader, error) {
	defer func() {
		if ctx.Err() != nil { // should this fail, the key ends with its lease
			_, _ = s.KV().Txn(context.WithoutCancel(ctx), &pb.TxnRequest{Compare: createdAt(c.key, c.rev), Success: []*pb.RequestOp{deleteOp(c.key)}})
		}
	}()
	if err := s.awaitOlder(ctx, name, c.rev); err != nil {
		return nil, err
	}
	own, err := s.KV().Range(ctx, &pb.RangeRequest{Key: c.key, MinCreateRevision: c.rev, MaxCreateRevision: c.rev, KeysOnly: true})
	if err != nil || len(own.Kvs) == 0 {
		return nil, err
	}
	return own.Header, nil
}

// awaitOlder waits for one key at a time, the youngest of the older ones: so a key that goes wakes one caller.
func (s *Server) awaitOlder(ctx context.Context, name []byte, rev int64) error {
	for {
		older := below(name)
		older.SortOrder, older.MaxCreateRevision = pb.RangeRequest_DESCEND, rev-1
		resp, err := s.KV().Range(ctx, older)
		if err != nil || len(resp.Kvs) == 0 {
			return err
		}
		err = s.follow(ctx, &pb.WatchCreateRequest{Key: resp.Kvs[0].Key, StartRevision: resp.Header.Revision + 1}, func(_ *pb.ResponseHeader, e *mvccpb.Event) (bool, error) {
			return e.Type != mvccpb.DELETE, nil
		})
		if err != nil {
			return err
		}
	}
}

// follow calls f with each event of a watch until f returns false, and also returns when the watch is at an end
// because its revision is compacted: callers read again then.
func (s *Server) follow(ctx context.Context, req *pb.WatchCreateRequest, f func(*pb.ResponseHeader, *mvccpb.Event) (more bool, err error)) error {
	stream, watched := s.o.Backend.Hub().NewStream(), s.watch.watchedBy(ctx)
	defer stream.Close()
	if err := stream.Create(ctx, req); err != nil {
		return s.watch.toStatus(ctx, err)
	}
	for {
		r, err := stream.Recv(ctx)
		if err != nil {
			return s.watch.toStatus(ctx, err)
		}
		if err := watched.mayRead(ctx, r.Events); err != nil {
			return err
		}
		for _, e := range r.Events {
			if more, err := f(s.header(record.Revision(r.Header.Revision)), e); err != nil || !more {
				return err
			}
		}
		if r.Canceled {
			return nil
		}
	}
}

// below asks for the first key below a name, in the order of their creation.
func below(name []byte) *pb.RangeRequest {
	return &pb.RangeRequest{
		Key: fmt.Appendf(nil, "%s/", name), RangeEnd: fmt.Appendf(nil, "%s0", name), // '0' follows '/'
		SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_ASCEND, Limit: 1,
	}
}

func createdAt(key []byte, rev int64) []*pb.Compare {
	return []*pb.Compare{{Key: key, Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: rev}}}
}

func putOp(key, value []byte, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value, Lease: lease}}}
}

func deleteOp(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}
}
