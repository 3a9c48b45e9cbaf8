package etcdapi

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/node/etcdapi/lockpb"
	"github.com/netsy-io/netsy/pkg/record"
)

type lockServer struct{ *Server }

// errSessionExpired has the same message as etcd's.
var errSessionExpired = errors.New("mutex: session is expired")

// Lock returns once the caller's key is the oldest under the name.
func (s *lockServer) Lock(ctx context.Context, req *lockpb.LockRequest) (*lockpb.LockResponse, error) {
	if err := s.only(ProfileEtcd, "Lock"); err != nil {
		return nil, err
	}
	c := &contender{name: req.Name, lease: req.Lease, keepValue: true}
	held, err := s.contend(ctx, c)
	if err != nil {
		return nil, err
	}
	if held == nil {
		return nil, errSessionExpired
	}
	return &lockpb.LockResponse{Header: held, Key: c.key}, nil
}

// Unlock deletes the key that Lock returned.
func (s *lockServer) Unlock(ctx context.Context, req *lockpb.UnlockRequest) (*lockpb.UnlockResponse, error) {
	if err := s.only(ProfileEtcd, "Unlock"); err != nil {
		return nil, err
	}
	resp, err := s.KV().DeleteRange(ctx, &pb.DeleteRangeRequest{Key: req.Key})
	if err != nil {
		return nil, err
	}
	return &lockpb.UnlockResponse{Header: resp.Header}, nil
}

// awaitOlder waits until no key created before rev remains under name. It watches only the newest such key, so each
// deletion wakes only one waiter.
func (s *Server) awaitOlder(ctx context.Context, name []byte, rev int64) error {
	for {
		older := below(name)
		older.SortOrder, older.MaxCreateRevision = pb.RangeRequest_DESCEND, rev-1
		resp, err := s.KV().Range(ctx, older)
		if err != nil || len(resp.Kvs) == 0 {
			return err
		}
		err = s.eachEvent(ctx, &pb.WatchCreateRequest{Key: resp.Kvs[0].Key, StartRevision: resp.Header.Revision + 1}, func(_ *pb.ResponseHeader, e *mvccpb.Event) (bool, error) {
			return e.Type != mvccpb.Event_DELETE, nil
		})
		if err != nil {
			return err
		}
	}
}

// eachEvent calls f with each event of a watch until f returns false. It also returns nil if the watch is compacted, and
// the caller must then read again. It returns an error if the watch is refused.
func (s *Server) eachEvent(ctx context.Context, req *pb.WatchCreateRequest, f func(*pb.ResponseHeader, *mvccpb.Event) (more bool, err error)) error {
	stream, watched := s.o.Backend.Hub().NewStream(), s.watch.watchedBy(ctx)
	defer stream.Close()
	if err := stream.CreateFor(ctx, watched.holder(ctx), req); err != nil {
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
		if r.Canceled && r.CompactRevision == 0 {
			return status.Error(codes.ResourceExhausted, r.CancelReason)
		}
		if r.Canceled {
			return nil
		}
	}
}

// below returns a request for the oldest key under name.
func below(name []byte) *pb.RangeRequest {
	return &pb.RangeRequest{
		Key: fmt.Appendf(nil, "%s/", name), RangeEnd: fmt.Appendf(nil, "%s0", name), // '0' follows '/'
		SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_ASCEND, Limit: 1,
	}
}

func createdAt(key []byte, rev int64) []*pb.Compare {
	return []*pb.Compare{{Key: key, Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: rev}}}
}

func modifiedAt(key []byte, rev int64) []*pb.Compare {
	return []*pb.Compare{{Key: key, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_ModRevision{ModRevision: rev}}}
}

func rangeOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

func putOp(key, value []byte, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value, Lease: lease}}}
}

func deleteOp(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}
}
