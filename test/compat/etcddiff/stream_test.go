package etcddiff

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"pgregory.net/rapid"
)

// TestSameStreams is TestSame against etcd 3.7, with each range also requested as a stream.
func TestSameStreams(t *testing.T) {
	if testing.Short() {
		t.Skip("builds another etcd")
	}
	p := &pairs{t: t, etcd: "etcd@3.7"}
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

// misordered reports whether etcd would sort each part of the stream separately, which duplicates or drops keys. Netsy
// rejects such requests.
func misordered(r *pb.RangeRequest) bool {
	return r.SortOrder == pb.RangeRequest_NONE && r.SortTarget != pb.RangeRequest_KEY
}
