package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
)

const (
	ordinaryNodes   = 3
	ordinaryClients = 24 // enough that a late operation doesn't delay the next one
	ordinaryPeriods = 3  // each begins with a compaction
)

// ordinaryStore is one column of the table of ordinary load.
type ordinaryStore struct {
	Name    string   `json:"target"`
	Periods []period `json:"periods"`
	Idle    period   `json:"idle"`
}

// period is what all members together used in a span of time.
type period struct {
	sample
	Took   time.Duration `json:"took_ns"`
	CPU    time.Duration `json:"cpu_ns"`
	Disk   int64         `json:"disk_bytes"`   // written at the device, less Bucket
	Bucket int64         `json:"bucket_bytes"` // of new objects
	Memory []residence   `json:"memory"`       // sampled at regular intervals

	Snapshots float64 `json:"snapshots"` // that Netsy completed
	Sweeps    float64 `json:"sweeps"`
}

// measureOrdinary compares the cost of a load that is far from saturation. Only one store runs at a time, because the
// device's counters can't tell stores apart.
func measureOrdinary(ctx context.Context, b *builds, o options, r *results) error {
	if o.keys < ordinaryClients {
		return fmt.Errorf("%d clients need at least as many -keys", ordinaryClients)
	}
	for _, k := range o.installations(etcdName, t4Name) {
		r.attempt(ctx, o, "ordinary load: "+k.name, func() error {
			t, err := b.fresh(ctx, k)
			if err != nil {
				return err
			}
			defer t.end()
			return t.within(ctx, 10*time.Minute+2*ordinaryPeriods*o.period, func(ctx context.Context) error {
				s, err := t.ordinary(ctx, o)
				if err == nil {
					r.Ordinary = append(r.Ordinary, s)
				}
				return err
			})
		})
	}
	printOrdinary(o, r.Ordinary)
	return nil
}

// installations returns three nodes of netsy-node --bucket, and then the stores that they are compared with.
func (o options) installations(byDefault ...string) []kind {
	kinds := []kind{{"netsy", "netsy-node --bucket", bucketNodes("", ordinaryNodes)}}
	for _, k := range o.peerKinds(ordinaryNodes, onS3, byDefault...) {
		if k.name == besideName {
			k.start = bucketNodes(o.beside, ordinaryNodes)
		}
		kinds = append(kinds, k)
	}
	return kinds
}

func (t *target) ordinary(ctx context.Context, o options) (*ordinaryStore, error) {
	t.data = &dataset{size: o.size, revs: make([]int64, o.keys)}
	ws, done, err := t.connected(ctx, load{clients: ordinaryClients})
	if err != nil {
		return nil, err
	}
	defer done()
	ops := max(1, int(o.period.Seconds()*float64(o.rate)))
	if err := t.age(ctx, ws); err != nil {
		return nil, err
	}
	s := &ordinaryStore{Name: t.name}
	profiled := t.profile(ctx, o.profiles, "ordinary", ordinaryPeriods*o.period)
	for i := range ordinaryPeriods {
		logf("ordinary load: period %d of %s", i+1, t.name)
		var took sample
		p, err := t.spend(ctx, o.period, func(ctx context.Context) (err error) {
			took, err = t.readAndUpdate(ctx, ws, ops, o.rate)
			return err
		})
		if err != nil {
			return nil, err
		}
		p.sample = took
		s.Periods = append(s.Periods, p)
	}
	if err := profiled(); err != nil {
		return nil, err
	}
	rest := func(ctx context.Context) error { return pause(ctx, o.period/6) }
	if err := rest(ctx); err != nil { // for the last uploads
		return nil, err
	}
	if s.Idle, err = t.spend(ctx, o.period/6, rest); err != nil {
		return nil, err
	}
	return s, t.verify(ctx)
}

