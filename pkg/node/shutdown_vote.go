package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/record"
)

// A stopping node gives up its vote and its unlogged records through the Primary, and only as a last
// resort by itself. See "A node that stops" in DESIGN.md.

// stallTimeout is how long a stopping voter waits for other processes that show no progress. It is
// longer than a Primary normally takes to drop a silent voter, because leaving without the Primary
// ends its term. If the Primary is lost, this wait, an election and a change of the voters must fit
// into ten seconds.
const stallTimeout = 4 * time.Second

// longestChunkWait limits how long a stopping node waits for another writer's next chunk.
const longestChunkWait = 30 * time.Second

// othersProgress holds the signs that another process is at work.
type othersProgress struct {
	answered time.Time // when a Primary last answered, or the bucket was last unreachable

	slot, logged record.Revision // the first and last revision of the log's last chunk
	since        time.Time       // when that chunk was first seen
	nextChunk    time.Time       // until when the log counts as growing
}

// sawChunk records the log's last chunk. A link may need many seconds for one chunk, so the log
// counts as growing for twice the time that the last one took.
func (p *othersProgress) sawChunk(slot, logged record.Revision, now time.Time) {
	if !p.since.IsZero() {
		p.nextChunk = now.Add(min(max(stallTimeout, 2*now.Sub(p.since)), longestChunkWait))
	}
	p.slot, p.logged, p.since = slot, logged, now
}

// resignVote tries once to give up the node's vote.
func (d *shutdown) resignVote() error {
	n := d.n
	if d.askPrimary() == nil {
		return nil
	}
	c, err := n.healer.ReadCluster(d.ctx)
	if err != nil {
		d.others.answered = time.Now() // a Primary can do nothing without the bucket either
		return err
	}
	if !quorum.Needs(c.Durability, n.ref()) {
		return nil
	}
	patience := stallTimeout - releaseRetry
	if c.Primary.IsZero() || (c.Primary.NodeID == n.o.NodeID && n.alone()) {
		patience = 0
	}
	if err := d.awaitOthers(patience); err != nil {
		return err
	}
	if err := d.leave(); err != nil {
		return err
	}
	n.log.Info("this node has uploaded its records and left the voters without a Primary",
		"event", logevent.VoterLeft, "revision", n.mvcc.Tail().Revision)
	return nil
}

