package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/snapshot"
	"go.uber.org/zap"
)

// strainRun measures what a follower's worst moments cost a busy etcd, beside etcdctl snapshot save.
type strainRun struct {
	followRun
	proxy *delayingProxy

	alone, saving strain // the first two measurements, with which the others are compared
}

// strain is what a span of traffic has cost etcd.
type strain struct {
	took   time.Duration
	cpu    time.Duration
	growth int64 // of the first member's database file
	memory residence
	served service
	gaps   int // that followers have logged
}

// beyond returns the processor time and the growth that s has beyond those of its writes in a baseline.
func (s strain) beyond(baseline strain) (cpu time.Duration, growth int64) {
	scale := float64(s.served.Writes) / float64(max(baseline.served.Writes, 1))
	return s.cpu - time.Duration(scale*float64(baseline.cpu)), s.growth - int64(scale*float64(baseline.growth))
}

func measureStrain(ctx context.Context, b *builds, o options, r *results) error {
	if _, err := b.netsy(ctx, "netsy-compactor"); err != nil { // so that no step builds it
		return err
	}
	gw, err := b.s3(ctx)
	if err != nil {
		return err
	}
	proxy, err := newDelayingProxy(gw)
	if err != nil {
		return err
	}
	defer proxy.Close()
	proxy.near.Store(true)
	for _, members := range o.nodes {
		s := &strainRun{followRun: followRun{b: b, o: o}, proxy: proxy}
		steps := []step{
			{"fill", s.fillEtcd},
			{"no follower", s.underLoad(&s.alone, func(ctx context.Context) error { return pause(ctx, o.outage) })},
			{"etcdctl snapshot save", s.underLoad(&s.saving, s.save)},
			{"the first copy", s.underLoad(nil, s.catchUp)},
			{"a restart of the follower", s.underLoad(nil, s.stopFollowerFor(0))},
			{"a spare follower takes over from a dead one", s.underLoad(nil, s.killFollower)},
			{fmt.Sprint("no bucket for ", o.outage), s.underLoad(nil, s.cutBucket)},
			{fmt.Sprint("the follower is frozen for ", o.outage), s.underLoad(nil, s.freezeFollower)},
			{fmt.Sprint("the follower is away for ", o.outage), s.underLoad(nil, s.stopFollowerFor(o.outage))},
			{"the daily comparison", s.underLoad(nil, s.compare)},
		}
		title := fmt.Sprintf("%s of etcd at %d writes a second, and a follower's faults", nodesText(members), o.rate)
		r.attempt(ctx, o, "strain", func() error { return s.measure(ctx, title, members, proxy.storage, steps) })
	}
	return nil
}

// underLoad returns a step that reports etcd's figures during do. It also stores them in keep, unless that is nil.
func (s *strainRun) underLoad(keep *strain, do func(context.Context) error) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		if err := s.dropHistory(ctx); err != nil {
			return "", err
		}
		measured, err := s.strainDuring(ctx, do)
		if err != nil {
			return "", err
		}
		if keep != nil {
			*keep = measured
		}
		return s.describe(measured), nil
	}
}

func (s *strainRun) strainDuring(ctx context.Context, do func(context.Context) error) (strain, error) {
	before, err := s.totals(ctx)
	if err != nil {
		return strain{}, err
	}
	begun, peak := time.Now(), watchMemory(ctx, 50*time.Millisecond, s.t.procs...)
	served, err := s.during(ctx, busyTraffic(s.o.rate), do)
	took, memory := time.Since(begun), peak()
	after, totalsErr := s.totals(ctx)
	return strain{
		took: took, memory: memory, served: served,
		cpu: after.cpu - before.cpu, growth: after.growth - before.growth, gaps: after.gaps - before.gaps,
	}, errors.Join(err, totalsErr)
}

// totals returns the processor time, the size of the database and the number of gaps so far.
func (s *strainRun) totals(ctx context.Context) (total strain, _ error) {
	used, err := s.t.used()
	if err != nil {
		return total, err
	}
	status, err := s.t.status(ctx, 0)
	if err != nil {
		return total, err
	}
	total.cpu, total.growth = used.servers(), status.DbSize
	for _, p := range s.started {
		total.gaps += p.timesLogged("etcd_follow_gap")
	}
	return total, nil
}

