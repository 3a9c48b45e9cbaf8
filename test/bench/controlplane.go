package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

// errWrong marks a wrong answer, as opposed to a request that failed.
var errWrong = errors.New("wrong answer")

// A controlPlane makes the requests of three kube-apiservers.
type controlPlane struct {
	resources []*resource

	mu       sync.Mutex
	lease    int64 // for new events
	attached int   // events so far
}

// newControlPlane connects as kube-apiserver does: each resource has its own client, which uses all
// members in turn. The caller must call close.
func newControlPlane(t *target, resources []*resource) (*controlPlane, error) {
	c := &controlPlane{resources: resources}
	addrs := mapped(t.endpoints, func(e string) resolver.Address { return resolver.Address{Addr: e} })
	for _, r := range resources {
		r.objects, r.order = make([]object, r.keys), shuffled(r.keys, -1)
		for range apiservers {
			members := manual.NewBuilderWithScheme("members")
			members.InitialState(resolver.State{Addresses: addrs})
			conn, err := connect("members:///127.0.0.1", t.tls, grpc.WithResolvers(members),
				grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "round_robin"}`))
			if err != nil {
				c.close()
				return nil, err
			}
			conn.Connect()
			r.conns = append(r.conns, conn)
		}
	}
	return c, nil
}

func (c *controlPlane) close() {
	for _, r := range c.resources {
		closeAll(r.conns)
	}
}

func (c *controlPlane) pods() *resource { return c.resources[0] }

// cached returns the resources that an API server lists and watches.
func (c *controlPlane) cached() []*resource {
	return slices.DeleteFunc(slices.Clone(c.resources), (*resource).isEvents)
}

// create writes all objects in random order, and returns their size.
func (c *controlPlane) create(ctx context.Context) (bytes int64, err error) {
	for _, r := range c.resources {
		if err := c.fill(ctx, r, shuffled(r.keys, 0)); err != nil {
			return 0, fmt.Errorf("creating %s: %w", r.name, err)
		}
		bytes += int64(r.keys * r.size)
	}
	return bytes, nil
}

func (c *controlPlane) revision(ctx context.Context) (revision int64, err error) {
	err = retry(ctx, func() error {
		resp, err := c.pods().kv(0).Range(ctx, &pb.RangeRequest{Key: []byte(c.pods().prefix())})
		revision = resp.GetHeader().GetRevision()
		return err
	})
	return revision, err
}

// attachLease gives the put of an event a lease of an hour, which a thousand events share.
func (c *controlPlane) attachLease(ctx context.Context, r *resource, op *pb.RequestOp) error {
	if !r.isEvents() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.attached%1000 == 0 {
		resp, err := pb.NewLeaseClient(r.conns[0]).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3660})
		if err != nil {
			return err
		}
		c.lease = resp.ID
	}
	c.attached++
	op.GetRequestPut().Lease = c.lease
	return nil
}

// write creates or updates an object, on the condition that it has its last known revision.
func (c *controlPlane) write(ctx context.Context, server int, r *resource, i int) error {
	o := &object{}
	if i < r.keys {
		o = &r.objects[i]
	}
	o.Lock()
	defer o.Unlock()
	for {
		txn := putIf(r.key(i), r.value(i, o.revision), o.revision)
		if err := c.attachLease(ctx, r, txn.Success[0]); err != nil {
			return err
		}
		resp, err := r.kv(server).Txn(ctx, txn)
		if err != nil {
			o.inDoubt = true
			return err
		}
		if resp.Succeeded {
			o.revision, o.inDoubt = resp.Header.Revision, false
			return nil
		}
		if !o.inDoubt || len(resp.Responses) != 1 || len(resp.Responses[0].GetResponseRange().GetKvs()) != 1 {
			return fmt.Errorf("%w: %s is not at revision %d", errWrong, r.key(i), o.revision)
		}
		o.revision, o.inDoubt = resp.Responses[0].GetResponseRange().Kvs[0].ModRevision, false
	}
}

func (r *resource) get(ctx context.Context, server, i int) error {
	resp, err := r.kv(server).Range(ctx, &pb.RangeRequest{Key: r.key(i)})
	if err != nil {
		return err
	}
	if len(resp.Kvs) == 1 {
		if got, _, ok := r.stampOf(resp.Kvs[0].Value); ok && got == i {
			return nil
		}
	}
	return fmt.Errorf("%w: a get of %s doesn't return its value", errWrong, r.key(i))
}