// askPrimary asks the Primary to drop this voter, and returns nil if it has done so. A Primary that
// answers and reaches the bucket will do so in the end, which counts as progress.
func (d *shutdown) askPrimary() error {
	n := d.n
	l, address, ok := n.primaryToFollow()
	if !ok {
		return primary.ErrNotPrimary
	}
	timeout := releaseTimeout
	if left := stallTimeout - time.Since(d.others.answered); left > 0 {
		timeout = min(timeout, left)
	}
	ctx, cancel := progress.WithTimeout(d.ctx, timeout, nil)
	defer cancel()
	client, conn, err := n.o.Network.Peers.Dial(ctx, l.primary, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	s, err := client.GetNodeState(ctx, &pb.GetNodeStateRequest{})
	if err != nil {
		return err
	}
	if peer.RoundTrip(conn) > 0 { // two calls to a distant Primary don't fit into one timeout
		progress.Report(ctx, math.MaxInt64)
	}
	if s.PrimaryState != pb.PrimaryState_PRIMARY_STATE_REPLICA && s.GetVitals().GetBucket().GetError() == "" {
		d.others.answered = time.Now()
	}
	self := &pb.NodeRef{NodeId: n.o.NodeID, Incarnation: n.mvcc.Incarnation()}
	_, err = client.RemoveVoter(ctx, &pb.RemoveVoterRequest{Node: self})
	return err
}

// awaitOthers returns nil if the node should act by itself: no Primary has answered for the given
// time, and the log has stopped growing. Competing for its slots would stop the other writer.
func (d *shutdown) awaitOthers(patience time.Duration) error {
	if err := d.checkLog(); err != nil {
		return err
	}
	switch p := &d.others; {
	case p.logged < d.n.mvcc.Tail().Revision && time.Now().Before(p.nextChunk):
		return fmt.Errorf("another node is uploading, and has reached revision %d", p.logged)
	case time.Since(p.answered) < patience:
		return errors.New("the Primary has not taken over from this node yet")
	}
	return nil
}

// checkLog looks for a chunk after the last one that the node knows.
func (d *shutdown) checkLog() error {
	ctx, cancel := context.WithTimeout(d.ctx, storageTimeout)
	defer cancel()
	p, bucket := &d.others, d.n.o.Store
	slot, logged, _ := d.n.mvcc.Logged()
	if p.since.IsZero() {
		p.slot, p.logged = slot, logged.Revision
	}
	slot = p.slot
	err := objectlog.EachPage(ctx, bucket, slot, func(chunks []objectlog.File) (more bool, _ error) {
		for _, c := range chunks {
			slot = c.Revision
		}
		return true, nil
	})
	switch {
	case err != nil:
		return err
	case slot > p.slot:
		// A damaged header leaves the chunk's end unknown. The upload then finds the damage.
		h, _ := objectlog.ReadHeader(ctx, bucket, objectlog.ChunkKey(slot))
		p.sawChunk(slot, max(slot, h.Last), time.Now())
	case p.since.IsZero():
		p.since = time.Now()
	}
	return nil
}

// leave uploads the node's records, and removes it from the voters. It reads cluster.json from the
// bucket and not through a peer, because the conditional write needs the bucket's object version.
func (d *shutdown) leave() error {
	d.endRoles()
	ctx, cancel := context.WithTimeout(d.ctx, storageTimeout)
	defer cancel()
	c, err := d.n.witnessed.Cluster(ctx)
	if err != nil {
		return err
	}
	return d.leaver.Leave(d.ctx, c)
}

// upload appends the records that the log lacks, in the epoch that c has just begun.
func (d *shutdown) upload(ctx context.Context, c *registry.Cluster) error {
	n := d.n
	cfg := primary.Config{
		Store:       n.mvcc,
		Log:         n.objectLog,
		Snapshots:   n.snapshots,
		Epoch:       c.Epoch,
		Self:        n.ref(),
		Logger:      n.log,
		LoadMetrics: n.meters.loading,
	}
	err := primary.Upload(ctx, cfg, primary.StartStateOf(c), func(ctx context.Context) error {
		now, err := n.witnessed.Cluster(ctx)
		if err == nil && now.Epoch != cfg.Epoch {
			err = &primary.HigherEpochError{Own: cfg.Epoch, Seen: now.Epoch, Where: registry.ClusterKey}
		}
		return err
	})
	if resync.MetDamage(err) { // the next attempt starts from the repaired bucket
		return errors.Join(err, d.makeLoadable(ctx))
	}
	return err
}

// leaver makes the cluster independent of a stopping node's disk without a Primary. DESIGN.md
// explains why that is safe. The node must have ended its roles.
type leaver struct {
	Self     registry.NodeRef
	Store    *mvcc.Store
	Registry *registry.Registry
	// Upload appends the local records that the object log lacks, in chunks of the given epoch.
	Upload func(context.Context, *registry.Cluster) error

	uploaded bool
}

// Leave makes one attempt to upload the node's records, and to leave the voters of c, which is
// cluster.json as the caller has just read it. After an error it may be called again.
func (v *leaver) Leave(ctx context.Context, c registry.Cluster) (err error) {
	if c.Durability.Mode != registry.ModeQuorum {
		return nil
	}
	if !v.uploaded {
		if _, known := quorum.DeferredSealOf(&c).Surviving(quorum.Backlog{Tail: v.Store.Tail()}); !known {
			// Don't use up an epoch for an upload that would be refused.
			return fmt.Errorf("only a Primary can take over from this node, because it has no record of epoch %d", c.DeferredSeal)
		}
		// Each epoch has only one writer of chunks, so the upload needs an epoch of its own.
		if c, err = v.swap(ctx, c, c.Epoch+1, c.Durability); err != nil {
			return err
		}
		if err := v.Upload(ctx, &c); err != nil {
			return fmt.Errorf("uploading the local records: %w", err)
		}
		v.uploaded = true
	}
	if !quorum.Needs(c.Durability, v.Self) {
		return nil
	}
	epoch := c.Epoch
	if !c.Primary.IsZero() {
		epoch++
	}
	_, err = v.swap(ctx, c, epoch, quorum.Without(c.Durability, v.Self))
	return err
}

// swap writes the given epoch, the rule d and the end of the object log to cluster.json, and names no Primary. The node
// promises that epoch first. Otherwise it could, after a restart, send acks to an earlier Primary
// that still counts it as a voter.
func (v *leaver) swap(ctx context.Context, from registry.Cluster, epoch record.Epoch, d registry.Durability) (registry.Cluster, error) {
	if _, err := v.Store.Promise(ctx, epoch); err != nil && !errors.As(err, new(*disklog.PromisedError)) {
		return registry.Cluster{}, fmt.Errorf("promising epoch %d: %w", epoch, err)
	}
	return v.Registry.SwapCluster(ctx, from, func(c *registry.Cluster) error {
		c.Epoch, c.Primary, c.Durability = epoch, registry.NodeRef{}, d
		_, logged, _ := v.Store.Logged()
		c.NoteLogged(logged)
		return nil
	})
}