func (s *strainRun) describe(m strain) string {
	cpu, growth := m.beyond(s.alone)
	compared := ""
	if savingCPU, _ := s.saving.beyond(s.alone); s.saving.took > 0 && savingCPU > 0 {
		compared = fmt.Sprintf(" (**× %.2f** a snapshot's)", cpu.Seconds()/savingCPU.Seconds())
	}
	gap := "no gap"
	if m.gaps > 0 {
		gap = "**a gap**"
	}
	return fmt.Sprintf("in %s, etcd takes %s of CPU, **%+.1f s** beyond its writes%s; its file grows by %s, **%+d MiB** beyond them; "+
		"it has %s; p99 **%s ms**; the longest write takes **%s ms**; %d writes fail; %s",
		seconds(m.took), seconds(m.cpu), cpu.Seconds(), compared, mib(m.growth), growth>>20,
		peakText(m.memory), millis(m.served.P99), millis(m.served.Slowest), m.served.Failed, gap)
}

// dropHistory lets each step begin with the same data, and without free pages, which would hide the file's growth.
func (s *strainRun) dropHistory(ctx context.Context) error {
	kv := s.pods().kv(0)
	resp, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("/registry/step")})
	if err != nil {
		return err
	}
	_, err = kv.Compact(ctx, &pb.CompactionRequest{Revision: resp.Header.Revision - 1, Physical: true})
	if err != nil {
		return err
	}
	member, err := s.t.connect(0)
	if err != nil {
		return err
	}
	defer member.Close()
	if _, err = pb.NewMaintenanceClient(member).Defragment(ctx, &pb.DefragmentRequest{}); err != nil || s.follower == nil {
		return err
	}
	return s.awaitLevel(ctx) // the defragmentation has paused the follower's member
}

func (s *strainRun) save(ctx context.Context) error {
	file := filepath.Join(s.t.dir, "snapshot.db")
	_, err := snapshot.SaveWithVersion(ctx, zap.NewNop(), clientv3.Config{Endpoints: s.t.endpoints[:1], TLS: s.t.tls}, file)
	return errors.Join(err, os.Remove(file))
}

// followerFlags are those of a follower that makes no pass, and so no comparison. With a short outage, it
// uploads more often, which also makes a spare take over sooner.
func (s *strainRun) followerFlags() []string {
	const defaultInterval = 5 * time.Second
	interval := min(max(s.o.outage/60, 500*time.Millisecond), defaultInterval)
	return []string{"--interval", "24h", "--follow-interval", interval.String()}
}

func (s *strainRun) catchUp(ctx context.Context) error {
	_, err := s.followUntil(ctx, writerMetric, s.followerFlags()...)
	return err
}

// awaitLevel waits until the bucket has every write from before the call.
func (s *strainRun) awaitLevel(ctx context.Context) error {
	called := time.Now()
	return s.follower.until(ctx, 250*time.Millisecond, func() bool {
		elapsed := time.Since(called)
		m, err := scrape(ctx, s.health)
		return err == nil && m[lagMetric] < min(elapsed, levelLag).Seconds()
	})
}

func (s *strainRun) cutBucket(ctx context.Context) error {
	s.proxy.cut.Store(true)
	_ = pause(ctx, s.o.outage) // the wait below fails too
	s.proxy.cut.Store(false)
	return s.awaitLevel(ctx)
}

func (s *strainRun) freezeFollower(ctx context.Context) error {
	signal := s.follower.cmd.Process.Signal
	if err := errors.Join(signal(syscall.SIGSTOP), pause(ctx, s.o.outage), signal(syscall.SIGCONT)); err != nil {
		return err
	}
	return s.awaitLevel(ctx)
}

func (s *strainRun) stopFollowerFor(absence time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := errors.Join(s.follower.stop(), pause(ctx, absence)); err != nil {
			return err
		}
		return s.catchUp(ctx)
	}
}

// killFollower starts a follower of another name, which waits until the dead one has missed its reports.
func (s *strainRun) killFollower(ctx context.Context) error {
	s.follower.kill()
	_, err := s.followUntil(ctx, writerMetric, append(s.followerFlags(), "--node-id", "spare")...)
	return err
}

// compare restarts the follower with frequent passes, of which the first compares.
func (s *strainRun) compare(ctx context.Context) error {
	if err := s.follower.stop(); err != nil {
		return err
	}
	if _, err := s.followUntil(ctx, writerMetric, append(s.followerFlags(), "--interval", "5s")...); err != nil {
		return err
	}
	return s.follower.until(ctx, 250*time.Millisecond, func() bool { return s.follower.hasLogged("etcd_follow_compared") })
}
