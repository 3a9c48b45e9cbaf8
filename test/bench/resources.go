package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

// The size of the cluster in Kubernetes' scalability test.
const fullPods, podsPerNamespace = 150_000, 3000

// A resource is a type of Kubernetes object. Objects other than pods are pods cut to their size.
type resource struct {
	name       string
	keys, size int
	maker      *podMaker

	conns   []*grpc.ClientConn // one for each API server
	objects []object
	order   []int // in which the objects are written
	writes  int   // begun so far
}

// object is what the API servers know about a key. Its lock is held during a write.
type object struct {
	sync.Mutex
	revision int64
	inDoubt  bool // a write has failed, and may have been applied
}

// Events are only created, have leases, and are neither watched nor listed.
func (r *resource) isEvents() bool { return r.name == "events" }

func (r *resource) prefix() string { return "/registry/" + r.name + "/" }

func (r *resource) key(i int) []byte {
	return fmt.Appendf(nil, "%snamespace-%d/deployment-%08x-%08x",
		r.prefix(), i/podsPerNamespace, scatter(i/podsPerTemplate), scatter(i))
}

// A value ends with a stamp for the watches: the object's number, and when it was sent.
const stampSize = 12

var programStart = time.Now()

func (r *resource) value(i int, version int64) []byte {
	v := make([]byte, r.size, r.size+stampSize)
	r.maker.fill(v, i, version)
	v = binary.BigEndian.AppendUint32(v, uint32(i))
	return binary.BigEndian.AppendUint64(v, uint64(time.Since(programStart)))
}

// stampOf returns false if the value is not one of this resource's.
func (r *resource) stampOf(value []byte) (i int, sent time.Time, ok bool) {
	if len(value) != r.size+stampSize {
		return 0, sent, false
	}
	i = int(binary.BigEndian.Uint32(value[r.size:]))
	return i, programStart.Add(time.Duration(binary.BigEndian.Uint64(value[r.size+4:]))), i < r.keys
}

// next returns the object to write next. A pod is written six times while it starts.
func (r *resource) next() int {
	const starting, steps = 200, 6
	n := r.writes
	r.writes++
	switch {
	case r.isEvents():
		return r.keys + n
	case r.name == "pods":
		n = n/(starting*steps)*starting + n%starting
	}
	return r.order[n%r.keys]
}

func (r *resource) kv(server int) pb.KVClient { return pb.NewKVClient(r.conns[server%apiservers]) }

// fill writes the given objects as fast as possible, many in each transaction.
func (c *controlPlane) fill(ctx context.Context, r *resource, objects []int) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	logged, done := time.Now(), 0
	for batch := range slices.Chunk(objects, max(1, min(100, 500_000/r.size))) {
		if ctx.Err() != nil {
			g.Go(ctx.Err)
			break
		}
		if done += len(batch); time.Since(logged) > 15*time.Second {
			logf("%s of %s %s", grouped(done), grouped(len(objects)), r.name)
			logged = time.Now()
		}
		g.Go(func() error { return retry(ctx, func() error { return c.putAll(ctx, r, batch) }) })
	}
	return g.Wait()
}

func (c *controlPlane) putAll(ctx context.Context, r *resource, objects []int) error {
	var txn pb.TxnRequest
	for _, i := range objects {
		op := put(r.key(i), r.value(i, r.objects[i].revision))
		if err := c.attachLease(ctx, r, op); err != nil {
			return err
		}
		txn.Success = append(txn.Success, op)
	}
	resp, err := r.kv(0).Txn(ctx, &txn)
	if err != nil {
		return err
	}
	for _, i := range objects {
		r.objects[i].revision = resp.Header.Revision
	}
	return nil
}

// shuffled returns the numbers below n, in an order that depends only on the seed.
func shuffled(n, seed int) []int { return rand.New(rand.NewPCG(uint64(seed), 0)).Perm(n) }
