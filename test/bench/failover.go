package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// electorsSettle lets a new cluster's electors find each other, and name a standby.
	electorsSettle = 5 * time.Second

	probeEvery   = 20 * time.Millisecond
	probeTimeout = 500 * time.Millisecond
	// recoveredAfter is how long all writes must succeed for an outage to count as over.
	recoveredAfter = 1500 * time.Millisecond
	longestOutage  = 10 * time.Second
)

// A fault is something that happens to the leader's process. inject returns the process that keeps it up, if any.
type fault struct {
	what   string
	inject func(b *builds, p *process) (*process, error)
	moved  bool // leadership moves first, so that Netsy's leading elector survives
}

var kill = fault{"is killed", signalWith(syscall.SIGKILL), false}

var faults = []fault{
	{"is killed after a handover", signalWith(syscall.SIGKILL), true},
	kill,
	{"is paused", signalWith(syscall.SIGSTOP), false},
	{"takes 1 s for each sync", delaySyncs, false},
}

func signalWith(sig syscall.Signal) func(*builds, *process) (*process, error) {
	return func(_ *builds, p *process) (*process, error) { return nil, p.cmd.Process.Signal(sig) }
}

// delaySyncs uses strace, because etcd doesn't sync through a C library that could be replaced.
func delaySyncs(b *builds, p *process) (*process, error) {
	strace, err := b.tool("strace")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(strace, "-qq", "-f", "-o", "/dev/null", "-p", strconv.Itoa(p.cmd.Process.Pid),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=1s")
	return launch(cmd, filepath.Join(b.dir, "strace.log"))
}

// measureFailover measures the time without writes after each fault of the leader, on a new cluster in each round.
func measureFailover(ctx context.Context, b *builds, o options, r *results) error {
	gw, err := b.s3(ctx)
	if err != nil {
		return err
	}
	kinds := o.installations(etcdName)
	for i, delay := range []time.Duration{20 * time.Millisecond, 60 * time.Millisecond} {
		if !contains(o.stores, "netsy") {
			break
		}
		proxy, err := newDelayingProxy(gw)
		if err != nil {
			return err
		}
		defer proxy.Close()
		proxy.fixed = delay
		in := func(_ context.Context, _ *builds, dir string) (storage, error) {
			return gw.storage(filepath.Base(dir), proxy.URL)
		}
		what := fmt.Sprintf("netsy-node --bucket, %v from the bucket", delay)
		kinds = slices.Insert(kinds, 1+i, kind{fmt.Sprint("netsy-", delay), what, bucketNodes("", clusterNodes, in)})
	}
	columns := append([]string{"the leader"}, mapped(kinds, func(k kind) string { return k.name })...)
	table := newTable(o.out, fmt.Sprintf("Time without writes, in %d rounds", o.rounds), columns...)
	for _, f := range faults {
		cells := []any{f.what}
		for _, k := range kinds {
			var err error
			took := make([]time.Duration, o.rounds)
			for i := 0; i < len(took) && err == nil; i++ {
				took[i], err = outageOf(ctx, b, k, f)
			}
			switch {
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case err != nil:
				cells = append(cells, r.fail("the leader of "+k.name+" "+f.what, err))
			default:
				cells = append(cells, spreadOf(took, outageText))
			}
		}
		table.row(cells...)
	}
	return nil
}

func outageText(d time.Duration) string {
	if d >= longestOutage {
		return "over " + seconds(longestOutage)
	}
	return seconds(d)
}

func outageOf(ctx context.Context, b *builds, k kind, f fault) (time.Duration, error) {
	t, err := b.fresh(ctx, k)
	if err != nil {
		return 0, err
	}
	defer t.end()
	return t.outageAfter(ctx, b, f, &pb.PutRequest{Key: []byte("/registry/probe")})
}

// outageAfter injects a fault, and returns the time until a follower accepts the probe again.
func (t *target) outageAfter(ctx context.Context, b *builds, f fault, probe *pb.PutRequest) (time.Duration, error) {
	if f.moved {
		if err := t.await(ctx, time.Minute, func(ctx context.Context) error { return t.moveLeader(ctx, 1) }); err != nil {
			return 0, err
		}
	}
	if err := pause(ctx, electorsSettle+rand.N(time.Second)); err != nil { // at a random point between two heartbeats
		return 0, err
	}
	leader, err := t.leader(ctx)
	if err != nil {
		return 0, err
	}
	c, err := t.connect((leader + 1) % len(t.procs))
	if err != nil {
		return 0, err
	}
	defer c.Close()
	write := func(ctx context.Context) error {
		_, err := pb.NewKVClient(c).Put(ctx, probe)
		return err
	}
	if err := t.await(ctx, time.Minute, write); err != nil {
		return 0, err
	}
	helper, err := f.inject(b, t.procs[leader])
	if err != nil {
		return 0, err
	}
	took := outage(ctx, write)
	if helper != nil {
		defer helper.kill()
		if !helper.running() {
			return 0, fmt.Errorf("%s has exited: %s", helper.cmd.Path, helper.lastLines())
		}
	}
	return took, context.Cause(ctx)
}

// outage starts a write every probeEvery, and returns the time until the first of an unbroken run of successful writes
// was answered. It returns longestOutage if writes still fail by then.
func outage(ctx context.Context, write func(context.Context) error) time.Duration {
	var writes sync.WaitGroup
	defer writes.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		at  time.Duration
		err error
	}
	var (
		begun     = time.Now()
		pending   []chan outcome // in the order of the writes
		recovered = longestOutage
	)
	for time.Since(begun) < recovered+recoveredAfter && pause(ctx, probeEvery) == nil {
		done := make(chan outcome, 1)
		writes.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			defer cancel()
			err := write(ctx)
			done <- outcome{time.Since(begun), err}
		})
		for pending = append(pending, done); len(pending) > 0 && len(pending[0]) > 0; pending = pending[1:] {
			if o := <-pending[0]; o.err != nil {
				recovered = longestOutage
			} else {
				recovered = min(recovered, o.at)
			}
		}
	}
	return recovered
}
