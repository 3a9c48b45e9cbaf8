package compare

import (
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// ReadBucket returns a bucket's state at a revision, or at its end if that is 0.
func ReadBucket(ctx context.Context, src replay.Source, at record.Revision) (*State, replay.Result, error) {
	s := newState()
	read, err := replay.Read(ctx, src, replay.Target{Revision: at}, replay.Visitor{
		Reset: func(replay.Base) error {
			s = newState()
			return nil
		},
		Record: func(r *record.Record) error {
			s.apply(r)
			return nil
		},
	})
	s.Revision = read.At.Revision
	return s, read, err
}

func (s *State) apply(r *record.Record) {
	id, ttl, isLease := record.ParseLease(r)
	switch {
	case isLease && r.Deleted:
		delete(s.leases, id)
	case isLease:
		s.leases[id] = ttl
	case r.Internal():
	case r.Deleted:
		delete(s.keys, string(r.Key))
	default:
		s.keys[string(r.Key)] = entry{int64(r.CreateRevision), int64(r.Revision), r.Version, r.Lease, xxhash.Sum64(r.Value)}
	}
}

// ReadEtcd returns etcd's state at a revision, or at its current one if that is 0.
func ReadEtcd(ctx context.Context, etcd grpc.ClientConnInterface, at record.Revision, progress func(keys, of int64)) (*State, error) {
	s := newState()
	s.Revision = at
	if err := s.readKeys(ctx, pb.NewKVClient(etcd), progress); err != nil {
		return nil, fmt.Errorf("reading etcd's keys: %w", err)
	}
	leases, listedAt, err := remote.Leases(ctx, etcd)
	s.leases, s.laterLeases = leases, listedAt > s.Revision
	return s, err
}

const (
	pageBytes    = 4 << 20  // the aim, to which the number of keys is adjusted
	maxPageBytes = 32 << 20 // a larger page is refused unread, because etcd can't limit a range by size
	maxPageKeys  = 1000     // stays below gRPC's 2 GiB even with etcd's largest values
)

func (s *State) readKeys(ctx context.Context, kv pb.KVClient, progress func(keys, of int64)) error {
	req := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: 16}
	for {
		req.Revision = int64(s.Revision)
		resp, err := kv.Range(ctx, req, grpc.MaxCallRecvMsgSize(maxPageBytes))
		if status.Code(err) == codes.ResourceExhausted && req.Limit > 1 {
			req.Limit = 1
			continue
		}
		if err != nil {
			return err
		}
		if s.Revision == 0 {
			s.Revision = record.Revision(resp.GetHeader().GetRevision())
		}
		progress(int64(len(s.keys)), int64(len(s.keys))+resp.Count)
		size := 1
		for _, kv := range resp.Kvs {
			s.keys[string(kv.Key)] = entry{kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, xxhash.Sum64(kv.Value)}
			size += len(kv.Key) + len(kv.Value)
		}
		if !resp.More || len(resp.Kvs) == 0 {
			return nil
		}
		req.Key = append(resp.Kvs[len(resp.Kvs)-1].Key, 0)
		req.Limit = min(1+req.Limit*pageBytes/int64(size), 2*req.Limit, maxPageKeys)
	}
}
