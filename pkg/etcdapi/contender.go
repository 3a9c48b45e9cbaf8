package etcdapi

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/kv/auth"
)

const (
	// sessionTTL is of a lease that a caller didn't bring, in seconds. As in etcd, the caller has to keep it alive.
	sessionTTL = 60

	// settleTimeout bounds how long a node tries to learn whether it has written a contender's key, and to delete the
	// key of one that failed. After a longer outage the key ends with its lease.
	settleTimeout = 10 * time.Minute
	// settleRetry is the pause between two attempts.
	settleRetry = 500 * time.Millisecond
	// withdrawWait is how long a call that failed, or a node that stops, waits for keys to be deleted.
	withdrawWait = 2 * time.Second
)

// contender waits for a lock or for leadership with a key of its own, "name/" and its lease in hex. The key
// with the lowest create revision has its turn. etcd's Go client, and so etcdctl, does the same by itself.
//
// A call that fails deletes the key, or it would get its turn without anybody knowing. By then the client may have
// called again, through another node, and hold the lock with the same key. So each call writes the key, even if it is
// there, and deletes only the version that it wrote itself.
type contender struct {
	name, value []byte
	lease       int64
	keepValue   bool // of a key that is there already

	// Set by enter.
	key     []byte
	created int64              // the key's create revision
	header  *pb.ResponseHeader // of this call's write of the key
	first   bool               // it had its turn as of that write
}

// contend returns once c has its turn, with a header as of which it has. The header is nil if c's key has gone
// meanwhile.
func (s *Server) contend(ctx context.Context, c *contender) (*pb.ResponseHeader, error) {
	if !s.contenders.begin() {
		return nil, rpctypes.ErrGRPCStopped
	}
	defer s.contenders.running.Done()
	defer s.keepToken(ctx)()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.contenders.stopping, cancel)()

	err := s.enter(ctx, c)
	turn := c.header
	switch {
	case err != nil:
	case c.first && c.created < c.header.Revision:
		return turn, nil // an earlier call may have been told so: the key stays, whatever becomes of this one
	case c.first:
		err = toStatus(ctx, ctx.Err())
	default:
		turn, err = s.awaitTurn(ctx, c)
	}
	if err == nil {
		return turn, nil
	}
	if c.header != nil {
		s.withdraw(c)
	}
	if s.contenders.stopping.Err() != nil {
		return nil, rpctypes.ErrGRPCStopped
	}
	return nil, err
}

// enter writes c's key. While it isn't known whether a write has happened, it tries again as long as the caller waits.
func (s *Server) enter(ctx context.Context, c *contender) error {
	if c.lease == 0 {
		granted, err := s.Lease().LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: sessionTTL})
		if err != nil {
			return err
		}
		c.lease = granted.ID
	}
	c.key = fmt.Appendf(nil, "%s/%x", c.name, c.lease)

	// A write that was sent is awaited even if the caller leaves: only its answer says which version to delete.
	settle, cancel := context.WithTimeout(auth.WithCaller(s.contenders.stopped, auth.CallerOf(ctx)), settleTimeout)
	defer cancel()
	var modified int64 // the key's mod revision as last seen; 0: it isn't there
	for inDoubt := false; ctx.Err() == nil; {
		req, sent := c.entry(modified), false
		if err := cmp.Or(s.o.Limits.checkSize(req), s.o.Limits.checkTxn(req, s.o.Profile)); err != nil {
			return err
		}
		resp, err := propose(ctx, s, func(_ context.Context, p Primary) (*pb.TxnResponse, error) {
			sent = true
			return p.Txn(settle, req)
		})
		switch err = toStatus(settle, err); {
		case err == nil && resp.Succeeded:
			if s.o.Meter.Active() {
				s.o.Meter.Txn(s.clientOf(ctx), req, resp)
			}
			c.entered(resp)
			s.fill(c.header)
			return nil
		case err == nil:
			modified, c.created = 0, 0
			for _, kv := range resp.Responses[0].GetResponseRange().Kvs {
				modified, c.created = kv.ModRevision, kv.CreateRevision
			}
		case status.Code(err) == codes.Unavailable && (inDoubt || sent):
			inDoubt = true
			_ = wait.For(ctx, settleRetry)
		default:
			return err
		}
	}
	return toStatus(ctx, ctx.Err())
}

// entry writes c's key if its mod revision is modified, and reads whose turn it is. Otherwise it reads the key.
func (c *contender) entry(modified int64) *pb.TxnRequest {
	put := putOp(c.key, c.value, c.lease)
	put.GetRequestPut().IgnoreValue = c.keepValue && modified != 0
	oldest := below(c.name)
	oldest.KeysOnly = true
	return &pb.TxnRequest{
		Compare: modifiedAt(c.key, modified),
		Success: []*pb.RequestOp{put, rangeOp(oldest)},
		Failure: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: c.key, KeysOnly: true})},
	}
}

// entered takes in the answer to an entry that succeeded.
func (c *contender) entered(resp *pb.TxnResponse) {
	c.header = resp.Header
	if c.created == 0 {
		c.created = resp.Header.Revision
	}
	c.first = resp.Responses[1].GetResponseRange().Kvs[0].CreateRevision == c.created
}

// awaitTurn waits until no older key is left below c's name. It returns a nil header if c's key was deleted during
// the wait.
func (s *Server) awaitTurn(ctx context.Context, c *contender) (*pb.ResponseHeader, error) {
	if err := s.awaitOlder(ctx, c.name, c.created); err != nil {
		return nil, err
	}
	own, err := s.KV().Range(ctx, &pb.RangeRequest{
		Key: c.key, MinCreateRevision: c.created, MaxCreateRevision: c.created, KeysOnly: true,
	})
	if err != nil || len(own.Kvs) == 0 {
		return nil, err
	}
	return own.Header, toStatus(ctx, ctx.Err())
}

// withdraw deletes the version of its key that c wrote. It does so in Netsy's own name, since the call may have failed
// because its user lost a permission. If that takes long, it goes on in the background.
func (s *Server) withdraw(c *contender) {
	req := &pb.TxnRequest{Compare: modifiedAt(c.key, c.header.Revision), Success: []*pb.RequestOp{deleteOp(c.key)}}
	ctx, done := context.WithTimeout(auth.WithCaller(s.contenders.stopped, auth.Trusted), settleTimeout)
	s.contenders.running.Go(func() {
		defer done()
		for {
			if _, err := s.KV().Txn(ctx, req); err == nil || wait.For(ctx, settleRetry) != nil {
				return
			}
		}
	})
	_ = wait.For(ctx, withdrawWait)
}

// contenders are the calls of Lock and Campaign that are under way, and what is left to do for those that failed.
type contenders struct {
	stopping, stopped context.Context // calls end with the first, deletions with the second
	stop, giveUp      context.CancelFunc

	mu      sync.Mutex // orders begin and stop
	running sync.WaitGroup
}

func newContenders() *contenders {
	c := &contenders{}
	c.stopping, c.stop = context.WithCancel(context.Background())
	c.stopped, c.giveUp = context.WithCancel(context.Background())
	return c
}

// begin counts a call as running, unless the node stops.
func (c *contenders) begin() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping.Err() != nil {
		return false
	}
	c.running.Add(1)
	return true
}

// EndContenders fails the calls of Lock and Campaign that wait, refuses new ones, and returns when their keys are
// deleted, or after two seconds. A node that stops calls it while it can still write.
func (s *Server) EndContenders() {
	c := s.contenders
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	defer time.AfterFunc(withdrawWait, c.giveUp).Stop()
	c.running.Wait()
}
