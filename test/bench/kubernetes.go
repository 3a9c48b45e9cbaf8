package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// kubernetesResult is how a cluster bore what the apiservers of a large Kubernetes ask of it.
type kubernetesResult struct {
	Target  string           `json:"target"`
	Nodes   int              `json:"nodes"`
	Pods    int              `json:"pods"`
	Seconds float64          `json:"seconds"`
	Outage  time.Duration    `json:"outage_ns"` // without an answer to any write, once the Primary was killed
	Work    []kubernetesWork `json:"work"`
	Events  int              `json:"events"` // at all watches
	Memory  []residence      `json:"memory"` // of each node, at the end
	Err     string           `json:"error,omitempty"`
}

// kubernetesWork is one kind of request. Latencies are from when one was due, outside of the outage.
type kubernetesWork struct {
	What string        `json:"what"`
	Done int           `json:"done"`
	P50  time.Duration `json:"p50_ns"`
	P99  time.Duration `json:"p99_ns"`
	Max  time.Duration `json:"max_ns"`
}

const (
	apiservers   = 3
	podsPerNode  = 30
	leaseEvery   = 10 * time.Second // a kubelet renews its lease
	statusEvery  = 5 * time.Minute  // and reports its node's status
	podLife      = 50 * time.Minute // of 150,000 pods, 50 begin and end in a second
	podWrites    = 6                // deleted, created, scheduled, started, ready, ending
	podEvents    = 5
	compactEvery = 5 * time.Minute
	eventsTTL    = 3600
	taskWorkers  = 64
	firstWrites  = 100 // objects that are made in one transaction
)

const (
	leasePrefix, minionPrefix = "/registry/leases/kube-node-lease/", "/registry/minions/"
	podPrefix, eventPrefix    = "/registry/pods/default/", "/registry/events/default/"
)

// measureKubernetes lets the apiservers of a large cluster work on a store, and kills Netsy's Primary midway.
func measureKubernetes(ctx context.Context, b *builds, o options, r *results) error {
	for _, k := range o.kinds() {
		if len(o.targets) == 0 && k.name != "netsy-3" || k.name == noopName || k.name == kineName {
			continue
		}
		t, err := b.fresh(ctx, k)
		if err != nil {
			return err
		}
		res := &kubernetesResult{Target: k.name, Nodes: o.kubernetesNodes, Pods: o.kubernetesNodes * podsPerNode}
		err = res.run(ctx, t, o.kubernetesFor)
		t.end()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			res.Err = err.Error()
		}
		r.Kubernetes = append(r.Kubernetes, res)
	}
	printKubernetes(o.out, r.Kubernetes)
	return nil
}

func (r *kubernetesResult) run(ctx context.Context, t *target, d time.Duration) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	clients, err := t.apiservers()
	defer func() {
		for _, c := range clients {
			c.Close()
		}
	}()
	if err != nil {
		return err
	}
	k := newKubernetes(r.Nodes, r.Pods)
	say("%s: making %d nodes and %d pods", r.Target, r.Nodes, r.Pods)
	if err := k.begin(ctx, clients[0]); err != nil {
		return fmt.Errorf("making the objects: %w", err)
	}
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel(nil)
	var caches []*cache
	for _, c := range clients {
		for _, prefix := range []string{leasePrefix, minionPrefix, podPrefix, eventPrefix} {
			w, err := newCache(ctx, c, prefix)
			if err != nil {
				return err
			}
			caches = append(caches, w)
			background.Go(func() {
				if err := w.follow(ctx); ctx.Err() == nil {
					cancel(fmt.Errorf("the watch of %s: %w", prefix, err))
				}
			})
		}
	}
	tasks, begun := k.tasks(), time.Now()
	killed := time.Duration(0)
	var work sync.WaitGroup // the kill, too: in a short run the last request may come before it
	if len(t.procs) > 1 && t.again != nil {
		work.Go(func() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(d / 2): // it is time that is measured
			}
			leader, err := t.leader(ctx)
			if err == nil {
				say("%s: killing the Primary", r.Target)
				killed = time.Since(begun)
				err = t.replace(ctx, leader, false)
			}
			if err != nil {
				cancel(fmt.Errorf("killing the Primary: %w", err))
			}
		})
	}
	for _, task := range tasks {
		for i := range taskWorkers {
			work.Go(func() {
				if err := task.repeat(ctx, clients[i%len(clients)], begun, d); err != nil {
					cancel(fmt.Errorf("%s: %w", task.what, err))
				}
			})
		}
	}
	work.Wait()
	r.Seconds = time.Since(begun).Seconds()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, pid := range t.pids() {
		m, err := residenceOf(pid)
		if err != nil {
			return err
		}
		r.Memory = append(r.Memory, m)
	}
	if killed > 0 {
		r.Outage = outage(tasks, killed)
	}
	for _, task := range tasks {
		r.Work = append(r.Work, task.outside(killed, killed+r.Outage))
	}
	for _, c := range caches {
		if err := c.same(ctx); err != nil {
			return fmt.Errorf("the watch of %s: %w", c.prefix, err)
		}
		r.Events += c.events
	}
	return nil
}

