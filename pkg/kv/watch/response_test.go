package watch

import (
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

func TestFragmentsAddUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &pb.WatchResponse{Header: &pb.ResponseHeader{ClusterId: 1 << 60, Revision: 7}, WatchId: 300}
		for _, n := range rapid.SliceOf(rapid.IntRange(0, 300)).Draw(t, "sizes") {
			r.Events = append(r.Events, &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: make([]byte, n)}})
		}
		limit := rapid.IntRange(1, 2000).Draw(t, "limit")
		rest := Response{Own: r}
		if len(r.Events) > 0 && rapid.Bool().Draw(t, "shared") {
			rest.Own = &pb.WatchResponse{Header: r.Header, WatchId: r.WatchId}
			for _, b := range cutBlocks(r.Events, rapid.IntRange(1, 2000).Draw(t, "block")) {
				rest.Shared = append(rest.Shared, b.whole())
			}
		}
		var parts []*pb.WatchResponse
		for rest.Own != nil {
			var first Response
			first, rest = rest.fragment(limit)
			parts = append(parts, first.Message())
		}
		var back []*mvccpb.Event
		for i, p := range parts {
			if p.Fragment != (i < len(parts)-1) {
				t.Fatalf("part %d of %d says fragment=%v", i, len(parts), p.Fragment)
			}
			if proto.Size(p) >= limit && len(p.Events) > 1 {
				t.Fatalf("part of %d events has %d bytes, limit %d", len(p.Events), proto.Size(p), limit)
			}
			if p.Header != r.Header || p.WatchId != r.WatchId {
				t.Fatal("a part isn't labelled as the whole")
			}
			back = append(back, p.Events...)
		}
		if !slices.Equal(back, r.Events) {
			t.Fatal("the parts are not the whole")
		}
		if proto.Size(r) < limit && len(parts) != 1 {
			t.Fatal("split without need")
		}
	})
}
