package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"
)

// renewals is the load of the kubelets, each of which renews its Lease object every ten seconds. For the store, that is
// an update of a key, unrelated to etcd's leases.
type renewals struct {
	leases   int
	duration time.Duration
	profiles string // the directory for them; empty: none
}

const (
	leasePrefix = "/registry/leases/kube-node-lease/"
	leaseSize   = 500 // bytes of a Lease object with its owner and managed fields
	leaseEvery  = 10 * time.Second
	renewers    = 512 // the most requests that are under way
	apiservers  = 3   // each has one connection to each member

	// A run has this many periods. After each, the history is compacted up to the end of the period before, as kube-apiserver
	// does every five minutes. The first two are not measured: only later ones remove as many records as they add.
	periods, warmUp = 10, 2
)

func (r renewals) rate() float64 { return float64(r.leases) / leaseEvery.Seconds() }

func (r renewals) String() string {
	return fmt.Sprintf("%s Lease objects renewed for %s", grouped(r.leases), seconds(r.duration))
}

// room estimates the bytes of disk that the renewals take on a node that has loaded them all from the bucket.
func (r renewals) room() int64 { return int64(r.rate()*r.duration.Seconds()) * (leaseSize + 150) }

// renewing is a run of renewals.
type renewing struct {
	renewals
	workers []*worker
	revs    []int64 // the mod revision of each lease, which only its worker uses
	begun   time.Time

	measured atomic.Bool
	took     [][]time.Duration // by worker
}

// run creates the leases, renews them while the Primary serves a watch of them, and returns the figures.
func (r renewals) run(ctx context.Context, t *target) (figures string, err error) {
	conns, err := t.dial(apiservers * len(t.procs))
	if err != nil {
		return "", err
	}
	defer closeAll(conns)
	g := &renewing{renewals: r, revs: make([]int64, r.leases)}
	for i := range min(renewers, r.leases) {
		g.workers = append(g.workers, newWorker(i, conns[i%len(conns)], load{size: leaseSize}))
	}
	g.took = make([][]time.Duration, len(g.workers))
	err = t.within(ctx, r.duration+5*time.Minute, func(ctx context.Context) error {
		if err := g.create(ctx); err != nil {
			return fmt.Errorf("creating the leases: %w", err)
		}
		leader, err := t.leader(ctx)
		if err != nil {
			return err
		}
		group, ctx := errgroup.WithContext(ctx)
		stream, err := subscribe(ctx, conns[leader], leasePrefix, 1)
		if err != nil {
			return err
		}
		revs := slices.Clone(g.revs)
		group.Go(func() error { return follow(stream, revs, g.revs) })
		g.begun = time.Now()
		renewed := make(chan struct{})
		group.Go(func() error {
			defer close(renewed)
			return each(ctx, g.workers, g.renew)
		})
		group.Go(func() (err error) {
			if figures, err = g.measure(ctx, t, renewed); err != nil {
				return err
			}
			_, err = g.workers[0].kv.Put(ctx, &pb.PutRequest{Key: []byte(leasePrefix + endMark)})
			return err
		})
		return group.Wait()
	})
	return figures, err
}

const leaseName, endMark = "worker-pool-a-7f9c2d1e-", "end"

func leaseKey(i int) []byte { return strconv.AppendInt([]byte(leasePrefix+leaseName), int64(i), 10) }

func (g *renewing) create(ctx context.Context) error {
	const puts = 100
	w := g.workers[0]
	for first := 0; first < g.leases; first += puts {
		txn, last := &pb.TxnRequest{}, min(first+puts, g.leases)
		for i := first; i < last; i++ {
			txn.Success = append(txn.Success, put(leaseKey(i), w.value))
		}
		var resp *pb.TxnResponse
		if err := retry(ctx, func() (err error) { resp, err = w.kv.Txn(ctx, txn); return err }); err != nil {
			return err
		}
		for i := first; i < last; i++ {
			g.revs[i] = resp.Header.Revision
		}
	}
	return nil
}

// renew renews a worker's share of the leases, each when it is due. A worker that is behind continues without a pause.
func (g *renewing) renew(ctx context.Context, w *worker) error {
	copy(w.value, valueOf(0, leaseSize)) // Lease objects differ only in their names, UIDs and times
	for cycle := time.Duration(0); ; cycle += leaseEvery {
		for i := w.id; i < g.leases; i += len(g.workers) {
			due := cycle + leaseEvery*time.Duration(i)/time.Duration(g.leases)
			if max(due, time.Since(g.begun)) >= g.duration {
				return nil
			}
			if err := pause(ctx, due-time.Since(g.begun)); err != nil {
				return err
			}
			sent := time.Now()
			copy(w.value, valueOf(i, 80))
			strconv.AppendInt(w.value[80:80], sent.UnixMicro(), 10)
			err := retry(ctx, func() error {
				rev, err := w.txn(ctx, putIf(leaseKey(i), w.value, g.revs[i]))
				if err == nil {
					g.revs[i] = rev
				}
				return err
			})
			if err != nil {
				return err
			}
			if g.measured.Load() {
				g.took[w.id] = append(g.took[w.id], time.Since(sent))
			}
		}
	}
}

