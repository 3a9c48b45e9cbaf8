package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/resync"
)

// openStore opens the data directory and registers the node. A damaged store is set aside and replaced. A store that
// may be an older copy of the node's disk keeps its data. In both cases the node becomes a new incarnation, so that it
// isn't trusted to remember its earlier promises and acks.
func (n *Node) openStore(ctx context.Context) (*mvcc.Store, error) {
	st, err := n.tryStore(ctx, n.o.NewIncarnation)
	switch {
	case errors.Is(err, registry.ErrRolledBack):
		n.log.Warn("the data directory may be older than this node's last promise: it becomes a new incarnation", "event", logevent.NewIncarnation, "reason", err)
		return n.tryStore(ctx, true)
	case errors.Is(err, disklog.ErrCorrupt):
		aside, serr := disklog.SetAside(n.o.DataDir)
		if serr != nil {
			return nil, errors.Join(err, serr)
		}
		n.log.Error("the local copy can't be trusted; it was set aside and a new one begins", "event", logevent.DataSetAside, "path", aside, "error", err)
		return n.tryStore(ctx, false)
	}
	return st, err
}

func (n *Node) tryStore(ctx context.Context, newIncarnation bool) (*mvcc.Store, error) {
	st, err := mvcc.Open(ctx, mvcc.Options{
		Dir: n.o.DataDir, ClusterID: n.o.ClusterID, NodeID: n.o.NodeID, NewIncarnation: newIncarnation, ValueCache: n.o.ValueCache,
		Logger: n.log.Named("mvcc"), Metrics: n.meters.disk, KeyspaceMetrics: n.meters.keyspace,
		ReadFailed: func(err error) { n.storeFailed(err) }, BeforeWrite: n.o.Testing.BeforeDiskWrite, WriteError: n.o.Testing.DiskWriteError,
		LargeDeletion: n.o.Testing.LargeDeletion,
	})
	if err != nil {
		return nil, fmt.Errorf("node: opening the data directory %s: %w", n.o.DataDir, err)
	}
	if err := n.registrar.Register(ctx, st); err != nil {
		return nil, errors.Join(fmt.Errorf("node: registering as %q: %w", n.o.NodeID, err), st.Close())
	}
	return st, nil
}

// awaitUnlinked closes unlinked and returns an error if the data directory's files lose their names. The node must
// not go on voting with them. It stops as for a signal, and not by Node.fail, so that it uploads its records first.
func (n *Node) awaitUnlinked(ctx context.Context, unlinked chan<- struct{}) error {
	err := n.mvcc.AwaitUnlinked(ctx)
	if err == nil {
		return nil
	}
	close(unlinked)
	n.log.Error("the data directory is gone: the node gives up its vote, and exits once the cluster has its writes",
		"event", logevent.DataUnlinked, "error", err)
	return fmt.Errorf("node: %w; find what did that, and start the node again", err)
}

// givesUpCopy reports whether a node that stops with err will restart with an empty copy.
func givesUpCopy(err error) bool { return damaged(err) || errors.Is(err, resync.ErrFull) }

// closeStore closes the data directory of a node that stops with err. It deletes a database that fills its disk. It
// marks a damaged database as such, because the next start must set that database aside and might not detect the damage
// by itself. If the cluster still needs the disk, a readable copy is kept, and the next start decides again.
func (n *Node) closeStore(err, diskNeeded error) error {
	switch {
	case diskNeeded != nil && (errors.Is(err, resync.ErrFull) || errors.Is(err, resync.ErrDifferent)):
		_ = n.mvcc.Close() // ignore the error, because the final write may fail on a full disk
		err = fmt.Errorf("%w, but it stays for now: %v", err, diskNeeded)
	case damaged(err):
		if refused := n.mvcc.MarkCorrupt(err); refused != nil {
			return errors.Join(err, refused, n.mvcc.Close())
		}
		_ = n.mvcc.Close() // ignore the error, because the final write is likely to fail
	case errors.Is(err, resync.ErrFull):
		_ = n.mvcc.Close() // ignore the error, because the final write is likely to fail
		if failed := disklog.Remove(n.o.DataDir); failed != nil {
			return errors.Join(err, failed)
		}
	default:
		closed := n.mvcc.Close()
		if err == nil && errors.Is(closed, disklog.ErrDisk) {
			return nil // the disk may be deleted, so it doesn't matter whether the final write succeeded
		}
		return errors.Join(err, closed)
	}
	return fmt.Errorf("%w; %w", err, ErrReload)
}
