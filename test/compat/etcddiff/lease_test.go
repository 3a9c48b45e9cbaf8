package etcddiff

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"pgregory.net/rapid"
)

var (
	leaseIDs = []int64{101, 102, 1 << 62, -7}
	genLease = pick(append([]int64{55}, leaseIDs...)...) // 55 is never granted

	genLeaseSteps = rapid.SliceOfN(pickOf(
		as(rapid.Custom(func(t *rapid.T) *pb.LeaseGrantRequest {
			return &pb.LeaseGrantRequest{ID: pick(leaseIDs...).Draw(t, "id"), TTL: pick[int64](3600, 3600, 7200, 9_000_000_000, 9_000_000_001).Draw(t, "ttl")}
		})),
		as(rapid.Custom(func(t *rapid.T) *pb.LeaseRevokeRequest { return &pb.LeaseRevokeRequest{ID: genLease.Draw(t, "id")} })),
		as(rapid.Custom(func(t *rapid.T) *pb.LeaseKeepAliveRequest {
			return &pb.LeaseKeepAliveRequest{ID: genLease.Draw(t, "id")}
		})),
		as(rapid.Custom(func(t *rapid.T) *pb.LeaseTimeToLiveRequest {
			return &pb.LeaseTimeToLiveRequest{ID: genLease.Draw(t, "id"), Keys: genBool.Draw(t, "keys")}
		})),
		as(rapid.Just(&pb.LeaseLeasesRequest{})),
		as(genLeasedPut), as(genLeasedPut), as(genDelete),
		as(rapid.Custom(func(t *rapid.T) *pb.TxnRequest {
			txn := &pb.TxnRequest{}
			for _, key := range rapid.SliceOfDistinct(pick("a", "b", "c"), rapid.ID).Draw(t, "keys") {
				put := &pb.PutRequest{Key: []byte(key), Lease: genLease.Draw(t, "lease")}
				txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
			}
			return txn
		})),
	), 5, 60)

	genLeasedPut = rapid.Custom(func(t *rapid.T) *pb.PutRequest {
		return &pb.PutRequest{Key: genKey.Draw(t, "key"), Lease: pickOf(rapid.Just[int64](0), genLease).Draw(t, "lease"), PrevKv: true}
	})
)

// TestSameLeases compares leases, their ids and their keys. It ignores revisions, because Netsy's leases consume them.
func TestSameLeases(t *testing.T) {
	t.Parallel()
	p := &pairs{t: t}
	defer p.discard()
	rapid.Check(t, func(rt *rapid.T) {
		steps := genLeaseSteps.Draw(rt, "steps")
		s, err := p.get(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.etcd.leases, s.subject.leases = nil, nil // use lease ids without translation
		for _, id := range leaseIDs {
			s.timeless(t.Context(), &pb.LeaseRevokeRequest{ID: id})
		}
		s.timeless(t.Context(), &pb.DeleteRangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd})
		for _, step := range slices.Concat(steps, []request{everything}) {
			if etcd, subject := s.timeless(t.Context(), step); etcd != subject {
				rt.Logf("%s\n%v", describe(steps), &difference{fmt.Sprintf("%T{%v}", step, step), etcd, subject})
				rt.Fatal("the servers differ")
			}
		}
	})
}

// timeless sends a request to both servers, and returns the outcomes without time-dependent fields.
func (s *session) timeless(ctx context.Context, req request) (etcd, subject string) {
	show := func(side side) string {
		resp, err := side.send(ctx, req)
		switch r := resp.(type) {
		case *pb.LeaseTimeToLiveResponse:
			if r != nil && r.TTL > 0 {
				r.TTL = 1
			}
		case *pb.LeaseLeasesResponse:
			if r != nil { // those of the session have other ids
				r.Leases = slices.DeleteFunc(r.Leases, func(l *pb.LeaseStatus) bool { return !slices.Contains(leaseIDs, l.ID) })
				slices.SortFunc(r.Leases, func(a, b *pb.LeaseStatus) int { return int(a.ID>>32-b.ID>>32) + int(a.ID%1000-b.ID%1000) })
			}
		}
		words := strings.Fields(side.text(resp, err))
		words = slices.DeleteFunc(words, func(w string) bool {
			return strings.Contains(w, "revision:") || strings.HasPrefix(w, "header:")
		})
		return strings.Join(words, " ")
	}
	return show(s.etcd), show(s.subject)
}
