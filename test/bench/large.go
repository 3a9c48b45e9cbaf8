package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// largeRun fills Netsy with a large dataset, and then runs a series of steps. Each step is a row of its table.
type largeRun struct {
	nodes, keys, size int
	renewals          renewals
	window            bool // the lone node has a loss window
	distinct          bool // the values don't repeat, so the bucket is about as large as the data

	t    *target
	have int // keys written so far
}

// step is one row of a large run. Its function returns the figures.
type step struct {
	what string
	do   func(context.Context) (string, error)
}

const largePrefix = "/registry/large/"

// largeKey returns the i-th key. Keys that are written one after another lie far apart in a list.
func largeKey(i int) []byte { return fmt.Appendf(nil, "%s%08x", largePrefix, scatter(i)) }

func (o options) large() *largeRun {
	return &largeRun{
		nodes: o.largeNodes, keys: o.largeKeys, size: o.largeSize, window: o.largeNodes == 1,
		renewals: renewals{o.leases, o.renewFor, o.profiles},
	}
}

// cluster is the run with three nodes, which has less data because each node holds a copy.
func (o options) cluster() *largeRun {
	l := o.large()
	l.nodes, l.window, l.keys, l.renewals.duration = 3, false, max(1, l.keys/10), l.renewals.duration/5
	return l
}

// room estimates the bytes of disk that the run needs. The bucket stays small, because the values repeat.
func (l *largeRun) room() int64 {
	node := int64(l.keys)*int64(l.size+100)*11/10 + l.renewals.room()
	return node*int64(l.nodes) + int64(l.keys)*100 + l.renewals.room()/4
}

func measureCluster(ctx context.Context, b *builds, o options, r *results) error {
	l := o.cluster()
	return l.run(ctx, b, o, r, append(l.growTo(l.keys), l.renew()))
}

func measureLarge(ctx context.Context, b *builds, o options, r *results) error {
	l := o.large()
	steps := append(l.growTo(max(1, l.keys/10)), l.growTo(l.keys)...)
	return l.run(ctx, b, o, r, append(steps,
		step{"work in the background after that", l.awaitIdle},
		step{"cold list of everything", l.listCold},
		step{fmt.Sprintf("%d clients list at once", listers), l.listAtOnce},
		l.renew(),
		step{"start on an empty disk", l.restart(emptyDisk)},
	))
}

// growTo returns the steps that are done at each size. The kill comes first, while the node is still busy with the fill.
func (l *largeRun) growTo(keys int) []step {
	return []step{
		l.fillTo(keys),
		{"memory and disk of a node", l.footprint},
		{"start after kill -9", l.restart(killed)},
		{"start after a clean stop", l.restart(cleanStop)},
	}
}

func (l *largeRun) fillTo(keys int) step {
	what := fmt.Sprintf("**fill to %s keys**, %s", grouped(keys), gb(int64(keys*l.size)))
	return step{what, func(ctx context.Context) (string, error) { return l.fill(ctx, keys) }}
}

func (l *largeRun) renew() step {
	return step{l.renewals.String(), func(ctx context.Context) (string, error) { return l.renewals.run(ctx, l.t) }}
}

func (l *largeRun) run(ctx context.Context, b *builds, o options, r *results, steps []step) (err error) {
	if err := checkRoom(b.dir, l.room()); err != nil {
		return err
	}
	title, in := nodesText(l.nodes), withGCTrace(inDirectory)
	if l.window {
		title, in = title+" with a loss window", withWindow(in, "0")
	}
	if l.t, err = b.fresh(ctx, kind{"netsy", "Netsy on a directory", netsyNodes(l.nodes, in)}); err != nil {
		return err
	}
	defer l.t.end()
	table := newTable(o.out, fmt.Sprintf("%s, values of %s bytes", title, grouped(l.size)), "step", "result")
	for _, s := range steps {
		logf("%s: %s", title, s.what)
		figures, err := l.attempt(ctx, s)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			figures = r.fail(title+": "+s.what, err)
		}
		table.row(s.what, figures)
	}
	return nil
}