// apiservers makes a client for each apiserver. All know all members; each begins with another.
func (t *target) apiservers() (cs []*clientv3.Client, err error) {
	for i := range apiservers {
		first := i % len(t.Endpoints)
		c, err := clientv3.New(clientv3.Config{
			Endpoints: slices.Concat(t.Endpoints[first:], t.Endpoints[:first]), TLS: t.tls, Logger: zap.NewNop(),
			DialKeepAliveTime: 30 * time.Second, DialKeepAliveTimeout: 10 * time.Second,
			DialOptions: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1 << 30))},
		})
		if err != nil {
			return cs, err
		}
		cs = append(cs, c)
	}
	return cs, nil
}

// kubernetes is the objects that there are.
type kubernetes struct {
	leases, minions, pods []*object
	value                 string // the longest; the others begin like it

	mu         sync.Mutex // guards the lease that new events get
	eventLease clientv3.LeaseID
	compactAt  atomic.Int64 // the revision of five minutes ago, as apiservers compact
}

// object is a key that is written by one request at a time.
type object struct {
	mu      sync.Mutex
	key     string
	value   string
	rev     int64 // 0: it isn't there
	inDoubt bool  // a write had no answer: it may still happen
}

func newKubernetes(nodes, pods int) *kubernetes {
	k := &kubernetes{value: string(text(newWorker(0, nil, load{}).rng, 8<<10))}
	make := func(n, size int, prefix string) (os []*object) {
		for i := range n {
			os = append(os, &object{key: fmt.Sprintf("%s%06d", prefix, i), value: k.value[:size]})
		}
		return os
	}
	k.leases, k.minions, k.pods = make(nodes, 400, leasePrefix), make(nodes, 8<<10, minionPrefix), make(pods, 3<<10, podPrefix)
	return k
}

// begin creates all objects.
func (k *kubernetes) begin(ctx context.Context, c *clientv3.Client) error {
	for os := range slices.Chunk(slices.Concat(k.leases, k.minions, k.pods), firstWrites) {
		var puts []clientv3.Op
		for _, o := range os {
			puts = append(puts, clientv3.OpPut(o.key, o.value))
		}
		var resp *clientv3.TxnResponse
		err := again(ctx, func() (err error) { resp, err = c.Txn(ctx).Then(puts...).Commit(); return err })
		if err != nil {
			return err
		}
		for _, o := range os {
			o.rev = resp.Header.Revision
		}
	}
	return nil
}

// write puts or deletes the object if nobody else has changed it, until that has happened.
func (o *object) write(ctx context.Context, c *clientv3.Client, gone bool) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for {
		if gone && o.rev == 0 {
			return nil
		}
		do := clientv3.OpPut(o.key, o.value)
		if gone {
			do = clientv3.OpDelete(o.key)
		}
		resp, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(o.key), "=", o.rev)).Then(do).Else(clientv3.OpGet(o.key)).Commit()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			o.inDoubt = true
			time.Sleep(50 * time.Millisecond) // controllers try again, too
		case resp.Succeeded:
			o.inDoubt, o.rev = false, resp.Header.Revision
			if gone {
				o.rev = 0
			}
			return nil
		case !o.inDoubt:
			return fmt.Errorf("%s was changed after revision %d by nobody", o.key, o.rev)
		default:
			o.inDoubt, o.rev = false, 0
			for _, kv := range resp.Responses[0].GetResponseRange().Kvs {
				o.rev = kv.ModRevision
			}
		}
	}
}

// task is one kind of request, which comes at an even rate.
type task struct {
	what   string
	every  time.Duration
	writes bool
	do     func(ctx context.Context, c *clientv3.Client, n int) error

	next atomic.Int64
	mu   sync.Mutex
	done []request
}

// request is when one was due and when it was done, since the beginning.
type request struct{ due, end time.Duration }

