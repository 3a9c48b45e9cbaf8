package etcddiff

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestSameStreams is TestSame beside an etcd 3.7, with each range asked for as a stream, too.
func TestSameStreams(t *testing.T) {
	if testing.Short() {
		t.Skip("builds another etcd")
	}
	p := &pairs{t: t, etcd: tools.Path(t, "etcd@3.7")}
	defer p.discard()
	rapid.Check(t, func(rt *rapid.T) {
		var steps []request
		for _, step := range genSteps.Draw(rt, "steps") {
			steps = append(steps, step)
			if r, ok := step.(*pb.RangeRequest); ok && !misordered(r) {
				steps = append(steps, streamRequest{r})
			}
		}
		if err := p.run(t.Context(), steps); err != nil {
			rt.Logf("%s\n%v", describe(steps), err)
			rt.Fatal("the servers differ")
		}
	})
}

// misordered: etcd sorts each part by itself, so that keys come twice or not at all. Netsy refuses this.
func misordered(r *pb.RangeRequest) bool {
	return r.SortOrder == pb.RangeRequest_NONE && r.SortTarget != pb.RangeRequest_KEY
}
