package etcdapi

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// reportedVersion is the etcd version whose behaviour the API follows. Clients use it to detect features:
// kube-apiserver requests progress notifications only from 3.4.31+ and 3.5.13+.
const reportedVersion = "3.6.11"

// EtcdVersion is the version of etcd that a node reports.
const EtcdVersion = reportedVersion

type maintenanceServer struct {
	pb.UnimplementedMaintenanceServer
	*Server
}

// Status describes this node. It uses only local state, so it always succeeds.
func (s *maintenanceServer) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	st := s.o.Backend.Status()
	published := s.o.Backend.Store().Snapshot().Revision()
	resp := &pb.StatusResponse{
		Header:      s.header(published),
		Version:     reportedVersion,
		DbSize:      st.DBSize,
		DbSizeInUse: st.DBSizeInUse,
		DbSizeQuota: st.DBSizeQuota,
		Leader:      st.LeaderID,
		Errors:      st.Errors,
	}
	if s.o.Profile == ProfileEtcd { // Netsy's equivalents of the Raft fields
		resp.RaftTerm = uint64(st.Epoch)
		resp.RaftIndex, resp.RaftAppliedIndex = uint64(s.o.Backend.Store().Tail().Revision), uint64(published)
		resp.StorageVersion = etcdsnap.StorageVersion
	}
	return resp, nil
}

// Alarm lists or disarms this node's alarms. Clients can't activate an alarm, because alarms are raised and cleared
// automatically. Disarming has an effect only if a put exceeded the remaining quota: smaller puts are then accepted
// again.
func (s *maintenanceServer) Alarm(ctx context.Context, req *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if req.Action != pb.AlarmRequest_GET {
		if err := s.allowed(ctx, auth.CallerOf(ctx), allKeys); err != nil {
			return nil, err
		}
	}
	switch req.Action {
	case pb.AlarmRequest_GET, pb.AlarmRequest_DEACTIVATE:
	default:
		return nil, status.Errorf(codes.Unimplemented, "netsy: alarm action %v is not served: alarms begin and end with their cause", req.Action)
	}
	resp := &pb.AlarmResponse{Header: s.header(s.o.Backend.Store().Snapshot().Revision())}
	st := s.o.Backend.Status()
	for _, alarm := range st.alarms() {
		if (req.Alarm == pb.AlarmType_NONE || req.Alarm == alarm) && (req.MemberID == 0 || req.MemberID == st.MemberID) {
			resp.Alarms = append(resp.Alarms, &pb.AlarmMember{MemberID: st.MemberID, Alarm: alarm})
		}
	}
	if req.Action == pb.AlarmRequest_DEACTIVATE && len(resp.Alarms) > 0 && st.DBSizeQuota > 0 {
		_, err := s.onPrimary(ctx, func(ctx context.Context, p Primary) (record.Revision, error) {
			return p.Administer(ctx, &pb.InternalRaftRequest{Alarm: req})
		})
		if err != nil {
			return nil, toStatus(ctx, err)
		}
	}
	return resp, nil
}

// alarms returns the raised alarms, which etcdctl endpoint health and /health check.
func (s *Status) alarms() []pb.AlarmType {
	var out []pb.AlarmType
	if s.NoSpace {
		out = append(out, pb.AlarmType_NOSPACE)
	}
	if s.Corrupt {
		out = append(out, pb.AlarmType_CORRUPT)
	}
	return out
}

// Defragment returns all free SQLite pages to the file system, and answers when that is done. Normally the store keeps
// some for later writes.
func (s *maintenanceServer) Defragment(ctx context.Context, _ *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	if err := s.only(ProfileEtcd, "Defragment"); err != nil {
		return nil, err
	}
	store := s.o.Backend.Store()
	store.Shrink()
	err := store.AwaitShrunk(ctx)
	if short, _ := store.ShortOfRoom(limit.Request); short && ctx.Err() == nil {
		return nil, status.Error(codes.ResourceExhausted, "netsy: the disk is still nearly full, as defragmenting frees only "+
			"what has been compacted: delete unneeded keys and compact at the current revision, or enlarge the disk")
	}
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	return &pb.DefragmentResponse{Header: s.header(s.o.Backend.Store().Snapshot().Revision())}, nil
}

// MoveLeader makes this node, which must be the Primary, hand over to another.
func (s *maintenanceServer) MoveLeader(ctx context.Context, req *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	if err := s.only(ProfileEtcd, "MoveLeader"); err != nil {
		return nil, err
	}
	patient, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	if err := s.o.Backend.MoveLeader(patient, req.TargetID); err != nil {
		return nil, toStatus(ctx, err)
	}
	return &pb.MoveLeaderResponse{Header: s.header(s.o.Backend.Store().Snapshot().Revision())}, nil
}

// HashKV hashes the data that clients can read on this node, up to a revision. As in etcd, nodes with the same revision
// and compact_revision have the same hash.
func (s *maintenanceServer) HashKV(ctx context.Context, req *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if err := s.only(ProfileEtcd, "HashKV"); err != nil {
		return nil, err
	}
	var resp *pb.HashKVResponse
	err := s.whileServing(ctx, func(ctx context.Context) (err error) {
		resp, err = s.hash(ctx, record.Revision(req.Revision))
		return err
	})
	if err != nil {
		return nil, toStatus(ctx, err)
	}
	return resp, nil
}

// Hash is HashKV at the current revision. Unlike in etcd, the result is the same on all nodes.
func (s *maintenanceServer) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	resp, err := s.HashKV(ctx, &pb.HashKVRequest{})
	if err != nil {
		return nil, err
	}
	return &pb.HashResponse{Header: resp.Header, Hash: resp.Hash}, nil
}

func (s *maintenanceServer) hash(ctx context.Context, rev record.Revision) (*pb.HashKVResponse, error) {
	c, err := s.o.Backend.Store().Copy(ctx, max(0, rev))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	_, _ = h.Write([]byte("key")) // etcd's seed; without it an empty store would hash to 0, which clients treat as no hash
	var b []byte
	err = c.Scan(ctx, func(r *record.Record) {
		if r.Internal() {
			return
		}
		b = b[:0]
		for _, n := range []int64{int64(r.Revision), int64(r.Sub), int64(r.CreateRevision), r.Version, r.Lease, int64(len(r.Key)), int64(len(r.Value))} {
			b = binary.BigEndian.AppendUint64(b, uint64(n))
		}
		h.Write(b)
		h.Write(r.Key)
		h.Write(r.Value)
	})
	if err != nil {
		return nil, err
	}
	return &pb.HashKVResponse{
		Header: s.header(s.o.Backend.Store().Snapshot().Revision()),
		Hash:   h.Sum32(), CompactRevision: int64(c.Compacted), HashRevision: int64(c.Revision),
	}, nil
}

// whileServing waits for a committed state, and then runs the long operation f. f's context is cancelled when ctx is
// done or the node stops.
func (s *Server) whileServing(ctx context.Context, f func(context.Context) error) error {
	if _, err := s.snapshot(ctx, true); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { // this goroutine exits when ctx is done
		select {
		case <-s.o.Backend.Hub().Done():
			cancel(rpctypes.ErrGRPCStopped)
		case <-ctx.Done():
		}
	}()
	err := f(ctx)
	if err != nil && errors.Is(context.Cause(ctx), rpctypes.ErrGRPCStopped) {
		return rpctypes.ErrGRPCStopped
	}
	return err
}
