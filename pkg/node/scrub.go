package node

import (
	"context"
	"errors"
	"io"

	"github.com/netsy-io/netsy/internal/base/sleep"
	"github.com/netsy-io/netsy/internal/bucket/lineage"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/scrub"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// scrubBucket checks the bucket's objects until ctx ends, and mends the bucket from the node's copy. That is the
// Primary's work. Nodes without a Primary do it too, because the damage may be why no term can begin.
func (h *history) scrubBucket(ctx context.Context) error {
	n := h.n
	c := scrub.New(scrub.Options{
		Store: n.o.Store, ClusterID: n.o.ClusterID, Dir: n.mvcc.Dir(), Logger: n.log.Named("scrub"), Metrics: n.meters.scrub,
	})
	mend := func(ctx context.Context) error {
		_, err := c.Mend(ctx, scrub.Disk{NodeID: n.o.NodeID, Logged: h.logEnd().Pos, Records: recordsOf(n.mvcc), Vouch: h.vouch})
		return err
	}
	for sleep.For(ctx, scrub.TickEvery) == nil {
		term, _ := n.state.current()
		c.Tick(ctx, (term != nil || !n.state.HasLeader()) && h.kind() == "" && h.logEnd().Pos.Revision > 0, mend)
	}
	return nil
}

// vouch returns why the node's copy must not be written into a bucket with this cluster.json, or nil.
func (h *history) vouch(c *registry.Cluster) error {
	if seen, known := h.Seen(); !known || h.kind() != "" || lineage.Compare(seen, c.Mark()) != nil {
		return errors.New("the bucket doesn't hold the history that the node remembers: see netsyctl status")
	}
	if h.n.healer.Doubted() {
		return errors.New("the node's copy differs from another node's, and may be wrong")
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
