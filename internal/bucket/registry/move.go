package registry

import (
	"context"
	"errors"
	"fmt"
)

// ModeRetired is the mode of a cluster that has moved to another bucket. Earlier versions don't know it, so they
// refuse the whole document: none of them elects, compacts or recovers in such a bucket.
const ModeRetired Mode = "retired"

// ErrNotUploaded means that acknowledged writes may be on the nodes' disks alone.
var ErrNotUploaded = errors.New("acknowledged writes may not be in the object log yet")

// Move says where a cluster is moving, or has moved. While cluster.json has one, Primaries commit every write through
// the object log.
type Move struct {
	To     string `json:"to"`      // the new bucket, for people
	CopyID string `json:"copy_id"` // of the copy there, which alone may continue the history
}

// IsZero reports whether there is no move.
func (m Move) IsZero() bool { return m == Move{} }

// RetiredError is the result of reading the cluster.json of a cluster that has moved.
type RetiredError struct{ Cluster Cluster }

func (e *RetiredError) Error() string {
	return fmt.Sprintf("the cluster has moved to %s, and this bucket is retired: name the new bucket in --bucket, or under "+
		"storage in the cluster file (if netsyctl cluster move was interrupted, run it again)", e.Cluster.Move.To)
}

// Retired reports whether err says that the cluster has moved.
func Retired(err error) bool { return errors.As(err, new(*RetiredError)) }

// ClusterEvenIfRetired is Cluster for those who only read the history, which a retired bucket still has.
func (r *Registry) ClusterEvenIfRetired(ctx context.Context) (Cluster, error) {
	c, err := r.Cluster(ctx)
	if retired, ok := errors.AsType[*RetiredError](err); ok {
		return retired.Cluster, nil
	}
	return c, err
}

// Retire makes c the last version of the document. It is the safety rule of a move: in mode object-storage every
// acknowledged write is in the object log, and once this version is swapped in, no Primary can leave that mode.
func (c *Cluster) Retire(m Move) error {
	if c.Durability.Mode != ModeObjectStorage {
		return ErrNotUploaded
	}
	c.Move, c.Durability.Mode = m, ModeRetired
	return nil
}

// Continued returns the cluster.json with which a retired cluster goes on in its new bucket, for ReplaceCluster. The
// history is the same, so nodes may keep their disks. A loss that was accepted stays, so its jump is still made.
func (c Cluster) Continued() Cluster {
	c.version, c.Move = "", Move{}
	c.Epoch, c.Primary = c.Epoch+1, NodeRef{}
	c.Durability = c.Durability.WithoutDisk(nil)
	return c
}
