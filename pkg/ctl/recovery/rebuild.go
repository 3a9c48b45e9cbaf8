package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// epochGap is the number of epochs that a rebuild skips. Unreachable nodes may have seen later epochs than the others,
// and no epoch may have two Primaries.
const epochGap = 1000

// Rebuilder carries out a RebuildPlan.
type Rebuilder struct {
	Store    objectstore.Store
	Registry *registry.Registry
	Dialer   clusterview.Dialer
	TempDir  string // needs room for a copy of the data; empty means the system default
}

// Rebuild restores the bucket from the nodes. If the object log lacks records that the nodes have, it writes a snapshot
// of the source's disk as the new start of the history. It then writes a cluster.json with a later epoch, whose
// election requires all nodes that hold the data. If writes may be lost, revisions jump. Rebuild deletes nothing, and
// can be retried after any error.
func (r *Rebuilder) Rebuild(ctx context.Context, p *findings.RebuildPlan) (registry.Cluster, error) {
	c, tail := p.Cluster, peer.TailOf(p.Source.Answer)
	log, err := r.readLog(ctx)
	if err != nil {
		return registry.Cluster{}, err
	}
	if c.Seq == 0 && log.firstSlot == 0 && log.end.Revision > 0 && log.end != tail {
		return registry.Cluster{}, fmt.Errorf("recovery: %s holds only a snapshot, as after a restore or an import: to begin with it, "+
			"move the nodes' data directories aside; to keep the nodes' data, start them on an empty prefix and run this there", r.Store)
	}
	if !log.whole || log.end.Less(tail) {
		trusted := trustedAt(ctx, r.Dialer, p.Candidates, tail)
		if len(trusted) == 0 {
			return registry.Cluster{}, fmt.Errorf("recovery: the disk of %s: %w", p.Source.Registered.NodeID, resync.ErrDisputed)
		}
		p.Source = trusted[0]
		if err := r.copySnapshot(ctx, p.Source); err != nil {
			return registry.Cluster{}, fmt.Errorf("recovery: copying the disk of %s: %w", p.Source.Registered.NodeID, err)
		}
		if log, err = r.readLog(ctx); err != nil {
			return registry.Cluster{}, err
		}
		if !log.whole || log.end.Less(tail) {
			return registry.Cluster{}, fmt.Errorf("recovery: the object log has chunks that don't continue the history of %s, which ends at %v: "+
				"bring back the node that wrote them; or start the nodes on an empty prefix and run this there", p.Source.Registered.NodeID, tail)
		}
	}
	switch {
	case log.snapshot == tail.Revision: // an earlier attempt may have written this snapshot
		c.Origin = log.snapshot
	case c.Seq == 0:
		c.Origin = max(log.firstSlot-1, 0) // the slot of the first term is never freed
	}
	if log.purged > 0 {
		c.CompactionRevision = max(c.CompactionRevision, log.purged+1)
	}
	c.Trust = registry.TrustOf(r.Dialer) // the nodes accepted this dialer, so they use the same kind of trust
	c.HistoryID = cmp.Or(p.Seen.ID, c.HistoryID, registry.LateHistoryID())
	c.Epoch, c.ElectorTerm, c.Seq = max(p.Seen.Epoch, log.end.Epoch)+epochGap, p.Seen.ElectorTerm+1, p.Seen.Seq
	c.Primary, c.Durability = registry.NodeRef{}, registry.Durability{}.WithoutDisk(p.Holders)
	if len(p.Missing) > 0 {
		c.Reserved = max(c.Reserved, log.end.Revision+registry.MostReserved) // the last reservation may be lost with cluster.json
		c.RequireJump(registry.NodeRef{NodeID: p.Missing[0]}, log.end.Revision, time.Now())
		c.Loss.Others = strings.Join(p.Missing[1:], " ")
	}
	if c.Floor().Compare(log.end) != nil && !p.Lossless() {
		c.AcceptShortLog(log.end.Revision, time.Now())
	}
	c.Encrypted = c.Encrypted || encryption.Begun(r.Store)
	if c, err = r.Registry.ReplaceCluster(ctx, c); err != nil {
		return registry.Cluster{}, fmt.Errorf("recovery: %w", err)
	}
	return c, nil
}

// logState describes the log as a node with an empty disk would see it.
type logState struct {
	whole            bool       // the chain can be followed from the newest snapshot to its end
	end              record.Pos // the end of the log; valid only if the chain can be followed
	firstSlot        record.Revision
	snapshot, purged record.Revision // the newest snapshot's revision and purged revision
}

func (r *Rebuilder) readLog(ctx context.Context) (s logState, err error) {
	state := bucket.Inspect(ctx, r.Store)
	first := state.FirstChunk()
	if err = state.Err(); err == nil && first != "" {
		s.firstSlot, err = objectlog.ParseChunkKey(first)
	}
	if err != nil {
		return s, fmt.Errorf("recovery: listing chunks: %w", err)
	}
	newest, header, _, err := snapshot.New(r.Store, snapshot.Options{}).NewestIntact(ctx)
	if err != nil {
		return s, fmt.Errorf("recovery: %w", err)
	}
	s.snapshot, s.purged = newest.Revision, header.Purged
	end, err := objectlog.New(r.Store, objectlog.Options{}).Read(ctx, s.snapshot, func(objectlog.Chunk) error { return nil })
	switch {
	case err == nil:
		s.whole, s.end = true, end.Last
	case !errors.As(err, new(*objectlog.ChainError)) && !objectlog.Damaged(err):
		return s, fmt.Errorf("recovery: reading the object log: %w", err)
	}
	return s, nil
}

// copySnapshot publishes a snapshot of everything on a node's disk.
func (r *Rebuilder) copySnapshot(ctx context.Context, from clusterview.Asked) error {
	client, conn, err := clusterview.Dial(ctx, r.Dialer, from.Registered)
	if err != nil {
		return err
	}
	defer conn.Close()
	b := snapshot.NewBuilder(snapshot.BuildOptions{Dir: r.TempDir})
	defer b.Close()
	keys, err := receive(ctx, client, b)
	if err != nil {
		return err
	}
	if err := r.putKeyringBack(ctx, keys); err != nil {
		return err
	}
	if b.Last() != peer.TailOf(from.Answer) {
		return fmt.Errorf("it ended at %v, and now ends at %v: run the command again", peer.TailOf(from.Answer), b.Last())
	}
	draft, err := b.Finish(from.Registered.NodeID)
	if err != nil {
		return err
	}
	defer draft.Close()
	_, err = snapshot.New(r.Store, snapshot.Options{}).Publish(ctx, draft, nil)
	return err
}

// putKeyringBack restores a lost keyring from the node's copy, if it has one. Otherwise the snapshot would be written
// unencrypted, unless a node happened to restore the keyring first.
func (r *Rebuilder) putKeyringBack(ctx context.Context, document []byte) error {
	if len(document) == 0 {
		return nil
	}
	ring, err := keyring.OpenBytes(ctx, document, nil)
	if err != nil {
		return err
	}
	return ring.CopyTo(ctx, r.Store)
}
