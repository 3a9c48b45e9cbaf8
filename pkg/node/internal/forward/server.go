package forward

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"sync/atomic"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Primary executes forwarded requests. This node's active term implements it.
type Primary interface {
	Txn(context.Context, *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error)
	Put(context.Context, *etcdpb.PutRequest) (*etcdpb.PutResponse, error)
	DeleteRange(context.Context, *etcdpb.DeleteRangeRequest) (*etcdpb.DeleteRangeResponse, error)
	GrantUnstoredLease(ctx context.Context, ttl int64) (id, granted int64, err error)
	GrantLease(context.Context, *etcdpb.LeaseGrantRequest) (*etcdpb.LeaseGrantResponse, error)
	RevokeLease(context.Context, *etcdpb.LeaseRevokeRequest) (*etcdpb.LeaseRevokeResponse, error)
	KeepLease(context.Context, *etcdpb.LeaseKeepAliveRequest) (*etcdpb.LeaseKeepAliveResponse, error)
	LeaseTerms(context.Context, *etcdpb.LeaseTimeToLiveRequest) (*etcdpb.LeaseTimeToLiveResponse, error)
	Leases(context.Context, *etcdpb.LeaseLeasesRequest) (*etcdpb.LeaseLeasesResponse, error)
	Administer(context.Context, *etcdpb.InternalRaftRequest) (record.Revision, error)
	Compact(context.Context, record.Revision) error
	// ReadIndex returns the committed and compaction revisions as of some moment during the call.
	ReadIndex(context.Context, Asker) (ReadIndex, error)
}

// PrimaryFunc returns this node's own active term, or primary.ErrNotPrimary. A request is never forwarded twice.
type PrimaryFunc func(context.Context) (Primary, error)

// Serve answers the requests on stream concurrently, until the stream ends. Writes that were proposed by then may still
// commit.
func Serve(stream pb.Peer_ForwardServer, primaryOf PrimaryFunc) error {
	// The client sends no request until it has received this header.
	if err := stream.SendHeader(nil); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	answers := make(chan *pb.ForwardResponse, maxServed) // buffered, so that workers don't wait for the network
	sent := make(chan error, 1)
	var working atomic.Int32
	go func() { sent <- sendAnswers(stream, answers, &working) }() // exits when the answers channel is closed
	var requests sync.WaitGroup
	err := serveRequests(ctx, stream, &requests, func(req *pb.ForwardRequest) {
		working.Add(1)
		a := answer(ctx, req, primaryOf)
		working.Add(-1)
		answers <- a
	})
	if err != nil {
		cancel()
	}
	requests.Wait()
	close(answers)
	return errors.Join(err, <-sent)
}

// idleServers is the number of idle workers kept for reuse, which saves growing new stacks.
const idleServers = 64

// serveRequests calls the given handler concurrently for each request. It returns nil when the client closes its side
// of the stream.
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
				req = nil // don't retain a large request while idle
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

// sendAnswers sends answers until the channel is closed. Queued answers share a message. After a send error it only
// drains the channel. The counter working holds the number of requests that have no answer yet.
func sendAnswers(stream pb.Peer_ForwardServer, answers <-chan *pb.ForwardResponse, working *atomic.Int32) (err error) {
	for a := range answers {
		if working.Load() > 0 {
			runtime.Gosched() // a commit answers a whole batch, so let the other workers queue their answers
		}
		for a != nil {
			msg := a
			a = merge(msg, answers)
			if err == nil {
				err = stream.Send(msg)
			}
		}
	}
	return err
}

// merge adds queued answers to msg. It returns the first one that doesn't fit, or nil.
func merge(msg *pb.ForwardResponse, answers <-chan *pb.ForwardResponse) *pb.ForwardResponse {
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