// attempt does a step. It first starts the nodes that an earlier step has left dead.
func (l *largeRun) attempt(ctx context.Context, s step) (string, error) {
	for i, p := range l.t.procs {
		if !p.running() {
			again, err := p.again()
			if err != nil {
				return "", err
			}
			l.t.procs[i] = again
		}
	}
	if err := l.t.await(ctx, startTimeout, l.t.votersReady); err != nil {
		return "", fmt.Errorf("before the step: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var guard sync.WaitGroup
	defer guard.Wait()
	defer cancel(nil)
	guard.Go(func() { cancel(awaitShortage(ctx, l.t.dir)) })
	return s.do(ctx)
}

// awaitShortage returns once the machine is about to run out of memory or disk, so that a step fails and not the machine.
func awaitShortage(ctx context.Context, dir string) error {
	const reserve = 1 << 30
	for pause(ctx, 100*time.Millisecond) == nil {
		if free, err := freeBytes(dir); err == nil && free < reserve/2 {
			return errors.New("the disk is nearly full")
		}
		if memoryOfMachine("MemAvailable:") < reserve {
			return errors.New("the machine is nearly out of memory")
		}
	}
	return nil
}

// fill writes keys in transactions until there are as many as asked for. It compacts now and then, as kube-apiserver does.
func (l *largeRun) fill(ctx context.Context, keys int) (string, error) {
	const clients, puts, compactEvery = 16, 100, 100_000
	ws, done, err := l.t.workers(load{clients: clients, size: l.size})
	if err != nil {
		return "", err
	}
	defer done()
	var next atomic.Int64
	next.Store(int64(l.have))
	write := func(ctx context.Context, w *worker) error {
		for {
			first := int(next.Add(puts)) - puts
			if first >= keys {
				return nil
			}
			txn := &pb.TxnRequest{}
			for i := first; i < min(first+puts, keys); i++ {
				if l.distinct {
					w.value = valueOf(i, l.size)
				}
				txn.Success = append(txn.Success, put(largeKey(i), w.value))
			}
			var resp *pb.TxnResponse
			err := retry(ctx, func() (err error) { resp, err = w.kv.Txn(ctx, txn); return err })
			if err == nil && (first+puts)%compactEvery == 0 {
				logf("%s keys", grouped(first+puts))
				err = compact(ctx, w.kv, resp.Header.Revision)
			}
			if err != nil {
				return err
			}
		}
	}
	begun, added := time.Now(), keys-l.have
	timeout := time.Minute + time.Duration(added)*time.Millisecond/2
	if err := l.t.within(ctx, timeout, func(ctx context.Context) error { return each(ctx, ws, write) }); err != nil {
		return "", err
	}
	l.have = keys
	took := time.Since(begun)
	return fmt.Sprintf("%s, %s keys a second", seconds(took), grouped(float64(added)/took.Seconds())), nil
}

// errNotFilled is the result of the steps that need to know the number of keys, after a fill that failed.
var errNotFilled = errors.New("no fill has succeeded")

func (l *largeRun) footprint(context.Context) (string, error) {
	if l.have == 0 {
		return "", errNotFilled
	}
	disk := l.t.disk()
	return fmt.Sprintf("%s of memory; %s of disk, %.2f × the values", mib(l.t.largest().RSS), gb(disk), float64(disk)/float64(l.have*l.size)), nil
}

// restart returns the step that restarts a replica, or the only node, and then makes it the Primary.
func (l *largeRun) restart(how stopKind) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		node, err := l.t.replica(ctx)
		if err != nil {
			return "", err
		}
		ready, err := l.t.restart(ctx, node, how)
		if err != nil {
			return "", err
		}
		memory := residenceOf(l.t.procs[node].cmd.Process.Pid).RSS
		write, err := l.t.firstWrite(ctx, node)
		if err != nil {
			return "", fmt.Errorf("ready after %s, but its first write: %w", seconds(ready), err)
		}
		return fmt.Sprintf("ready after %s with %s; its first write as Primary takes %s", seconds(ready), mib(memory), seconds(write)), l.count(ctx, node)
	}
}

// count checks that a node has all keys.
func (l *largeRun) count(ctx context.Context, node int) error {
	c, err := l.t.connect(node)
	if err != nil {
		return err
	}
	defer c.Close()
	return l.t.within(ctx, time.Minute, func(ctx context.Context) error {
		n, err := (&worker{kv: pb.NewKVClient(c)}).count(ctx, []byte(largePrefix), end(largePrefix))
		if err == nil && n < int64(l.have) { // a fill that failed leaves more
			err = fmt.Errorf("%d keys were written, and %d are there", l.have, n)
		}
		return err
	})
}

// awaitIdle waits until the nodes have finished their startup work, which would slow the next steps.
func (l *largeRun) awaitIdle(ctx context.Context) (string, error) {
	const timeout = 3 * time.Minute
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	begun := time.Now()
	idle, err := l.t.awaitIdle(ctx, time.Second)
	if errors.Is(err, context.DeadlineExceeded) {
		return "continues after " + seconds(timeout), nil
	}
	return "ends after " + seconds(idle.at.Sub(begun)), err
}
