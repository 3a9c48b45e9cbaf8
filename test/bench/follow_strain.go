package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/snapshot"
	"go.uber.org/zap"
)

// strainRun measures what a follower's worst moments cost a busy etcd, beside etcdctl snapshot save.
type strainRun struct {
	followRun
	proxy    *delayingProxy
	perWrite time.Duration // etcd's CPU without a follower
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
			{"no follower", s.underLoad(func(ctx context.Context) error { return pause(ctx, o.outage) })},
			{"etcdctl snapshot save", s.underLoad(s.save)},
			{"the first copy", s.underLoad(s.catchUp)},
			{fmt.Sprint("no bucket for ", o.outage), s.underLoad(s.cutBucket)},
			{fmt.Sprint("the follower is away for ", o.outage), s.underLoad(s.stopFollower)},
		}
		title := fmt.Sprintf("%s of etcd at %d writes a second, and a follower's faults", nodesText(members), o.rate)
		r.attempt(ctx, o, "strain", func() error { return s.measure(ctx, title, members, proxy.storage, steps) })
	}
	return nil
}

// underLoad returns a step that reports etcd's figures during do. The first such step is the baseline.
func (s *strainRun) underLoad(do func(context.Context) error) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		if err := s.dropHistory(ctx); err != nil {
			return "", err
		}
		before, err := s.t.used()
		if err != nil {
			return "", err
		}
		begun, peak := time.Now(), watchMemory(ctx, 50*time.Millisecond, s.t.procs...)
		served, err := s.during(ctx, busyTraffic(s.o.rate), do)
		memory := peak()
		after, usedErr := s.t.used()
		if err := errors.Join(err, usedErr); err != nil {
			return "", err
		}
		cpu, writes := after.servers()-before.servers(), time.Duration(max(served.Writes, 1))
		if s.perWrite == 0 {
			s.perWrite = cpu / writes
		}
		gap := "no gap"
		if s.follower != nil && s.follower.hasLogged("etcd_follow_gap") {
			gap = "**a gap**"
		}
		return fmt.Sprintf("in %s, etcd takes %s of CPU, **%+.1f s** beyond its writes; it has %s; p99 **%s ms**; %d writes fail; %s",
			seconds(time.Since(begun)), seconds(cpu), (cpu - writes*s.perWrite).Seconds(),
			peakText(memory), millis(served.P99), served.Failed, gap), nil
	}
}

// dropHistory lets each step begin with the same data.
func (s *strainRun) dropHistory(ctx context.Context) error {
	kv := s.pods().kv(0)
	resp, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("/registry/step")})
	if err != nil {
		return err
	}
	_, err = kv.Compact(ctx, &pb.CompactionRequest{Revision: resp.Header.Revision - 1, Physical: true})
	return err
}

func (s *strainRun) save(ctx context.Context) error {
	file := filepath.Join(s.t.dir, "snapshot.db")
	_, err := snapshot.SaveWithVersion(ctx, zap.NewNop(), clientv3.Config{Endpoints: s.t.endpoints[:1], TLS: s.t.tls}, file)
	return errors.Join(err, os.Remove(file))
}

// catchUp starts a follower whose first comparison, which takes a snapshot too, falls into no step.
func (s *strainRun) catchUp(ctx context.Context) error {
	_, err := s.followUntil(ctx, writerMetric, "--interval", "24h")
	return err
}

func (s *strainRun) cutBucket(ctx context.Context) error {
	s.proxy.cut.Store(true)
	_ = pause(ctx, s.o.outage) // the wait below fails too
	s.proxy.cut.Store(false)
	mended := time.Now()
	return s.follower.until(ctx, 250*time.Millisecond, func() bool {
		m, err := scrape(ctx, s.health)
		return err == nil && m[lagMetric] < min(time.Since(mended), levelLag).Seconds()
	})
}

func (s *strainRun) stopFollower(ctx context.Context) error {
	if err := errors.Join(s.follower.stop(), pause(ctx, s.o.outage)); err != nil {
		return err
	}
	return s.catchUp(ctx)
}