func (k *kubernetes) tasks() []*task {
	often := func(d time.Duration, n int) time.Duration { return d / time.Duration(n) }
	of := func(os []*object) func(context.Context, *clientv3.Client, int) error {
		return func(ctx context.Context, c *clientv3.Client, n int) error { return os[n%len(os)].write(ctx, c, false) }
	}
	pod := often(podLife, len(k.pods))
	return []*task{
		{what: "renew a node's lease", every: often(leaseEvery, len(k.leases)), writes: true, do: of(k.leases)},
		{what: "report a node's status", every: often(statusEvery, len(k.minions)), writes: true, do: of(k.minions)},
		{what: "write a pod", every: pod / podWrites, writes: true, do: func(ctx context.Context, c *clientv3.Client, n int) error {
			return k.pods[n/podWrites%len(k.pods)].write(ctx, c, n%podWrites == 0)
		}},
		{what: "create an event", every: pod / podEvents, writes: true, do: k.event},
		{what: "get a pod", every: pod / 2, do: func(ctx context.Context, c *clientv3.Client, n int) error {
			return again(ctx, func() error { _, err := c.Get(ctx, k.pods[n*7919%len(k.pods)].key); return err })
		}},
		{what: "list 500 pods", every: time.Second, do: func(ctx context.Context, c *clientv3.Client, n int) error {
			from := clientv3.WithRange(clientv3.GetPrefixRangeEnd(podPrefix))
			return again(ctx, func() error {
				_, err := c.Get(ctx, k.pods[n*7919%len(k.pods)].key, from, clientv3.WithLimit(500))
				return err
			})
		}},
		{what: "compact", every: compactEvery, do: k.compact},
	}
}

// event creates an event, under a lease that it shares with others.
func (k *kubernetes) event(ctx context.Context, c *clientv3.Client, n int) error {
	lease := func() (clientv3.LeaseID, error) {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.eventLease == 0 || n%1000 == 0 {
			l, err := c.Grant(ctx, eventsTTL)
			if err != nil {
				return 0, err
			}
			k.eventLease = l.ID
		}
		return k.eventLease, nil
	}
	return again(ctx, func() error {
		id, err := lease()
		if err == nil {
			_, err = c.Put(ctx, fmt.Sprintf("%s%09d", eventPrefix, n), k.value[:1<<10], clientv3.WithLease(id))
		}
		return err
	})
}

// compact frees the history up to where it was called the last time.
func (k *kubernetes) compact(ctx context.Context, c *clientv3.Client, _ int) error {
	return again(ctx, func() error {
		resp, err := c.Get(ctx, "compact_rev_key")
		if err != nil {
			return err
		}
		if before := k.compactAt.Swap(resp.Header.Revision); before > 0 {
			_, err = c.Compact(ctx, before)
		}
		return err
	})
}

// again repeats what can be done twice, while the Primary changes.
func again(ctx context.Context, do func() error) error {
	for {
		err := do()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		time.Sleep(50 * time.Millisecond) // clients try again, too
	}
}

// repeat does what is due, until the time is over.
func (t *task) repeat(ctx context.Context, c *clientv3.Client, begun time.Time, d time.Duration) error {
	for {
		n := int(t.next.Add(1) - 1)
		due := time.Duration(n) * t.every
		if due >= d {
			return nil
		}
		select {
		case <-time.After(time.Until(begun.Add(due))):
		case <-ctx.Done():
			return nil
		}
		if err := t.do(ctx, c, n); err != nil {
			return err
		}
		t.mu.Lock()
		t.done = append(t.done, request{due, time.Since(begun)})
		t.mu.Unlock()
	}
}

// outage is the longest time without an answer to any write, of those that hadn't ended by at.
func outage(tasks []*task, at time.Duration) (longest time.Duration) {
	var ends []time.Duration
	for _, t := range tasks {
		for _, r := range t.done {
			if t.writes && r.end >= at {
				ends = append(ends, r.end)
			}
		}
	}
	slices.Sort(ends)
	last := at
	for _, end := range ends {
		if last > at+time.Minute {
			break
		}
		longest, last = max(longest, end-last), end
	}
	return longest
}

// outside sums up the requests that weren't due from..to.
func (t *task) outside(from, to time.Duration) kubernetesWork {
	var took []time.Duration
	for _, r := range t.done {
		if r.due < from || r.due >= to {
			took = append(took, r.end-r.due)
		}
	}
	slices.Sort(took)
	return kubernetesWork{t.what, len(t.done), percentile(took, 50), percentile(took, 99), percentile(took, 100)}
}

// cache is what an apiserver knows of a resource by a list and a watch.
type cache struct {
	prefix string
	client *clientv3.Client

	mu     sync.Mutex
	revs   map[string]int64 // by key
	last   int64            // the revision up to which it knows
	events int
}

