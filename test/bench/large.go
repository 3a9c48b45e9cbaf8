package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// largeResult is what a cluster needs, and how long things take, as it grows.
type largeResult struct {
	Target string       `json:"target"`
	Size   int          `json:"value_bytes"`
	Steps  []*largeStep `json:"steps"`
	Err    string       `json:"error,omitempty"`
}

// largeStep is all that is measured with one number of keys.
type largeStep struct {
	Keys   int           `json:"keys"`
	Added  int           `json:"keys_added"` // since the step before
	Rate   float64       `json:"filled_per_second"`
	Memory []residence   `json:"memory"` // of each node
	Disk   int64         `json:"disk"`   // of one node's data directory
	Bucket int64         `json:"bucket"`
	Done   []largeAction `json:"done"`
}

// largeAction is something done to the whole data while writes go on.
type largeAction struct {
	What  string        `json:"what"`
	Took  time.Duration `json:"took_ns"`
	Write time.Duration `json:"longest_write_ns"` // of one client, who queues behind the others
	Pause time.Duration `json:"longest_pause_ns"` // in which no client's write was answered
}

const (
	fillClients = 16
	fillPuts    = 100 // in a transaction
	largePrefix = "/registry/large/"
)

// largest is what the node with most memory has.
func (s *largeStep) largest() (most int64) {
	for _, m := range s.Memory {
		most = max(most, m.RSS)
	}
	return most
}

// measureLarge fills Netsy with a hundredth of the keys, a tenth and all, and does each time what needs them all.
func measureLarge(ctx context.Context, b *builds, o options, r *results) error {
	for _, k := range o.kinds() {
		if k.source != here || len(o.targets) == 0 && k.name != "netsy-3" {
			continue
		}
		compactor, err := b.netsy(ctx, here, "cmd/netsy-compactor")
		if err != nil {
			return err
		}
		t, err := b.fresh(ctx, k)
		if err != nil {
			return err
		}
		l := &largeResult{Target: k.name, Size: o.sizes[0]}
		err = l.room(r.Machine.Free, o.largeKeys, len(t.procs))
		for _, keys := range []int{o.largeKeys / 100, o.largeKeys / 10, o.largeKeys} {
			if err == nil {
				err = l.grow(ctx, compactor, t, keys)
			}
		}
		t.end()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			l.Err = err.Error()
		}
		r.Large = append(r.Large, l)
	}
	printLarge(o.out, r.Large)
	return nil
}

// room refuses what the disk can't hold. Little of it is the bucket's: each client repeats its value, which compresses well.
func (l *largeResult) room(free int64, keys, nodes int) error {
	const page, besideValue, inBucket = 4096, 90, 200
	row := l.Size + besideValue
	if row < page {
		row = page / (page / row) // SQLite doesn't split a row that fits into a page
	}
	if need := int64(keys) * int64(row*nodes+inBucket); need > free {
		return fmt.Errorf("about %d GB are needed, and %d are free: choose -large-keys, -value or -dir", need>>30, free>>30)
	}
	return nil
}

func (l *largeResult) grow(ctx context.Context, compactor string, t *target, keys int) error {
	had := 0
	if n := len(l.Steps); n > 0 {
		had = l.Steps[n-1].Keys
	}
	s := &largeStep{Keys: keys, Added: keys - had}
	l.Steps = append(l.Steps, s)
	leader, err := t.leader(ctx)
	if err != nil {
		return err
	}
	other := (leader + 1) % len(t.procs) // the node that is killed: a replica, if there is one
	var answers gaps
	actions := []struct {
		what string
		do   func(context.Context) error
	}{
		{"fill", func(ctx context.Context) error { return l.fill(ctx, t, had, keys, &answers) }},
		{"list", func(ctx context.Context) error { return listLarge(ctx, t, leader, keys) }},
		{"compact", func(ctx context.Context) error { return compactNow(ctx, t, leader) }},
		{"snapshot", func(ctx context.Context) error { return t.snapshot(ctx, compactor) }},
		{"restart", func(ctx context.Context) error { return t.replace(ctx, other, false) }},
		{"empty disk", func(ctx context.Context) error { return t.replace(ctx, other, true) }},
	}
	for _, a := range actions {
		say("%s with %d keys: %s", t.name, keys, a.what)
		took, write, err := t.beside(ctx, leader, &answers, a.do)
		if err != nil {
			return fmt.Errorf("%s: %w", a.what, err)
		}
		done := largeAction{a.what, took, write, answers.longest}
		say("%s took %v; longest pause %v, longest write %v", a.what, took.Round(100*time.Millisecond), done.Pause.Round(time.Millisecond), write.Round(time.Millisecond))
		s.Done = append(s.Done, done)
		if a.what != "fill" {
			continue
		}
		s.Rate = float64(s.Added) / took.Seconds()
		if s.Memory, err = settlingFully.settle(ctx, t); err != nil {
			return err
		}
		s.Disk = sizeOf(filepath.Join(t.dir, nodeName(other)))
	}
	s.Bucket = sizeOf(filepath.Join(t.dir, "objects"))
	return nil
}

// fill writes the keys from..to-1, in random-looking order, as keys come.
func (l *largeResult) fill(ctx context.Context, t *target, from, to int, answers *gaps) error {
	conns, err := t.dial(max(2, len(t.procs)))
	defer closeAll(conns)
	if err != nil {
		return err
	}
	ws := make([]*worker, fillClients)
	for i := range ws {
		ws[i] = newWorker(i, conns[i%len(conns)], load{size: l.Size, round: from})
	}
	var next atomic.Int64
	next.Store(int64(from))
	return each(ctx, ws, func(ctx context.Context, w *worker) error {
		for {
			end := int(next.Add(fillPuts))
			begin := end - fillPuts
			if end = min(end, to); begin >= end {
				return nil
			}
			txn := &pb.TxnRequest{}
			for i := begin; i < end; i++ {
				put := &pb.PutRequest{Key: largeKey(i), Value: w.value}
				txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
			}
			if err := patiently(ctx, func() error { _, err := w.kv.Txn(ctx, txn); return err }); err != nil {
				return err
			}
			answers.note()
		}
	})
}

