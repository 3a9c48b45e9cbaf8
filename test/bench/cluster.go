package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// clusterRun fills Netsy with very many keys, and then runs a series of steps. Each step is a row of its table.
type clusterRun struct {
	nodes, keys, size int
	renewals          renewals

	t *target
}

const largePrefix = "/registry/large/"

// largeKey returns the i-th key. Keys that are written one after another lie far apart in a list.
func largeKey(i int) []byte { return fmt.Appendf(nil, "%s%08x", largePrefix, scatter(i)) }

func (o options) cluster() *clusterRun {
	return &clusterRun{nodes: o.clusterNodes, keys: o.clusterKeys, size: o.size, renewals: renewals{o.leases, o.renewFor, o.profiles}}
}

// room estimates the bytes of disk that the run needs. The bucket stays small, because the values repeat.
func (l *clusterRun) room() int64 {
	node := int64(l.keys)*int64(l.size+100)*11/10 + l.renewals.room()
	return node*int64(l.nodes) + int64(l.keys)*100 + l.renewals.room()/4
}

func measureCluster(ctx context.Context, b *builds, o options, r *results) (err error) {
	l := o.cluster()
	title, in := nodesText(l.nodes), withGCTrace(inDirectory)
	if l.nodes == 1 {
		title, in = title+" with a loss window", withWindow(in, "0")
	}
	if l.t, err = b.fresh(ctx, kind{"netsy", "Netsy on a directory", netsyNodes(l.nodes, in)}); err != nil {
		return err
	}
	defer l.t.end()
	return r.runSteps(ctx, o, l.t, fmt.Sprintf("%s, values of %s bytes", title, grouped(l.size)), []step{
		{fmt.Sprintf("fill with %s keys, %s", grouped(l.keys), gb(int64(l.keys*l.size))), l.fill},
		{"memory and disk of a node", l.footprint},
		{"start after kill -9", l.restart(killed)}, // while the node is still busy with the fill
		{"start after a clean stop", l.restart(cleanStop)},
		{fmt.Sprintf("%d clients list at once", listers), l.listAtOnce},
		{l.renewals.String(), func(ctx context.Context) (string, error) { return l.renewals.run(ctx, l.t) }},
	})
}

// fill writes the keys in transactions. It compacts now and then, as kube-apiserver does.
func (l *clusterRun) fill(ctx context.Context) (string, error) {
	const clients, puts, compactEvery = 16, 100, 100_000
	ws, done, err := l.t.workers(load{clients: clients, size: l.size})
	if err != nil {
		return "", err
	}
	defer done()
	var next atomic.Int64
	write := func(ctx context.Context, w *worker) error {
		for {
			first := int(next.Add(puts)) - puts
			if first >= l.keys {
				return nil
			}
			txn := &pb.TxnRequest{}
			for i := first; i < min(first+puts, l.keys); i++ {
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
	begun := time.Now()
	timeout := time.Minute + time.Duration(l.keys)*time.Millisecond/2
	if err := l.t.within(ctx, timeout, func(ctx context.Context) error { return each(ctx, ws, write) }); err != nil {
		return "", err
	}
	took := time.Since(begun)
	return fmt.Sprintf("%s, %s keys a second", seconds(took), grouped(float64(l.keys)/took.Seconds())), nil
}

func (l *clusterRun) footprint(context.Context) (string, error) {
	disk := l.t.disk()
	return fmt.Sprintf("%s of memory; %s of disk, %.2f × the values", mib(l.t.largest().RSS), gb(disk), float64(disk)/float64(l.keys*l.size)), nil
}

// restart returns the step that restarts a replica, or the only node, and then makes it the Primary.
func (l *clusterRun) restart(how stopKind) func(context.Context) (string, error) {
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
func (l *clusterRun) count(ctx context.Context, node int) error {
	c, err := l.t.connect(node)
	if err != nil {
		return err
	}
	defer c.Close()
	return l.t.within(ctx, time.Minute, func(ctx context.Context) error {
		n, err := (&worker{kv: pb.NewKVClient(c)}).count(ctx, []byte(largePrefix), end(largePrefix))
		if err == nil && n != int64(l.keys) {
			err = fmt.Errorf("%d keys were written, and %d are there", l.keys, n)
		}
		return err
	})
}
