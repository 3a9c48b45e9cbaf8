package node

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/internal/witness"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/record"
)

// repairer checks the bucket's objects, and rewrites damaged ones from the node's database. The node's shutdown and its
// health ask it whether a successor could start from the bucket alone.
type repairer struct {
	nodeID    string
	options   scrub.Options
	witnessed *registry.Registry
	keyring   Keyring // may be nil
	mvcc      *mvcc.Store
	state     *state
	witness   *witness.Witness
	healer    *resync.Healer

	suspected chan struct{} // signals that a node has failed to read the bucket's objects; capacity 1
}

func newRepairer(n *Node) *repairer {
	return &repairer{
		nodeID: n.o.NodeID,
		options: scrub.Options{
			Store: n.o.Store, ClusterID: n.o.ClusterID, Dir: n.mvcc.Dir(), Logger: n.log.Named("scrub"), Metrics: n.meters.scrub,
		},
		witnessed: n.witnessed, keyring: n.o.Keyring, mvcc: n.mvcc, state: n.state, witness: n.witness, healer: n.healer,
		suspected: make(chan struct{}, 1),
	}
}

// run checks the bucket's objects until ctx ends, and repairs the bucket from the node's copy. Normally only
// the Primary does this. Nodes without a Primary also do it, because the damage may be the reason why no term can
// begin. Nodes whose copy is disputed do it too, because the Primary's copy may be wrong.
func (r *repairer) run(ctx context.Context, compacted *snapshot.Handoff) {
	o := r.options
	o.Handoff = compacted
	c := scrub.New(o)
	tick := time.NewTicker(scrub.TickEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.suspected:
			c.Suspect()
		case <-tick.C:
		}
		term, _ := r.state.current()
		responsible := term != nil || !r.state.HasLeader() || r.healer.Doubted()
		c.Tick(ctx, responsible && r.repairable() && logEnd(r.mvcc).Revision > 0, func(ctx context.Context) error { return r.repair(ctx, c) })
	}
}

// repairable reports whether the bucket holds this node's history, apart from a hole that a snapshot may bridge.
func (r *repairer) repairable() bool {
	kind := r.witness.Kind()
	return kind == "" || kind == registry.MismatchHole
}

// newChecker returns a Checker that reads everything itself, because a disk may be deleted on its word.
func (r *repairer) newChecker() *scrub.Checker { return scrub.New(r.options) }

func (r *repairer) repair(ctx context.Context, c *scrub.Checker) error {
	_, err := c.Repair(ctx, scrub.Disk{
		NodeID: r.nodeID, Local: true, Logged: logEnd(r.mvcc), Records: r.mvcc.EachStored, Compare: r.healer.Vouch, Vouch: r.vouch,
	})
	return err
}

// loadable returns nil if a successor could start from the bucket, and load every revision that this node knows to be
// uploaded.
func (r *repairer) loadable(ctx context.Context, c *scrub.Checker) error {
	if err := r.checkDocuments(ctx); err != nil {
		return err
	}
	return c.Loadable(ctx, logEnd(r.mvcc).Revision)
}

// checkDocuments returns nil if a successor could read cluster.json and the keyring.
func (r *repairer) checkDocuments(ctx context.Context) error {
	read, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	if _, err := r.witnessed.Cluster(read); err != nil {
		return err
	}
	if r.keyring == nil {
		return nil
	}
	return r.keyring.CheckStored(read)
}

// vouch returns why the node's copy must not be written into a bucket with this cluster.json, or nil.
func (r *repairer) vouch(c *registry.Cluster) error {
	if seen, known := r.witness.Seen(); !known || !r.repairable() || registry.CompareVersions(seen, c.ClusterVersion()) != nil {
		return errors.New("the bucket doesn't hold the history that the node remembers: see netsyctl status")
	}
	return nil
}

// logEnd returns where the object log ends, as far as the store knows.
func logEnd(st *mvcc.Store) record.Pos {
	_, pos, _ := st.Logged()
	return pos
}
