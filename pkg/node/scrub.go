package node

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/scrub"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// scrubBucket checks the bucket's objects until ctx ends, and repairs the bucket from the node's copy. That is the
// Primary's work. Nodes without a Primary do it too, because the damage may be why no term can begin. So do disputed
// nodes, because the Primary's copy may be the wrong one.
func (h *bucketMonitor) scrubBucket(ctx context.Context) error {
	n, c := h.n, h.newChecker()
	tick := time.NewTicker(scrub.TickEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-h.suspected:
			c.Suspect()
		case <-tick.C:
		}
		term, _ := n.state.current()
		responsible := term != nil || !n.state.HasLeader() || n.healer.Doubted()
		c.Tick(ctx, responsible && h.repairable() && h.logEnd().Pos.Revision > 0, func(ctx context.Context) error { return h.repair(ctx, c) })
	}
}

// repairable reports whether the bucket holds this node's history, apart from a hole that a snapshot may bridge.
func (h *bucketMonitor) repairable() bool {
	kind := h.kind()
	return kind == "" || kind == registry.MismatchHole
}

func (h *bucketMonitor) newChecker() *scrub.Checker {
	n := h.n
	return scrub.New(scrub.Options{
		Store: n.o.Store, ClusterID: n.o.ClusterID, Dir: n.mvcc.Dir(), Logger: n.log.Named("scrub"), Metrics: n.meters.scrub,
	})
}

func (h *bucketMonitor) repair(ctx context.Context, c *scrub.Checker) error {
	n := h.n
	_, err := c.Repair(ctx, scrub.Disk{NodeID: n.o.NodeID, Logged: h.logEnd().Pos, Records: recordsOf(n.mvcc), Compare: n.healer.Vouch, Vouch: h.vouch})
	return err
}

// loadable returns nil if a successor could start from the bucket, and load every revision that this node knows to be
// uploaded.
func (h *bucketMonitor) loadable(ctx context.Context, c *scrub.Checker) error {
	read, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	if _, err := h.n.witnessed.Cluster(read); err != nil {
		return err
	}
	if _, err := keyring.Of(read, h.n.o.Store); err == nil {
		if _, err := keyring.Read(read, h.n.o.Store); err != nil {
			return err
		}
	}
	return c.Loadable(ctx, h.logEnd().Pos.Revision)
}

// vouch returns why the node's copy must not be written into a bucket with this cluster.json, or nil.
func (h *bucketMonitor) vouch(c *registry.Cluster) error {
	if seen, known := h.Seen(); !known || !h.repairable() || registry.CompareVersions(seen, c.ClusterVersion()) != nil {
		return errors.New("the bucket doesn't hold the history that the node remembers: see netsyctl status")
	}
	return nil
}

func recordsOf(store *mvcc.Store) snapshot.DiskRecords {
	return func(ctx context.Context, fn func(*record.Record, record.Revision) error) error {
		c, err := store.CopyStored(ctx)
		if err != nil {
			return err
		}
		defer c.Close()
		for {
			r, err := c.Next(ctx)
			if err == io.EOF {
				return nil
			}
			if err == nil {
				err = fn(r, c.Base())
			}
			if err != nil {
				return err
			}
		}
	}
}
