package forward

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Primary is who does what is asked: the active term of this node.
type Primary interface {
	Txn(context.Context, *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error)
	Put(context.Context, *etcdpb.PutRequest) (*etcdpb.PutResponse, error)
	DeleteRange(context.Context, *etcdpb.DeleteRangeRequest) (*etcdpb.DeleteRangeResponse, error)
	LeaseGrant(ctx context.Context, ttl int64) (id, granted int64, err error)
	GrantLease(context.Context, *etcdpb.LeaseGrantRequest) (*etcdpb.LeaseGrantResponse, error)
	RevokeLease(context.Context, *etcdpb.LeaseRevokeRequest) (*etcdpb.LeaseRevokeResponse, error)
	KeepLease(context.Context, *etcdpb.LeaseKeepAliveRequest) (*etcdpb.LeaseKeepAliveResponse, error)
	LeaseTerms(context.Context, *etcdpb.LeaseTimeToLiveRequest) (*etcdpb.LeaseTimeToLiveResponse, error)
	Leases(context.Context, *etcdpb.LeaseLeasesRequest) (*etcdpb.LeaseLeasesResponse, error)
	Administer(context.Context, *etcdpb.InternalRaftRequest) (record.Revision, error)
	Compact(context.Context, record.Revision) error
	// ReadIndex returns what is committed and compacted as of some moment after the call.
	ReadIndex(context.Context) (ReadIndex, error)
}

// PrimaryFunc returns the active term of this very node, or primary.ErrNotPrimary: a
// request is never forwarded a second time.
type PrimaryFunc func(context.Context) (Primary, error)

// Serve answers the requests on stream, each in a goroutine of its own, until the
// stream ends. What a request proposed by then goes on without it.
func Serve(stream pb.Peer_ForwardServer, primaryOf PrimaryFunc) error {
	// The client waits for it: from here on what it sends may be done.
	if err := stream.SendHeader(metadata.Pairs(severalKey, "1")); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	answers := make(chan *pb.ForwardResponse, maxServed) // so that nobody who has an answer waits for the network
	sent := make(chan error, 1)
	asker, _ := metadata.FromIncomingContext(stream.Context())
	several := len(asker.Get(severalKey)) > 0
	go func() { sent <- sendAnswers(stream, answers, several) }() // ends when answers is closed
	var requests sync.WaitGroup
	err := serveRequests(ctx, stream, &requests, func(req *pb.ForwardRequest) {
		answers <- answer(ctx, req, primaryOf)
	})
	if err != nil {
		cancel()
	}
	requests.Wait()
	close(answers)
	return errors.Join(err, <-sent)
}

// idleServers is how many goroutines that have served a request wait for the next: their stacks have grown already.
const idleServers = 64

// serveRequests runs serve for each request, all at the same time. It returns nil once the
// client will send no more.
func serveRequests(ctx context.Context, stream pb.Peer_ForwardServer, requests *sync.WaitGroup, serve func(*pb.ForwardRequest)) error {
	free, idle, next := make(chan struct{}, maxServed), make(chan struct{}, idleServers), make(chan *pb.ForwardRequest)
	defer close(next)
	begin := func(req *pb.ForwardRequest) error {
		select {
		case free <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case next <- req:
			return nil
		default:
		}
		requests.Go(func() {
			for ok := true; ok; {
				serve(req)
				req = nil // it may be large
				<-free
				select {
				case idle <- struct{}{}:
					req, ok = <-next
					<-idle
				default:
					return
				}
			}
		})
		return nil
	}
	for {
		msg, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := begin(msg); err != nil {
			return err
		}
		for _, req := range msg.More {
			if err := begin(req); err != nil {
				return err
			}
		}
	}
}

// sendAnswers sends until answers is closed; several: what waits shares a message. After an
// error, which ends the stream, it only takes them.
func sendAnswers(stream pb.Peer_ForwardServer, answers <-chan *pb.ForwardResponse, several bool) (err error) {
	for a := range answers {
		for a != nil {
			msg := a
			a = nil
			if several {
				a = merge(msg, answers)
			}
			if err == nil {
				err = stream.Send(msg)
			}
		}
	}
	return err
}

// merge adds answers that wait to msg, and returns the one that didn't fit, if one didn't.
func merge(msg *pb.ForwardResponse, answers <-chan *pb.ForwardResponse) *pb.ForwardResponse {
	runtime.Gosched() // a commit answers a whole batch: the others' answers come first
	for size := proto.Size(msg); size < maxMerged; {
		select {
		case a, ok := <-answers:
			if !ok {
				return nil
			}
			if size += proto.Size(a); size > maxMerged {
				return a
			}
			msg.More = append(msg.More, a)
		default:
			return nil
		}
	}
	return nil
}
