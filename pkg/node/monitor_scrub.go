package node

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
)

// scrubBucket checks the bucket's objects until ctx ends, and repairs the bucket from the node's copy. Normally only
// the Primary does this. Nodes without a Primary also do it, because the damage may be the reason why no term can
// begin. Nodes whose copy is disputed do it too, because the Primary's copy may be wrong.
func (b *bucketMonitor) scrubBucket(ctx context.Context, compacted *snapshot.Handoff) {
	o := b.checkOptions()
	o.Handoff = compacted
	c := scrub.New(o)
	tick := time.NewTicker(scrub.TickEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.suspected:
			c.Suspect()
		case <-tick.C:
		}
		term, _ := b.state.current()
		responsible := term != nil || !b.state.HasLeader() || b.healer.Doubted()
		c.Tick(ctx, responsible && b.repairable() && b.logEnd().Pos.Revision > 0, func(ctx context.Context) error { return b.repair(ctx, c) })
	}
}

// repairable reports whether the bucket holds this node's history, apart from a hole that a snapshot may bridge.
func (b *bucketMonitor) repairable() bool {
	kind := b.kind()
	return kind == "" || kind == registry.MismatchHole
}

// newChecker returns a Checker that reads everything itself, because a disk may be deleted on its word.
func (b *bucketMonitor) newChecker() *scrub.Checker { return scrub.New(b.checkOptions()) }

func (b *bucketMonitor) checkOptions() scrub.Options {
	return scrub.Options{
		Store: b.bucket, ClusterID: b.clusterID, Dir: b.mvcc.Dir(), Logger: b.log.Named("scrub"), Metrics: b.scrubMetrics,
	}
}

func (b *bucketMonitor) repair(ctx context.Context, c *scrub.Checker) error {
	_, err := c.Repair(ctx, scrub.Disk{
		NodeID: b.nodeID, Local: true, Logged: b.logEnd().Pos, Records: b.mvcc.EachStored, Compare: b.healer.Vouch, Vouch: b.vouch,
	})
	return err
}

// loadable returns nil if a successor could start from the bucket, and load every revision that this node knows to be
// uploaded.
func (b *bucketMonitor) loadable(ctx context.Context, c *scrub.Checker) error {
	if err := b.checkDocuments(ctx); err != nil {
		return err
	}
	return c.Loadable(ctx, b.logEnd().Pos.Revision)
}

// checkDocuments returns nil if a successor could read cluster.json and the keyring.
func (b *bucketMonitor) checkDocuments(ctx context.Context) error {
	read, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	if _, err := b.registry.WithWitness(b).Cluster(read); err != nil {
		return err
	}
	if b.keyring == nil {
		return nil
	}
	return b.keyring.CheckStored(read)
}

// vouch returns why the node's copy must not be written into a bucket with this cluster.json, or nil.
func (b *bucketMonitor) vouch(c *registry.Cluster) error {
	if seen, known := b.Seen(); !known || !b.repairable() || registry.CompareVersions(seen, c.ClusterVersion()) != nil {
		return errors.New("the bucket doesn't hold the history that the node remembers: see netsyctl status")
	}
	return nil
}
