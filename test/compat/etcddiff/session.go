package etcddiff

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// leaseTTL, in seconds, outlasts any test.
const leaseTTL = 3600

// slots is how many leases a case may use.
const slots = 2

// session is a pair of servers that started empty and have received the same requests. It must be discarded once their
// states diverge.
type session struct {
	etcd, subject side
}

// side is one server, with its context for relative requests.
type side struct {
	*server
	place
}

// newSession takes two empty servers.
func newSession(ctx context.Context, etcd, subject *server) (*session, error) {
	s := &session{etcd: side{server: etcd}, subject: side{server: subject}}
	for _, side := range []*side{&s.etcd, &s.subject} {
		side.leases = map[int64]int64{}
		for slot := int64(1); slot <= slots; slot++ {
			resp, err := side.Lease.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: leaseTTL})
			if err != nil {
				return nil, fmt.Errorf("grant a lease: %w", err)
			}
			// Netsy records the age of a lease that was never renewed, which would take a revision during some case.
			if _, err := side.send(ctx, &pb.LeaseKeepAliveRequest{ID: resp.ID}); err != nil {
				return nil, fmt.Errorf("renew a lease: %w", err)
			}
			side.leases[slot] = resp.ID
		}
	}
	if err := s.align(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *session) close() error {
	return errors.Join(s.etcd.close(), s.subject.close())
}

// difference is the error for a mismatch between the servers, as opposed to a harness failure.
type difference struct {
	step          string
	etcd, subject string
}

func (d *difference) Error() string {
	return fmt.Sprintf("%s\n  etcd:    %s\n  subject: %s", d.step, d.etcd, d.subject)
}

// same compares two outcomes of a step.
func same(step any, etcd, subject string) error {
	if etcd == subject {
		return nil
	}
	return &difference{step: fmt.Sprintf("%T{%v}", step, step), etcd: etcd, subject: subject}
}

// run puts the servers through a case, and returns a *difference if they disagree.
func (s *session) run(ctx context.Context, steps []request) error {
	if err := s.reset(ctx); err != nil {
		return err
	}
	var watches []*watchPair
	defer func() {
		for _, w := range watches {
			w.close()
		}
	}()
	for _, step := range steps {
		if r, ok := step.(*pb.WatchCreateRequest); ok {
			w, err := s.openWatch(ctx, r)
			if err != nil {
				return err
			}
			watches = append(watches, w)
			continue
		}
		if _, ok := step.(*pb.CompactionRequest); ok {
			// An event sent during a compaction may or may not have its prev_kv, so let the watches catch up first.
			for _, w := range watches {
				if err := s.catchUp(ctx, w); err != nil {
					return err
				}
			}
		}
		if err := s.step(ctx, step); err != nil {
			return err
		}
	}
	if err := s.finishWatches(ctx, watches); err != nil {
		return err
	}
	return s.step(ctx, everything)
}

// align brings both servers to the same revision. They drift apart because Netsy's leases consume revisions.
func (s *session) align(ctx context.Context) error {
	ahead, behind := &s.subject, &s.etcd
	var revs [2]int64
	for i, side := range []*side{ahead, behind} {
		now, err := side.KV.Range(ctx, everything)
		if err != nil {
			return fmt.Errorf("read the current revision: %w", err)
		}
		revs[i] = now.Header.Revision
	}
	if revs[0] == revs[1] {
		return nil
	}
	if revs[0] < revs[1] {
		ahead, behind = behind, ahead
	}
	pad := &pb.PutRequest{Key: []byte("pad")}
	writes := []*side{ahead, behind}
	for range max(revs[0], revs[1]) - min(revs[0], revs[1]) {
		writes = append(writes, behind)
	}
	for _, side := range writes {
		if _, err := side.KV.Put(ctx, pad); err != nil {
			return err
		}
	}
	return s.step(ctx, &pb.DeleteRangeRequest{Key: pad.Key})
}

// everything reads the whole store.
var everything = &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}

// reset deletes all keys and compacts, so that the next case starts from an empty store at a later revision.
func (s *session) reset(ctx context.Context) error {
	if err := s.align(ctx); err != nil {
		return err
	}
	if err := s.step(ctx, &pb.DeleteRangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd}); err != nil {
		return fmt.Errorf("between cases: %w", err)
	}
	all, err := s.etcd.KV.Range(ctx, everything)
	if err != nil {
		return fmt.Errorf("read the current revision: %w", err)
	}
	base := all.Header.Revision
	for _, side := range []*side{&s.etcd, &s.subject} {
		side.base = base
		// The base is already compacted if there was no write since the last case.
		_, err := side.KV.Compact(ctx, &pb.CompactionRequest{Revision: base})
		if err != nil && status.Code(err) != codes.OutOfRange {
			return fmt.Errorf("compact at %d between cases: %w", base, err)
		}
	}
	return s.step(ctx, everything)
}

// step sends one request to both servers.
func (s *session) step(ctx context.Context, req request) error {
	return same(req, s.etcd.do(ctx, req), s.subject.do(ctx, req))
}

// do sends a request and returns the outcome as text.
func (s side) do(ctx context.Context, req request) string {
	return s.text(s.send(ctx, s.resolve(req)))
}

func (s *server) send(ctx context.Context, req request) (fmt.Stringer, error) {
	switch r := req.(type) {
	case *pb.RangeRequest:
		return s.KV.Range(ctx, r)
	case streamRequest:
		return s.rangeStream(ctx, r.RangeRequest)
	case *pb.PutRequest:
		return s.KV.Put(ctx, r)
	case *pb.DeleteRangeRequest:
		return s.KV.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return s.KV.Txn(ctx, r)
	case *pb.CompactionRequest:
		return s.KV.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		return s.Lease.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return s.Lease.LeaseRevoke(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return s.Lease.LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		return s.Lease.LeaseLeases(ctx, r)
	case *pb.LeaseKeepAliveRequest:
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := s.Lease.LeaseKeepAlive(ctx)
		if err == nil {
			err = stream.Send(r)
		}
		if err != nil {
			return nil, err
		}
		return stream.Recv()
	}
	panic(fmt.Sprintf("no RPC for %T", req))
}
