package follow

import (
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/migrate/remote"
)

// leaseCache spares etcd a request for each key of a lease. An id can be granted again with another
// TTL, but only after its keys are gone. So the cache keeps a TTL for as long as the key with which it first saw the lease still has that lease.
type leaseCache struct {
	ttls  map[int64]int64
	first map[string]int64 // for each cached lease, the key with which it was first seen
}

func newLeaseCache() leaseCache { return leaseCache{map[int64]int64{}, map[string]int64{}} }

// lookUp returns the TTLs of the events' leases. It must see all events, and is unusable after an error.
func (c leaseCache) lookUp(ctx context.Context, etcd grpc.ClientConnInterface, events []*mvccpb.Event) (map[int64]int64, error) {
	ttls := map[int64]int64{}
	var unknown []int64
	for _, e := range events {
		key, id := string(e.Kv.Key), e.Kv.Lease
		if was := c.first[key]; was != id {
			delete(c.first, key)
			delete(c.ttls, was)
		}
		if ttl, known := c.ttls[id]; known {
			ttls[id] = ttl
		} else if id != 0 {
			c.first[key], c.ttls[id] = id, 0
			unknown = append(unknown, id)
		}
	}
	found, err := remote.LeaseTTLs(ctx, etcd, unknown)
	for id, ttl := range found {
		ttls[id] = ttl
		if _, kept := c.ttls[id]; kept {
			c.ttls[id] = ttl
		}
	}
	return ttls, err
}

// ttlsOf returns those of the TTLs that the events need.
func ttlsOf(events []*mvccpb.Event, all map[int64]int64) map[int64]int64 {
	needed := map[int64]int64{}
	for _, e := range events {
		if id := e.Kv.Lease; id != 0 {
			needed[id] = all[id]
		}
	}
	return needed
}