func newCache(ctx context.Context, c *clientv3.Client, prefix string) (*cache, error) {
	w := &cache{prefix: prefix, client: c}
	var err error
	w.revs, w.last, err = revisions(ctx, c, prefix)
	return w, err
}

// revisions lists the keys of a prefix, in pages.
func revisions(ctx context.Context, c *clientv3.Client, prefix string) (revs map[string]int64, at int64, err error) {
	revs = map[string]int64{}
	for key, more := prefix, true; more; {
		resp, err := c.Get(ctx, key, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(10_000), clientv3.WithRev(at), clientv3.WithKeysOnly())
		if err != nil {
			return nil, 0, err
		}
		for _, kv := range resp.Kvs {
			revs[string(kv.Key)], key = kv.ModRevision, string(kv.Key)+"\x00"
		}
		if at == 0 {
			at = resp.Header.Revision
		}
		more = resp.More
	}
	return revs, at, nil
}

// follow checks that each event goes on where the one before of its key ended: none is missing, doubled or misplaced.
func (w *cache) follow(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := w.watch(ctx); err != nil {
			return err
		}
	}
	return nil
}

// watch watches until that ends without a fault, as it does where no Primary is for a while.
func (w *cache) watch(ctx context.Context) error {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	for resp := range w.client.Watch(ctx, w.prefix, clientv3.WithPrefix(), clientv3.WithRev(w.last+1), clientv3.WithPrevKV()) {
		if resp.CompactRevision > 0 {
			return fmt.Errorf("it was too slow for the compaction at revision %d", resp.CompactRevision)
		}
		if err := w.take(resp.Events); err != nil {
			return err
		}
	}
	return nil
}

func (w *cache) take(events []*clientv3.Event) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range events {
		key, before := string(e.Kv.Key), int64(0)
		if e.PrevKv != nil {
			before = e.PrevKv.ModRevision
		}
		if e.Kv.ModRevision < w.last || before != w.revs[key] {
			return fmt.Errorf("%s of %s at revision %d follows %d, but was to follow %d; the last event was of %d", e.Type, key, e.Kv.ModRevision, before, w.revs[key], w.last)
		}
		w.last, w.revs[key] = e.Kv.ModRevision, e.Kv.ModRevision
		if e.Type == clientv3.EventTypeDelete {
			delete(w.revs, key)
		}
		w.events++
	}
	return nil
}

// same waits until the watch has all that there is, and compares.
func (w *cache) same(ctx context.Context) error {
	mark, err := w.client.Put(ctx, w.prefix+"~", "the last")
	if err != nil {
		return err
	}
	for {
		w.mu.Lock()
		last := w.last
		w.mu.Unlock()
		if last >= mark.Header.Revision {
			break
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(10 * time.Millisecond): // its progress can only be looked at
		}
	}
	have, _, err := revisions(ctx, w.client, w.prefix)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, rev := range have {
		if w.revs[key] != rev {
			return fmt.Errorf("%s is of revision %d, and the watch has %d", key, rev, w.revs[key])
		}
	}
	if len(have) != len(w.revs) {
		return fmt.Errorf("%d keys are there, and the watch has %d", len(have), len(w.revs))
	}
	return nil
}

func printKubernetes(out io.Writer, rs []*kubernetesResult) {
	for _, r := range rs {
		fmt.Fprintf(out, "\n%s under a Kubernetes of %d nodes and %d pods, %.0f s, %d apiservers\n", r.Target, r.Nodes, r.Pods, r.Seconds, apiservers)
		w := newTable(out)
		fmt.Fprintln(w, "request\tdone\ta second\tp50\tp99\tlongest\t")
		for _, k := range r.Work {
			fmt.Fprintf(w, "%s\t%d\t%.1f\t%v\t%v\t%v\t\n", k.What, k.Done, float64(k.Done)/r.Seconds, short(k.P50), short(k.P99), short(k.Max))
		}
		w.Flush()
		if r.Outage > 0 {
			fmt.Fprintf(out, "No write was answered for %v after the Primary was killed; requests due then are left out of the latencies.\n", short(r.Outage))
		}
		fmt.Fprintf(out, "Watches had %d events. Memory of the nodes, MiB:", r.Events)
		for _, m := range r.Memory {
			fmt.Fprintf(out, " %s", mib(m.RSS))
		}
		fmt.Fprintln(out)
		if r.Err != "" {
			fmt.Fprintf(out, "%s: %s\n", r.Target, r.Err)
		}
	}
}
