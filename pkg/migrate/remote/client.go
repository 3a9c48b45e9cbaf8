package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

const (
	// patience is how long a failed request is repeated. It outlasts an election or two.
	patience   = 5 * time.Second
	retryPause = 100 * time.Millisecond
)

// Client is a connection to one etcd cluster, for etcd's generated clients. After an outage it repeats a request with
// other members, so all requests must be idempotent. It is safe for concurrent use.
type Client struct {
	config    Config
	clusterID atomic.Uint64
	expects   atomic.Bool

	mu        sync.Mutex
	endpoints []*Endpoint // the first is in use
	leader    *Endpoint   // as Members has found it, or nil
	token     string      // valid on all members
}

// New returns a Client for the endpoints, of which there must be at least one. It sends no request.
func New(config Config) (*Client, error) {
	c := &Client{config: config}
	for _, url := range config.Endpoints {
		e, err := c.dial(url)
		if err != nil {
			c.Close()
			return nil, err
		}
		c.endpoints = append(c.endpoints, e)
	}
	return c, nil
}

// Close closes all connections.
func (c *Client) Close() {
	for _, e := range c.Endpoints() {
		e.direct.close()
	}
}

// ClusterID returns the id in the first response. Any other id later causes ErrOtherCluster.
func (c *Client) ClusterID() uint64 { return c.clusterID.Load() }

// Expect fixes the cluster's id. From then on, an endpoint of another cluster counts as being down.
func (c *Client) Expect(id uint64) {
	c.clusterID.Store(id)
	c.expects.Store(true)
}

// CheckID returns ErrOtherCluster unless this is the cluster from which a bucket's data came.
func (c *Client) CheckID(source uint64) error {
	if c.ClusterID() == source {
		return nil
	}
	return fmt.Errorf("%w: the bucket's data is from the etcd with cluster id %x, and this one has %x: name that etcd, or another bucket",
		ErrOtherCluster, source, c.ClusterID())
}

// Refuses reports whether all endpoints refuse connections.
func (c *Client) Refuses(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return !slices.ContainsFunc(c.Endpoints(), func(e *Endpoint) bool { return !c.config.refuses(ctx, e.URL) })
}

// Endpoints returns the connections to the single members.
func (c *Client) Endpoints() []*Endpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.endpoints)
}

// Do calls fn with one endpoint after another, for as long as it fails because of an outage. The
// next attempt at a failed endpoint has a new connection, in case that is a load balancer's. Do
// gives up when it has tried all of them, and its patience has ended.
func (c *Client) Do(ctx context.Context, fn func(*Endpoint) error) error {
	var giveUp time.Time
	for attempt := 1; ; attempt++ {
		endpoints := c.Endpoints()
		err := fn(endpoints[0])
		isForeign := c.expects.Load() && errors.Is(err, ErrOtherCluster)
		if !isOutage(err) && !isForeign {
			return err
		}
		c.demote(endpoints[0])
		if ctx.Err() == nil && !endpoints[0].ofOneMember {
			endpoints[0].direct.reconnect()
		}
		if attempt == 1 {
			giveUp = time.Now().Add(cmp.Or(c.config.Patience, patience))
		}
		exhausted := attempt > len(endpoints) && time.Now().After(giveUp)
		if exhausted {
			return err
		}
		if wait.For(ctx, retryPause) != nil {
			return err
		}
	}
}

func isOutage(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return true
	case codes.Unknown: // etcd has no code for a proposal that Raft drops while the leader changes
		return errors.Is(err, status.Error(codes.Unknown, "raft proposal dropped"))
	}
	return errors.Is(err, rpctypes.ErrGRPCNotSupportedForLearner)
}

func (c *Client) demote(e *Endpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.endpoints[0] == e {
		c.endpoints = append(c.endpoints[1:], e)
	}
}

// Invoke implements grpc.ClientConnInterface.
func (c *Client) Invoke(ctx context.Context, method string, req, resp any, options ...grpc.CallOption) error {
	return c.Do(ctx, func(e *Endpoint) error { return e.Invoke(ctx, method, req, resp, options...) })
}

// NewStream implements grpc.ClientConnInterface. A stream is not repeated: use Do for that.
func (c *Client) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.Endpoints()[0].NewStream(ctx, desc, method, options...)
}
