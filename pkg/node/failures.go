package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/node/catchup"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// storeFailed handles an error that may come from the local store. A disk error degrades the node, which keeps it out
// of elections until the disk works. An unusable store stops the node, and only then does storeFailed return an error.
func (n *Node) storeFailed(err error) error {
	switch {
	case errors.Is(err, catchup.ErrUnplaced), errors.As(err, new(*primary.BeyondOriginError)):
		n.fail(fmt.Errorf("node: the data directory %s holds another history than the bucket; if the bucket is the right one, move the directory away: %w", n.o.DataDir, err))
		return n.fatal()
	case storeUnusable(err):
		n.fail(fmt.Errorf("node: the local store is unusable: %w", err))
		return n.fatal()
	case errors.Is(err, disklog.ErrDisk):
		n.log.Error("the local disk is failing; staying out of elections until it works", "event", logevent.StoreDegraded, "error", err)
		n.health.Degrade(fitness.Disk, err.Error())
		if disklog.IsFull(err) {
			signal(n.diskFull)
		}
	}
	return nil
}

// storeUnusable reports whether err means that the store must be reopened.
func storeUnusable(err error) bool { return errors.Is(err, disklog.ErrPoisoned) || damaged(err) }

// damaged reports whether err means that the database file is corrupt, as opposed to a read error that only makes it
// look corrupt.
func damaged(err error) bool {
	return errors.Is(err, disklog.ErrCorrupt) && !errors.Is(err, disklog.ErrDisk)
}

// termFailed handles the error that ended a term or prevented its start. If the next term on this
// node would fail in the same way, it degrades the node. It returns an error only if the node must
// stop.
func (n *Node) termFailed(err error) error {
	if fatal := n.storeFailed(err); fatal != nil { // also degrades the node for a failing disk
		return fatal
	}
	if short, ok := errors.AsType[*registry.MismatchError](err); ok && short.Kind == registry.MismatchShort {
		n.belowFloor.Store(short)
	}
	if what := storageTrouble(primary.ReasonOf(err)); what != "" {
		n.log.Error(what+"; staying out of elections until it recovers", "event", logevent.StorageDegraded, "error", err)
		n.health.Degrade(fitness.Bucket, what+": "+err.Error())
	}
	return nil
}

// storageTrouble describes the reasons after which a node must pass a check of the bucket before it
// is elected again. It returns "" for the other reasons.
func storageTrouble(reason primary.Reason) string {
	switch reason {
	case primary.BucketUnreachable:
		return "object storage can't be reached from this node"
	case primary.BucketUnusable:
		return "this node can't take over from object storage"
	case primary.Unexpected:
		return "this node has failed as Primary"
	case primary.Stopped, primary.HandedOver, primary.Superseded, primary.ChunksMissing, primary.DiskFailed:
	}
	return ""
}

// storageTimeout bounds one check of object storage. With a slower bucket, no elector could keep its lock anyway.
const storageTimeout = 5 * time.Second
