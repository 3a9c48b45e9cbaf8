package main

import (
	"context"
	"fmt"
	"time"
)

// join is the run in which new machines join a lone node.
func (o options) join() *largeRun {
	return &largeRun{nodes: 1, keys: max(1, o.largeKeys/10), size: o.largeSize, distinct: true}
}

// measureJoin times how long a node with a new name and an empty disk takes to load a snapshot and become a voter.
func measureJoin(ctx context.Context, b *builds, o options, r *results) error {
	l := o.join()
	return l.run(ctx, b, o, r, []step{
		l.fillTo(l.keys),
		{"a snapshot is made", func(ctx context.Context) (string, error) { return l.snapshot(ctx, b) }},
		{"a new machine starts", l.addVoter},
	})
}

func (l *largeRun) snapshot(ctx context.Context, b *builds) (string, error) {
	before, begun := sizeOf(l.t.bucket), time.Now()
	err := l.t.netsyctl(ctx, b, "bucket", "snapshot", "create", "--config", "cluster.json", "--temp-dir", ".")
	return fmt.Sprintf("%s, %s in the bucket", seconds(time.Since(begun)), gb(sizeOf(l.t.bucket)-before)), err
}

func (l *largeRun) addVoter(ctx context.Context) (string, error) {
	node := len(l.t.procs)
	if err := l.t.grow(ctx); err != nil {
		return "", err
	}
	begun := time.Now()
	// Readiness first: asking all nodes for their metrics meanwhile would take processor time from the load.
	if err := l.t.awaitReady(ctx, node); err != nil {
		return "", err
	}
	ready := time.Since(begun)
	if err := l.t.await(ctx, startTimeout, l.t.votersReady); err != nil {
		return "", err
	}
	votes := time.Since(begun)
	u, err := l.t.used()
	if err != nil {
		return "", err
	}
	metrics, err := scrape(ctx, l.t.health[node])
	if err != nil {
		return "", err
	}
	if loaded := metrics["netsy_mvcc_load_records_total"]; loaded < float64(l.keys) {
		return "", fmt.Errorf("only %s of %s keys came from a snapshot", grouped(loaded), grouped(l.keys))
	}
	return fmt.Sprintf("ready after %s, **votes after %s**; it takes %s of processor time",
		seconds(ready), seconds(votes), seconds(u.members[node])), l.count(ctx, node)
}
