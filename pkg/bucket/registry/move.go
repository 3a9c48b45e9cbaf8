package registry

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// ModeRetired is the mode of a cluster that has moved to another bucket. Earlier versions don't know it, so they
// refuse the whole document: none of them elects, compacts or recovers in such a bucket.
const ModeRetired Mode = "retired"

// ErrNotUploaded means that acknowledged writes may exist only on the nodes' disks.
var ErrNotUploaded = errors.New("acknowledged writes may not be in the object log yet")

// Move is the destination of a cluster that is moving or has moved. While it is set, Primaries commit every write
// through the object log.
type Move struct {
	To     string `json:"to"`      // the new bucket, for display
	CopyID string `json:"copy_id"` // the only copy that may continue the history

	Restore Restore `json:"restore,omitzero"` // set instead of CopyID if a restore replaces the cluster
}

// Restore describes the snapshot with which a restore replaces a cluster, so that a second attempt
// builds the same one.
type Restore struct {
	Kept      record.Revision `json:"kept"`                 // the last revision from the old history
	Origin    record.Revision `json:"origin"`               // the snapshot's last revision
	JumpEpoch record.Epoch    `json:"jump_epoch,omitempty"` // zero if revisions don't jump

	// Published is set once the destination has the snapshot. Its cluster may have served since, so an
	// empty destination must not get that snapshot again: its revisions would get a second meaning.
	Published bool `json:"published,omitempty"`
}

// IsRestore reports whether the destination gets an earlier state, instead of the whole history.
func (m Move) IsRestore() bool { return m.Restore != Restore{} }

// IsUnfinishedRestore reports whether a restore may not have given the destination its snapshot yet.
func (m Move) IsUnfinishedRestore() bool { return m.IsRestore() && !m.Restore.Published }

// IsZero reports whether there is no move.
func (m Move) IsZero() bool { return m == Move{} }

// ReplacedBy returns the restore that has retired c, or zero.
func (c Cluster) ReplacedBy() Move {
	if c.Durability.Mode == ModeRetired && c.Move.IsRestore() {
		return c.Move
	}
	return Move{}
}

// RetiredError is the result of reading the cluster.json of a cluster that has moved.
type RetiredError struct{ Cluster Cluster }

func (e *RetiredError) Error() string {
	if m := e.Cluster.Move; m.IsRestore() {
		return fmt.Sprintf("a restore into %s has replaced the cluster, and this bucket is retired: name the new bucket in --bucket, or under "+
			"storage in the cluster file (if netsyctl restore was interrupted, run it again)", m.To)
	}
	return fmt.Sprintf("the cluster has moved to %s, and this bucket is retired: name the new bucket in --bucket, or under "+
		"storage in the cluster file (if netsyctl cluster move was interrupted, run it again)", e.Cluster.Move.To)
}

// Retired reports whether err is a *RetiredError.
func Retired(err error) bool { return errors.As(err, new(*RetiredError)) }

// ClusterEvenIfRetired is like Cluster, but also accepts a retired bucket. It is for callers that only read the
// history.
func (r *Registry) ClusterEvenIfRetired(ctx context.Context) (Cluster, error) {
	c, err := r.Cluster(ctx)
	if retired, ok := errors.AsType[*RetiredError](err); ok {
		return retired.Cluster, nil
	}
	return c, err
}

// Retire makes c a version that no Primary or elector can change. It enforces the safety rule of a move: in object-storage
// mode every acknowledged write is in the object log, and once this version is stored, no Primary can leave that mode.
func (c *Cluster) Retire(m Move) error {
	if c.Durability.Mode != ModeObjectStorage {
		return ErrNotUploaded
	}
	c.Move, c.Durability.Mode = m, ModeRetired
	return nil
}

// Continued returns the cluster.json for a retired cluster's new bucket, to be written with ReplaceCluster. The history
// is the same, so nodes may keep their disks. An accepted loss is preserved, so that the next Primary still jumps.
func (c Cluster) Continued() Cluster {
	c.version, c.Move = "", Move{}
	c.Epoch, c.Primary = c.Epoch+1, NodeRef{}
	c.Durability = c.Durability.WithoutDisk(nil)
	return c
}
