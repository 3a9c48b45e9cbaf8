package remote

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/record"
)

// Revision returns etcd's current revision. The member that answers has then applied every change
// that was acknowledged before the call.
func Revision(ctx context.Context, conn grpc.ClientConnInterface) (record.Revision, error) {
	resp, err := readNothing(ctx, conn, 0)
	if err != nil {
		return 0, fmt.Errorf("reading etcd's revision: %w", err)
	}
	return record.Revision(resp.GetHeader().GetRevision()), nil
}

func readNothing(ctx context.Context, conn grpc.ClientConnInterface, at record.Revision) (*pb.RangeResponse, error) {
	return pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("/"), CountOnly: true, Revision: int64(at)})
}

// Compacted returns etcd's compaction revision, or 0. It bisects, because the requests that return
// that revision can make etcd read its whole history.
func Compacted(ctx context.Context, conn grpc.ClientConnInterface) (record.Revision, error) {
	var gone record.Revision
	readable, err := Revision(ctx, conn)
	if err != nil {
		return 0, err
	}
	for gone+1 < readable {
		middle := gone + (readable-gone)/2
		switch _, err := readNothing(ctx, conn, middle); {
		case err == nil:
			readable = middle
		case errors.Is(err, rpctypes.ErrGRPCCompacted):
			gone = middle
		default:
			return 0, fmt.Errorf("finding etcd's compaction revision: %w", err)
		}
	}
	if gone == 0 {
		return 0, nil
	}
	return readable, nil
}

// Leases returns the granted TTL of each lease, by id, and the revision at which they were listed.
func Leases(ctx context.Context, conn grpc.ClientConnInterface) (map[int64]int64, record.Revision, error) {
	return LeasesGiven(ctx, conn, nil)
}

// LeasesGiven is like Leases, and doesn't ask for the known TTLs.
func LeasesGiven(ctx context.Context, conn grpc.ClientConnInterface, known map[int64]int64) (map[int64]int64, record.Revision, error) {
	list, err := pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		return nil, 0, fmt.Errorf("reading etcd's leases: %w", err)
	}
	var unknown []int64
	ttls := map[int64]int64{}
	for _, l := range list.Leases {
		if ttl, ok := known[l.ID]; ok {
			ttls[l.ID] = ttl
		} else {
			unknown = append(unknown, l.ID)
		}
	}
	asked, err := LeaseTTLs(ctx, conn, unknown)
	maps.Copy(ttls, asked)
	return ttls, record.Revision(list.GetHeader().GetRevision()), err
}

// leaseLookups is the number of concurrent requests for TTLs, of which each lease needs one.
const leaseLookups = 32

// LeaseTTLs returns the granted TTL of each of these leases that has not ended.
func LeaseTTLs(ctx context.Context, conn grpc.ClientConnInterface, ids []int64) (map[int64]int64, error) {
	var mu sync.Mutex
	ttls := make(map[int64]int64, len(ids))
	lookups, ctx := errgroup.WithContext(ctx)
	lookups.SetLimit(leaseLookups)
	for _, id := range ids {
		lookups.Go(func() error {
			resp, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
			mu.Lock()
			defer mu.Unlock()
			if ttl := resp.GetGrantedTTL(); ttl > 0 {
				ttls[id] = ttl
			}
			return err
		})
	}
	if err := lookups.Wait(); err != nil {
		return nil, fmt.Errorf("reading etcd's leases: %w", err)
	}
	return ttls, nil
}
