package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// perConn is how many clients share a connection: kube-apiserver has few connections
// to its etcd, and many requests on each.
const perConn = 8

// load describes the clients of a measurement.
type load struct {
	clients  int
	size     int // bytes of a value
	duration time.Duration
	round    int // which makes keys differ
}

// worker is one client, which sends one request at a time.
type worker struct {
	id    int
	n     int // operations done
	kv    pb.KVClient
	value []byte
	rng   *rand.Rand
	rev   map[string]int64 // mod revisions of keys that it alone writes
	last  int64            // revision of its last write
	data  *dataset
}

// op is one measured operation, which may consist of several requests.
type op func(ctx context.Context, w *worker) error

// work is an operation, and a check that follows its measurement.
type work struct {
	do    op
	check func(ctx context.Context, ws []*worker) error // whether the servers have what they acknowledged
}

// workers connects the clients of a load, with as many connections to each member. The caller must call done.
func (t *target) workers(l load) (ws []*worker, done func(), err error) {
	members := len(t.endpoints)
	conns, err := t.dial(max(1, (l.clients/perConn+members-1)/members) * members)
	if err != nil {
		return nil, nil, err
	}
	for i := range l.clients {
		w := newWorker(i, conns[i%len(conns)], l)
		if l.clients < members {
			w.kv = newInTurn(conns)
		}
		w.data = t.data
		ws = append(ws, w)
	}
	return ws, func() { closeAll(conns) }, nil
}

// connected is workers, with the connections and the values made before a measurement begins.
func (t *target) connected(ctx context.Context, l load) (ws []*worker, done func(), err error) {
	if ws, done, err = t.workers(l); err != nil {
		return nil, nil, err
	}
	corpus()
	err = each(ctx, ws, func(ctx context.Context, w *worker) error {
		for range t.endpoints { // a lone client has a connection to each member
			if _, err := w.list(ctx, []byte("/"), nil, 0); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		done()
		return nil, nil, err
	}
	return ws, done, nil
}

// drive lets every client do one op after another, for the load's duration.
func drive(ctx context.Context, t *target, l load, k work) (sample, error) {
	workers, done, err := t.connected(ctx, l)
	if err != nil {
		return sample{}, err
	}
	defer done()
	m, err := begin(ctx, t)
	if err != nil {
		return sample{}, err
	}
	took, err := repeat(ctx, workers, k.do, m.begun, l.duration)
	if err != nil {
		return sample{}, err
	}
	s, err := m.end(took)
	if err == nil && k.check != nil {
		err = k.check(ctx, workers)
	}
	return s, err
}

// inTurn sends each request on the next connection, so that a single client uses all members equally.
type inTurn struct {
	pb.KVClient // for the other requests
	members     []pb.KVClient
	sent        atomic.Int64
}

func newInTurn(conns []*grpc.ClientConn) *inTurn {
	t := &inTurn{}
	for _, c := range conns {
		t.members = append(t.members, pb.NewKVClient(c))
	}
	t.KVClient = t.members[0]
	return t
}

func (t *inTurn) next() pb.KVClient { return t.members[int(t.sent.Add(1))%len(t.members)] }

func (t *inTurn) Range(ctx context.Context, r *pb.RangeRequest, opts ...grpc.CallOption) (*pb.RangeResponse, error) {
	return t.next().Range(ctx, r, opts...)
}

func (t *inTurn) Txn(ctx context.Context, r *pb.TxnRequest, opts ...grpc.CallOption) (*pb.TxnResponse, error) {
	return t.next().Txn(ctx, r, opts...)
}

// repeat runs do in a loop on all workers, and returns the latencies.
func repeat(ctx context.Context, workers []*worker, do op, start time.Time, d time.Duration) ([]time.Duration, error) {
	took := make([][]time.Duration, len(workers))
	err := each(ctx, workers, func(ctx context.Context, w *worker) error {
		for begun := time.Now(); begun.Sub(start) < d; w.n++ {
			if err := do(ctx, w); err != nil {
				return err
			}
			now := time.Now()
			took[w.id] = append(took[w.id], now.Sub(begun))
			begun = now
		}
		return nil
	})
	return slices.Concat(took...), err
}

// paced runs n operations at the given rate a second. The workers take turns.
func paced(ctx context.Context, workers []*worker, n, rate int, do func(ctx context.Context, w *worker, i int) error) error {
	begun := time.Now()
	return each(ctx, workers, func(ctx context.Context, w *worker) error {
		for i := w.id; i < n; i += len(workers) {
			if err := pause(ctx, time.Duration(i)*time.Second/time.Duration(rate)-time.Since(begun)); err != nil {
				return err
			}
			if err := do(ctx, w, i); err != nil {
				return err
			}
		}
		return nil
	})
}

func newWorker(i int, conn *grpc.ClientConn, l load) *worker {
	rng := rand.New(rand.NewPCG(uint64(i), uint64(l.round)))
	return &worker{id: i, kv: pb.NewKVClient(conn), value: text(rng, l.size), rng: rng, rev: map[string]int64{}}
}

// text returns random text, which compresses moderately.
func text(rng *rand.Rand, size int) []byte {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789{}\":, "
	b := make([]byte, size)
	for i := range b {
		b[i] = letters[rng.IntN(len(letters))]
	}
	return b
}

// each runs f for all workers at once, and returns the first error.
func each(ctx context.Context, workers []*worker, f op) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for _, w := range workers {
		wg.Go(func() {
			if err := f(ctx, w); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}
