package main

import (
	"bytes"
	"io"
	"net"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// untimedMethods are the methods of etcd's API that have no operation, with the reason.
var untimedMethods = map[string]string{
	"MemberPromote": "it needs a second member that has caught up: the phase replace of the study kubernetes times that",
	"MoveLeader":    "it needs a second member, and costs an election, whatever the store holds",
	"Downgrade":     "Netsy doesn't serve it",
}

// coordinationOperations don't depend on the size of values. They begin with an empty store.
var coordinationOperations = slices.Concat(
	[]operation{
		{"Status", polls(func(s *session) bool { return call(s, s.maintenance.Status, &pb.StatusRequest{}).GetLeader() != 0 })},
		{"Alarm", polls(func(s *session) bool { return len(call(s, s.maintenance.Alarm, &pb.AlarmRequest{}).GetAlarms()) == 0 })},
		{"MemberList", polls(func(s *session) bool {
			return len(call(s, s.cluster.MemberList, &pb.MemberListRequest{}).GetMembers()) == 1
		})},
		{"Watch creations and cancellations", createsAndCancels},
		{"Watch progress requests", asksForProgress},
		{"Watch of single keys during writes", writesWatchedKeys},
		{"Watch of single keys during one deletion", deletesWatchedKeys},
		{"Watch of single keys that resume", resumesKeys},
		{"LeaseKeepAlive", keepsAlive},
		{"LeaseTimeToLive", func(s *session) { s.timesToLive(s.part(100), 0) }},
		{"LeaseTimeToLive with many keys", func(s *session) { s.timesToLive(10, s.part(12)) }},
		{"LeaseRevoke with many keys", revokesKeys},
		{"Put with a lease", func(s *session) { s.putEach(s.newKeys(s.scratch(), s.part(200)), &pb.PutRequest{Lease: s.newLease()}) }},
		{"Lock with many waiters' keys", locksBeforeMany},
	},
	inTurns(200, leaseLife, "LeaseGrant", "LeaseRevoke"),
	inTurns(500, lockLife, "Lock", "Unlock"),
	inTurns(500, electionLife, "Campaign", "Proclaim", "Leader", "Observe", "Resign"),
	[]operation{
		{"LeaseLeases", func(s *session) {
			n := s.manyLeases()
			s.repeat(5, func(int) {
				s.want("all leases are listed", len(call(s, s.lease.LeaseLeases, &pb.LeaseLeasesRequest{}).GetLeases()) >= n, true)
			})
		}},
		{"Snapshot with many leases", func(s *session) { s.manyLeases(); s.timed(func() { s.saveSnapshot(io.Discard) }) }},
	},
	memberOperations("MemberAdd", "MemberUpdate", "MemberRemove"),
)

// polls times a call that changes nothing.
func polls(isRight func(*session) bool) func(*session) {
	return func(s *session) { s.repeat(s.part(200), func(int) { s.want("the answer is right", isRight(s), true) }) }
}

// A life returns the steps from the creation of one thing to its removal.
type life func(*session) []func()

// inTurns returns an operation for each step of a life. It takes many things through each step in turn, and times one.
func inTurns(divisor int, l life, names ...string) (ops []operation) {
	for timed, name := range names {
		ops = append(ops, operation{name, func(s *session) {
			things := several(s.part(divisor), func() []func() { return l(s) })
			for step := range names {
				if step == timed {
					s.repeat(len(things), func(i int) { things[i][step]() })
					continue
				}
				for _, steps := range things {
					steps[step]()
				}
			}
		}})
	}
	return ops
}

const leaseTTL = 7200 // outlasts a run

func (s *session) leaseGrant() *pb.LeaseGrantRequest {
	return &pb.LeaseGrantRequest{ID: 1 + s.rand.Int64N(1<<62), TTL: leaseTTL}
}

func (s *session) newLease() int64 { return call(s, s.lease.LeaseGrant, s.leaseGrant()).GetID() }

func (s *session) sharedLease() int64 { return fixture(s, "lease", s.newLease) }

func (s *session) manyLeases() int {
	return fixture(s, "many leases", func() int {
		callAll(s, s.lease.LeaseGrant, several(s.part(2), s.leaseGrant))
		return s.part(2)
	})
}

func (s *session) leaseWith(in span, keys int) int64 {
	id, ops := s.newLease(), s.puts(s.newKeys(in, keys))
	for _, op := range ops {
		op.GetRequestPut().Lease = id
	}
	s.write(ops)
	return id
}

func leaseLife(s *session) []func() {
	r := s.leaseGrant()
	return []func(){
		func() { s.want("the lease", call(s, s.lease.LeaseGrant, r).GetID(), r.ID) },
		func() { call(s, s.lease.LeaseRevoke, &pb.LeaseRevokeRequest{ID: r.ID}) },
	}
}

func keepsAlive(s *session) {
	id := s.newLease()
	stream, err := s.lease.LeaseKeepAlive(s.ctx)
	s.ok(err)
	s.repeat(s.part(50), func(int) {
		s.ok(stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
		resp, err := stream.Recv()
		s.ok(err)
		s.want("the TTL", resp.GetTTL(), int64(leaseTTL))
	})
}

func (s *session) timesToLive(n, keys int) {
	r := &pb.LeaseTimeToLiveRequest{ID: s.leaseWith(s.scratch(), keys), Keys: true}
	s.repeat(n, func(int) {
		resp := call(s, s.lease.LeaseTimeToLive, r)
		s.want("the TTL", resp.GetGrantedTTL(), int64(leaseTTL))
		s.want("keys", len(resp.GetKeys()), keys)
	})
}

func revokesKeys(s *session) {
	in := s.scratch()
	r := &pb.LeaseRevokeRequest{ID: s.leaseWith(in, s.part(5))}
	s.timed(func() { call(s, s.lease.LeaseRevoke, r) })
	s.wantCount(in, 0)
}

func lockLife(s *session) []func() {
	r, held := &v3lockpb.LockRequest{Name: []byte("/locks/" + s.name()), Lease: s.sharedLease()}, &v3lockpb.UnlockRequest{}
	return []func(){
		func() {
			held.Key = call(s, s.lock.Lock, r).GetKey()
			s.want("the key is below the lock's name", bytes.HasPrefix(held.Key, r.Name), true)
		},
		func() { call(s, s.lock.Unlock, held) },
	}
}

// locksBeforeMany asks again for a lock that it holds, so that the server must find the owner in a long queue.
func locksBeforeMany(s *session) {
	r := &v3lockpb.LockRequest{Name: []byte("/locks/" + s.name()), Lease: s.sharedLease()}
	key := string(call(s, s.lock.Lock, r).GetKey())
	s.existing(below(string(r.Name)+"/"), s.part(10))
	s.repeat(10, func(int) { s.want("the key", string(call(s, s.lock.Lock, r).GetKey()), key) })
}

func electionLife(s *session) []func() {
	r, value := &v3electionpb.LeaderRequest{Name: []byte("/elections/" + s.name())}, s.value()
	campaign := &v3electionpb.CampaignRequest{Name: r.Name, Lease: s.sharedLease(), Value: s.value()}
	var leader *v3electionpb.LeaderKey
	isProclaimed := func(resp *v3electionpb.LeaderResponse) {
		kv := resp.GetKv()
		s.want("the leader has the proclaimed value", kv != nil && bytes.Equal(kv.Value, value), true)
	}
	return []func(){
		func() { leader = call(s, s.election.Campaign, campaign).GetLeader() },
		func() { call(s, s.election.Proclaim, &v3electionpb.ProclaimRequest{Leader: leader, Value: value}) },
		func() { isProclaimed(call(s, s.election.Leader, r)) },
		func() {
			if !s.timing { // an open stream would add to the cost of the next step
				return
			}
			if stream := call(s, s.election.Observe, r); s.err == nil {
				resp, err := stream.Recv()
				s.ok(err)
				isProclaimed(resp)
			}
		},
		func() { call(s, s.election.Resign, &v3electionpb.ResignRequest{Leader: leader}) },
	}
}

// memberOperations take one learner at a time through its life, because etcd allows no more.
func memberOperations(names ...string) (ops []operation) {
	for timed, name := range names {
		ops = append(ops, operation{name, func(s *session) {
			for range s.scale {
				// etcd connects to the learner, so the port must be nobody else's. It also derives the id from it, and
				// never accepts a removed id again, so the port must be new.
				addrs, err := freeAddrs(1)
				if !s.ok(err) {
					return
				}
				peer, err := net.Listen("tcp", addrs[0])
				if !s.ok(err) {
					return
				}
				defer peer.Close()
				for step, do := range memberLife(s, []string{"https://" + peer.Addr().String()}) {
					if step == timed {
						s.timed(do)
					} else {
						do()
					}
				}
			}
		}})
	}
	return ops
}

func memberLife(s *session, urls []string) []func() {
	var id uint64
	return []func(){
		func() {
			id = call(s, s.cluster.MemberAdd, &pb.MemberAddRequest{PeerURLs: urls, IsLearner: true}).GetMember().GetID()
		},
		func() {
			s.want("members", len(call(s, s.cluster.MemberUpdate, &pb.MemberUpdateRequest{ID: id, PeerURLs: urls}).GetMembers()), 2)
		},
		func() {
			s.want("members", len(call(s, s.cluster.MemberRemove, &pb.MemberRemoveRequest{ID: id}).GetMembers()), 1)
		},
	}
}