// largeKey is the i-th key: each has a place of its own, and neighbours in time are none in order.
func largeKey(i int) []byte {
	const odd = 0x9E3779B1 // multiplying by it is a permutation of 32 bits
	return fmt.Appendf(nil, "%s%08x", largePrefix, uint32(i)*odd)
}

// patiently repeats what the server refuses because it has too much to upload, or because its Primary changes.
func patiently(ctx context.Context, do func() error) error {
	for {
		err := do()
		switch status.Code(err) {
		case codes.ResourceExhausted, codes.Unavailable:
		default:
			return err
		}
		select {
		case <-time.After(20 * time.Millisecond): // it can only be asked again
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// listLarge reads all keys in pages, as kube-apiserver does when it starts.
func listLarge(ctx context.Context, t *target, member, want int) error {
	c, err := t.connect(member)
	if err != nil {
		return err
	}
	defer c.Close()
	kv, got := pb.NewKVClient(c), 0
	req := &pb.RangeRequest{Key: []byte(largePrefix), RangeEnd: end(largePrefix), Limit: 10_000}
	for more := true; more; {
		resp, err := kv.Range(ctx, req)
		if err != nil {
			return err
		}
		got, more = got+len(resp.Kvs), resp.More
		if more {
			req.Key, req.Revision = append(slices.Clone(resp.Kvs[len(resp.Kvs)-1].Key), 0), resp.Header.Revision
		}
	}
	if got != want {
		return fmt.Errorf("%d keys are there, of %d", got, want)
	}
	return nil
}

func compactNow(ctx context.Context, t *target, member int) error {
	c, err := t.connect(member)
	if err != nil {
		return err
	}
	defer c.Close()
	kv := pb.NewKVClient(c)
	resp, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("/")})
	if err != nil {
		return err
	}
	_, err = kv.Compact(ctx, &pb.CompactionRequest{Revision: resp.Header.Revision, Physical: true})
	return err
}

// snapshot lets the compactor make one.
func (t *target) snapshot(ctx context.Context, compactor string) error {
	cmd := exec.CommandContext(ctx, compactor, "--once", "--dir", t.dir, "-o", "json")
	cmd.Dir, cmd.Env = t.dir, append(os.Environ(), "NETSY_CONFIG=cluster.json", "NETSY_LOG_LEVEL=warn")
	cmd.Stderr = progress
	out, err := cmd.Output()
	if err != nil {
		return err
	}
	var pass struct{ Written int64 }
	if err := json.Unmarshal(out, &pass); err != nil {
		return err
	}
	if pass.Written == 0 {
		return fmt.Errorf("the compactor made none: %s", out)
	}
	return nil
}

// replace kills a node and starts it again, on the same disk or on an empty one, and waits until it is ready.
func (t *target) replace(ctx context.Context, i int, empty bool) error {
	p := t.procs[i]
	if err := p.cmd.Process.Kill(); err != nil {
		return err
	}
	<-p.ended
	if empty {
		if err := os.RemoveAll(filepath.Join(t.dir, nodeName(i))); err != nil {
			return err
		}
	}
	n, err := t.again(i)
	if err != nil {
		return err
	}
	t.procs[i] = n.procs[0]
	return t.await(ctx, time.Hour, func(ctx context.Context) error {
		_, err := fetchPage(ctx, t.health[i]+"/readyz")
		return err
	})
}

// sizeOf adds up the files below dir; what vanishes meanwhile isn't counted.
func sizeOf(dir string) (n int64) {
	filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			n += info.Size()
		}
		return nil
	})
	return n
}

func printLarge(out io.Writer, ls []*largeResult) {
	for _, l := range ls {
		fmt.Fprintf(out, "\n%s as it grows, values of %d bytes; in brackets the longest pause of all writes meanwhile, and the longest write\n", l.Target, l.Size)
		w := newTable(out)
		fmt.Fprint(w, "keys\tfilled/s\tlargest node MiB\tmore/key\tits disk GB\tbucket GB\t")
		if len(l.Steps) > 0 {
			for _, a := range l.Steps[0].Done {
				fmt.Fprintf(w, "%s\t", a.What)
			}
		}
		fmt.Fprintln(w)
		for i, s := range l.Steps {
			more := "-"
			if i > 0 {
				more = fmt.Sprint((s.largest() - l.Steps[i-1].largest()) / int64(s.Added))
			}
			fmt.Fprintf(w, "%d\t%.0f\t%s\t%s\t%.1f\t%.1f\t", s.Keys, s.Rate, mib(s.largest()), more, float64(s.Disk)/1e9, float64(s.Bucket)/1e9)
			for _, a := range s.Done {
				fmt.Fprintf(w, "%v (%v, %v)\t", a.Took.Round(100*time.Millisecond), a.Pause.Round(time.Millisecond), a.Write.Round(time.Millisecond))
			}
			fmt.Fprintln(w)
		}
		w.Flush()
		if l.Err != "" {
			fmt.Fprintf(out, "%s: %s\n", l.Target, l.Err)
		}
	}
	fmt.Fprintln(out, "more/key: bytes of memory by which that node grew for each key added. restart: a node killed and started again until it is ready; empty disk: the same without its data. Of several nodes it is a replica.")
}