// age gives the store the state of one that has run for a while. It creates all keys, makes as many random updates,
// compacts them, and lists all keys on each member. Netsy's first sweep is then almost due.
func (t *target) age(ctx context.Context, ws []*worker) error {
	logf("filling %s with %s keys", t.name, grouped(len(t.data.revs)))
	order := rand.New(rand.NewPCG(0, 0)).Perm(len(t.data.revs))
	err := each(ctx, ws, func(ctx context.Context, w *worker) error {
		keys := slices.DeleteFunc(slices.Clone(order), func(i int) bool { return i%len(ws) != w.id })
		for range len(keys) {
			keys = append(keys, w.ownKey(len(ws)))
		}
		return w.putAll(ctx, keys)
	})
	if err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	if _, err := t.compactAll(ctx, ws[0]); err != nil {
		return fmt.Errorf("compaction of the fill: %w", err)
	}
	return each(ctx, ws[:len(t.procs)], func(ctx context.Context, w *worker) error { return w.allPages(ctx, 10_000, 100) })
}

// putAll writes the given keys of the dataset, several in each transaction.
func (w *worker) putAll(ctx context.Context, keys []int) error {
	for batch := range slices.Chunk(keys, 16) {
		var txn pb.TxnRequest
		for _, i := range slices.Compact(slices.Sorted(slices.Values(batch))) {
			txn.Success = append(txn.Success, put(dataKey(i), valueOf(i, w.data.size)))
		}
		var resp *pb.TxnResponse
		if err := retry(ctx, func() (err error) { resp, err = w.kv.Txn(ctx, &txn); return err }); err != nil {
			return err
		}
		for _, i := range batch {
			w.data.revs[i] = resp.Header.Revision
		}
	}
	return nil
}

// readAndUpdate compacts the history so far, and meanwhile gets and updates n random keys at the given rate.
func (t *target) readAndUpdate(ctx context.Context, ws []*worker, n, rate int) (sample, error) {
	m, err := begin(ctx, t)
	if err != nil {
		return sample{}, err
	}
	revision, took := t.data.revision(), make([]time.Duration, n)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return compact(ctx, ws[0].kv, revision) })
	g.Go(func() error {
		return paced(ctx, ws, n, rate, func(ctx context.Context, w *worker, i int) error {
			key, sent := w.ownKey(len(ws)), time.Now()
			defer func() { took[i] = time.Since(sent) }()
			if err := w.get(ctx, key); err != nil {
				return err
			}
			return w.update(ctx, key)
		})
	})
	if err := g.Wait(); err != nil {
		return sample{}, err
	}
	return m.end(took)
}

// spend measures what the members use during do, which takes about the expected time.
func (t *target) spend(ctx context.Context, expected time.Duration, do func(context.Context) error) (p period, err error) {
	objects, counters := filesIn(t.bucket), t.metrics(ctx)
	diskBefore, diskErr := written(t.dir)
	before, err := t.used()
	if err != nil {
		return p, err
	}
	var g errgroup.Group
	working, done := context.WithCancel(ctx)
	g.Go(func() error { defer done(); return do(ctx) })
	for sampling := true; sampling; sampling = pause(working, expected/60) == nil {
		p.Memory = append(p.Memory, t.memory())
	}
	if err := g.Wait(); err != nil {
		return p, err
	}
	after, err := t.used()
	if err != nil {
		return p, err
	}
	p.Took, p.CPU = after.at.Sub(before.at), after.servers()-before.servers()
	now := t.metrics(ctx)
	grown := func(name string) float64 { return now[name] - counters[name] }
	p.Snapshots, p.Sweeps = grown("netsy_compactor_snapshots_written_total"), grown("netsy_mvcc_sweeps_total")
	for path, info := range filesIn(t.bucket) {
		if objects[path] == nil {
			p.Bucket += info.Size()
		}
	}
	if diskErr != nil {
		logf("bytes written are not counted: %v", diskErr)
		return p, nil
	}
	diskAfter, err := written(t.dir)
	p.Disk = diskAfter - diskBefore - p.Bucket
	return p, err
}

// metrics returns the sums of the members' metrics.
func (t *target) metrics(ctx context.Context) map[string]float64 {
	sums := map[string]float64{}
	for _, url := range t.health {
		m, _ := scrape(ctx, url) // a member that doesn't answer also fails the load
		for name, v := range m {
			sums[name] += v
		}
	}
	return sums
}
