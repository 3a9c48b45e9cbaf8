package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	prices "github.com/netsy-io/netsy/pkg/ctl/cost"
)

// followRun follows an etcd with the objects and the load of a large cluster.
type followRun struct {
	kubernetesRun
	b      *builds
	o      options
	bucket storage

	follower *process // the latest
	health   string   // its URL
	started  []*process
}

func measureFollow(ctx context.Context, b *builds, o options, r *results) error {
	for _, members := range o.nodes {
		f := &followRun{b: b, o: o}
		steps := []step{
			{"fill", f.fillEtcd},
			{"the first copy", f.copyAll},
			{"a comparison of all keys, and a snapshot", f.upkeep},
			{fmt.Sprintf("%d writes a second", f.o.rate), f.alternate},
		}
		title := nodesText(members) + " of etcd, and a follower"
		r.attempt(ctx, o, "follow", func() error { return f.measure(ctx, title, members, onS3, steps) })
	}
	return nil
}

func (f *followRun) measure(ctx context.Context, title string, members int, in newStorage, steps []step) error {
	resources, err := clusterResources(ctx, f.b, f.o.pods)
	if err != nil {
		return err
	}
	if f.t, err = f.b.fresh(ctx, kind{etcdName, "etcd", etcdMembers(members)}); err != nil {
		return err
	}
	defer f.end()
	if f.bucket, err = in(ctx, f.b, f.t.dir); err != nil {
		return err
	}
	f.t.bucket = f.bucket.bucket
	if f.controlPlane, err = newControlPlane(f.t, resources); err != nil {
		return err
	}
	defer f.close()
	ctx, stop := untilShortage(ctx, f.t.dir)
	defer stop()
	table := newTable(f.o.out, title, "step", "result")
	for _, s := range steps {
		logf("follow: %s", s.what)
		var figures string
		err := f.t.within(ctx, largeTimeout, func(ctx context.Context) (err error) {
			figures, err = s.do(ctx)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
		table.row(s.what, figures)
	}
	return nil
}

func (f *followRun) end() {
	for _, p := range f.started {
		p.kill()
	}
	f.t.end()
}

// start runs one of Netsy's programs on the bucket.
func (f *followRun) start(ctx context.Context, program string, args ...string) (*process, error) {
	bin, err := f.b.netsy(ctx, program)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(bin, append([]string{"--bucket", f.bucket.url()}, args...)...)
	// Nodes don't get the second variable: they don't need it, and one of 0.11.0 under -beside would refuse to start.
	cmd.Env = slices.Concat(cmd.Environ(), f.bucket.env, []string{"TMPDIR=" + f.t.dir, "NETSY_ALLOW_UNENCRYPTED=true"})
	p, err := launch(cmd, fmt.Sprintf("%s.%s-%d.log", f.t.logs, program, len(f.started)))
	if err == nil {
		f.started = append(f.started, p)
	}
	return p, err
}

// etcdFlags names the first member in a flag, with its CA.
func (f *followRun) etcdFlags(flag string) []string {
	return []string{flag, "https://" + f.t.endpoints[0], "--cacert", f.t.flag("--cert-file")}
}

// followUntil starts a follower, waits until a metric is positive, and returns what that has cost.
func (f *followRun) followUntil(ctx context.Context, metric string, args ...string) (string, error) {
	addrs, err := freeAddrs(1)
	if err != nil {
		return "", err
	}
	f.health = "http://" + addrs[0]
	args = slices.Concat(args, f.etcdFlags("--follow-etcd"), []string{"--bind-health", addrs[0]})
	if f.b.profiled {
		args = append(args, "--enable-pprof=true")
	}
	if f.follower, err = f.start(ctx, "netsy-compactor", args...); err != nil {
		return "", err
	}
	begun := time.Now()
	peak := watchMemory(ctx, 50*time.Millisecond, f.follower)
	err = f.follower.until(ctx, 250*time.Millisecond, func() bool {
		m, _ := scrape(ctx, f.health) // it may not listen yet
		hasCaughtUp := m[lagMetric] < levelLag.Seconds() && f.follower.hasLogged("etcd_follow_synced")
		return hasCaughtUp && m[metric] > 0
	})
	return fmt.Sprintf("%s, with %s", seconds(time.Since(begun)), peakText(peak())), err
}

// levelLag is the lag right after the upload of a follower that has caught up, on a busy machine.
const levelLag = 3 * time.Second

const lagMetric, writerMetric = "netsy_follower_lag_seconds", "netsy_follower_writer"

func peakText(r residence) string {
	return fmt.Sprintf("at most **%s** resident, %s of it anonymous", mib(r.RSS), mib(r.Anon))
}

func (f *followRun) fillEtcd(ctx context.Context) (string, error) {
	size, err := f.create(ctx)
	if err != nil {
		return "", err
	}
	return gb(size) + " of objects", f.renewLeases(ctx, min(snapshotAfter, f.o.pods))
}

func (f *followRun) copyAll(ctx context.Context) (string, error) {
	return f.followUntil(ctx, writerMetric)
}

// upkeep makes the follower do now what it does daily, and when its log has grown.
func (f *followRun) upkeep(ctx context.Context) (string, error) {
	const setting = "snapshot.threshold_age_minutes"
	if err := errors.Join(f.follower.stop(), f.renewLeases(ctx, 1), f.configure(ctx, setting+"=1")); err != nil {
		return "", err
	}
	figures, err := f.followUntil(ctx, snapshotsMetric, "--interval", "5s")
	return figures, errors.Join(err, f.configure(ctx, setting+"=0"))
}

func (f *followRun) configure(ctx context.Context, setting string) error {
	p, err := f.start(ctx, "netsyctl", "config", "set", "--yes", setting)
	if err != nil {
		return err
	}
	return p.wait(ctx)
}

// followCost is what the follower has used in the periods with traffic.
type followCost struct {
	took    time.Duration
	usd     float64
	lag     float64   // the largest, in seconds
	memory  residence // the most, which may be left over from loading and catching up
	settled residence // at the end of the last period
}

// alternate sends the traffic without and with a follower, which catches up between the two.
func (f *followRun) alternate(ctx context.Context) (string, error) {
	var without, with []time.Duration
	var c followCost
	for range f.o.rounds {
		if err := f.follower.stop(); err != nil {
			return "", err
		}
		alone, err := f.etcdCPU(ctx, func(ctx context.Context) error { return pause(ctx, f.o.period) })
		if err != nil {
			return "", err
		}
		if _, err := f.followUntil(ctx, writerMetric); err != nil {
			return "", err
		}
		followed, err := f.etcdCPU(ctx, func(ctx context.Context) error { return f.observe(ctx, &c) })
		if err != nil {
			return "", err
		}
		without = append(without, alone)
		with = append(with, followed)
	}
	const month = 730 * time.Hour
	return fmt.Sprintf("etcd's CPU in %v: %s alone, %s followed, **× %s**; the follower has %s, and %s at the end; **%.2f USD** a month; largest lag **%.1f s**",
		f.o.period, spreadOf(without, seconds), spreadOf(with, seconds), ratios(with, without),
		peakText(c.memory), mib(c.settled.RSS), c.usd*month.Seconds()/c.took.Seconds(), c.lag), nil
}

// etcdCPU sends the traffic during do, and returns the members' processor time for a period's writes.
func (f *followRun) etcdCPU(ctx context.Context, do func(context.Context) error) (time.Duration, error) {
	before, err := f.t.used()
	if err != nil {
		return 0, err
	}
	s, err := f.during(ctx, busyTraffic(f.o.rate), do)
	if err != nil {
		return 0, err
	}
	if s.Failed > 0 {
		return 0, fmt.Errorf("%d writes have failed: lower -rate", s.Failed)
	}
	after, err := f.t.used()
	periods := float64(s.Writes) / (float64(f.o.rate) * f.o.period.Seconds())
	return time.Duration(float64(after.servers()-before.servers()) / periods), err
}

// observe samples the follower for a period.
func (f *followRun) observe(ctx context.Context, c *followCost) error {
	first, err := scrape(ctx, f.health)
	last := first
	begun := time.Now()
	for err == nil && time.Since(begun) < f.o.period {
		_ = pause(ctx, 200*time.Millisecond) // the scrape fails too
		last, err = scrape(ctx, f.health)
		now := residenceOf(f.follower.cmd.Process.Pid)
		c.memory = residence{max(c.memory.RSS, now.RSS), max(c.memory.Anon, now.Anon)}
		c.lag = max(c.lag, last[lagMetric])
	}
	c.took += time.Since(begun)
	c.usd += priceOf(last) - priceOf(first)
	c.settled = residenceOf(f.follower.cmd.Process.Pid)
	return errors.Join(err, f.profileHeap(ctx))
}

// profileHeap keeps a profile of the follower's heap, which also has all allocations since its start.
func (f *followRun) profileHeap(ctx context.Context) error {
	if !f.b.profiled {
		return nil
	}
	name := fmt.Sprintf("%s.follower-%d.heap.pprof", filepath.Base(f.t.dir), len(f.started))
	return fetch(ctx, f.health+"/debug/pprof/heap?gc=1", filepath.Join(f.o.profiles, name))
}

// priceOf returns S3's price in USD for the requests in a process's metrics.
func priceOf(metrics map[string]float64) (usd float64) {
	p := prices.Examples
	per1000 := map[string]float64{"put": p.PutPer1000, "list": p.ListPer1000, "get": p.GetPer1000, "stat": p.GetPer1000}
	for series, n := range metrics {
		if labels, ok := strings.CutPrefix(series, `netsy_objectstore_operations_total{op="`); ok {
			op, _, _ := strings.Cut(labels, `"`)
			usd += n / 1000 * per1000[op]
		}
	}
	return usd
}