// measure compacts at the end of each period, and returns the figures once renewed is closed.
func (g *renewing) measure(ctx context.Context, t *target, renewed <-chan struct{}) (string, error) {
	var (
		m        *meter
		before   map[string]float64
		gcBefore time.Duration
		profiled func() error
		last     int64 // the revision at the end of the period before
	)
	kv, period := g.workers[0].kv, g.duration/periods
	for n := 1; n < periods; n++ {
		if err := pause(ctx, time.Duration(n)*period-time.Since(g.begun)); err != nil {
			return "", err
		}
		logf("renewals: %d of %d periods are over", n, periods)
		now, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("compact_rev_key")})
		if err != nil {
			return "", err
		}
		if n == warmUp {
			if m, err = begin(ctx, t); err != nil {
				return "", err
			}
			g.measured.Store(true)
			gcBefore = t.procs[m.leader].gcTime()
			if before, err = scrape(ctx, t.health[m.leader]); err != nil {
				return "", err
			}
			profiled = t.profile(ctx, g.profiles, "renewals", g.duration-time.Since(g.begun))
		}
		if last > 0 {
			if err := compact(ctx, kv, last); err != nil {
				return "", fmt.Errorf("compacting: %w", err)
			}
		}
		last = now.Header.Revision
	}
	<-renewed
	s, err := m.end(slices.Concat(g.took...))
	after, scrapeErr := scrape(ctx, t.health[m.leader])
	if err := errors.Join(err, scrapeErr, profiled()); err != nil {
		return "", err
	}
	const batches = "netsy_primary_batch_records_count"
	primary, batch := t.procs[m.leader], float64(s.Ops)/(after[batches]-before[batches])
	gc := (primary.gcTime() - gcBefore) / time.Duration(s.Ops)
	return fmt.Sprintf("%s a second, %s in a batch, p50 %s ms, p99 %s ms; ", grouped(s.Rate), brief(batch), millis(s.P50), millis(s.P99)) +
		fmt.Sprintf("the Primary has %s, and takes %s µs for one, %s of them to collect garbage: **%.2f cores** for %s a second",
			mib(residenceOf(primary.cmd.Process.Pid).RSS), micros(s.LeaderCPU), micros(gc), s.LeaderCPU.Seconds()*g.rate(), grouped(g.rate())), nil
}

// follow reads the watch up to the end mark. Each event must continue where the last one of its key ended, so none is
// missing, doubled or out of order. At the mark the writers are done, and revs must equal what they were told.
func follow(stream watchStream, revs, acknowledged []int64) error {
	for {
		events, err := nextEvents(stream)
		if err != nil {
			return err
		}
		for _, e := range events {
			if string(e.Kv.Key) == leasePrefix+endMark {
				if !slices.Equal(revs, acknowledged) {
					return errors.New("the watch lacks acknowledged renewals")
				}
				return nil
			}
			if err := applyUpdate(revs, leasePrefix+leaseName, e); err != nil {
				return err
			}
		}
	}
}

func nextEvents(stream watchStream) ([]*mvccpb.Event, error) {
	resp, err := stream.Recv()
	if err != nil {
		return nil, fmt.Errorf("the watch: %w", err)
	}
	if resp.Canceled {
		return nil, fmt.Errorf("the watch was cancelled: compaction at %d; %s", resp.CompactRevision, resp.CancelReason)
	}
	return resp.Events, nil
}

// applyUpdate checks that an event follows the last one of its key. A key is the stem and an index into revs.
func applyUpdate(revs []int64, stem string, e *mvccpb.Event) error {
	i, err := strconv.Atoi(string(e.Kv.Key[min(len(e.Kv.Key), len(stem)):]))
	if err != nil || i < 0 || i >= len(revs) {
		return fmt.Errorf("the watch has an event of %s, which nobody wrote", e.Kv.Key)
	}
	if e.PrevKv == nil || e.PrevKv.ModRevision != revs[i] || e.Kv.ModRevision <= revs[i] {
		return fmt.Errorf("the event of %s at revision %d doesn't follow the one at %d", e.Kv.Key, e.Kv.ModRevision, revs[i])
	}
	revs[i] = e.Kv.ModRevision
	return nil
}
