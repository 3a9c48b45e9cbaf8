package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/record"
)

// adoption asks runRoles, which owns the store's tail, to copy another node's history.
type adoption struct {
	epoch  record.Epoch
	source string     // a node id
	done   chan error // has capacity 1
}

// Adopt copies the source's history before this node's election. A long copy continues after ctx
// has ended, and the elector's next attempt finds the result.
func (p peerNode) Adopt(ctx context.Context, epoch record.Epoch, source string) error {
	q := adoption{epoch, source, make(chan error, 1)}
	select {
	case p.n.adoptions <- q:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-q.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// OfferHistory serves another node's Adopt.
func (p peerNode) OfferHistory(held record.Pos, stream pb.Peer_CopyRecordsServer) error {
	return replication.Offer(p.n.mvcc, held, stream)
}

// adopt carries out q, unless the election ends first.
func (n *Node) adopt(ctx context.Context, q adoption) error {
	cs := n.ClusterState()
	address, ok := peerAddress(cs, q.source)
	switch {
	case !ok:
		return fmt.Errorf("node: %s is not a known member", q.source)
	case !n.loader.isPreloaded():
		return errors.New("node: still loading the object log")
	case n.witness.Kind() != "": // the node may have the only copy of records that the bucket has lost
		return n.witness.Err()
	}
	ctx, cancel := n.state.until(ctx, func(cs *pb.ClusterState) bool {
		return record.Epoch(cs.Epoch) >= q.epoch || n.mvcc.ElectionState().Promised != q.epoch
	})
	defer cancel()
	client, conn, err := n.o.Network.Peers.Dial(ctx, registry.NodeRef{NodeID: q.source}, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	before := n.mvcc.Tail()
	err = replication.Adopt(ctx, n.mvcc, q.epoch, client)
	if errors.Is(err, replication.ErrBehind) {
		if err = n.loader.catchUp(ctx); err == nil {
			err = replication.Adopt(ctx, n.mvcc, q.epoch, client)
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("node: copying the records of %s: %w", q.source, err), n.replicationFailed(err))
	}
	n.log.Info("copied the records of a node that can't lead", "event", logevent.HistoryAdopted,
		"node", q.source, "local_tail", before.String(), "tail", n.mvcc.Tail())
	return nil
}
