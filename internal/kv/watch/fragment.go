package watch

import (
	"math/bits"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/base/etcdmsg"
)

// fragments splits r into parts that are smaller than the given byte limit, unless a single event is larger. All parts
// but the last have Fragment set. A small response is returned unchanged.
func fragments(r *pb.WatchResponse, limit int) []*pb.WatchResponse {
	if etcdmsg.Size(r) < limit || len(r.Events) < 2 {
		return []*pb.WatchResponse{r}
	}
	part := func() *pb.WatchResponse {
		return &pb.WatchResponse{Header: r.Header, WatchId: r.WatchId, Fragment: true}
	}
	cur := part()
	empty := etcdmsg.Size(cur)
	size := empty
	var out []*pb.WatchResponse
	for _, ev := range r.Events {
		n := etcdmsg.Size(ev)
		n += 1 + varintLen(n) // tag and length prefix of the repeated field
		if len(cur.Events) > 0 && size+n >= limit {
			out = append(out, cur)
			cur, size = part(), empty
		}
		cur.Events = append(cur.Events, ev)
		size += n
	}
	cur.Fragment = false
	return append(out, cur)
}

func varintLen(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }
