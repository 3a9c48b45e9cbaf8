package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/replica/heal"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// ErrReload means that a node has given up its local copy. Its next start loads a new one from the bucket.
var ErrReload = errors.New("the next start loads a new copy from the bucket")

func newHealer(n *Node) *heal.Healer {
	return heal.New(heal.Config{
		Self: n.ref(), Store: n.mvcc, Bucket: n.o.Store, Snapshots: n.snapshots, Logger: n.log.Named("heal"),
		DiskFull: n.diskFull, GiveUp: n.fail, Advise: n.state.setDiskAdvice,
		Peers: func(ctx context.Context) []*pb.NodeState {
			return askOthers(ctx, n.ClusterState().Members, n.o.NodeID, n.answer)
		},
		Leads: func() bool {
			term, _ := n.state.current()
			return term != nil
		},
		Cluster: func(ctx context.Context) (registry.Cluster, error) {
			if _, mismatch := n.history.view(); mismatch != nil {
				return registry.Cluster{}, mismatch
			}
			return n.witnessed.Cluster(ctx)
		},
	})
}

// askOthers returns the states of the members that answer, except for self.
func askOthers(ctx context.Context, members []*pb.Member, self string, ask func(context.Context, registry.Node) *pb.NodeState) []*pb.NodeState {
	states := make([]*pb.NodeState, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if m.NodeId != self && len(m.PeerUrls) > 0 {
			wg.Go(func() { states[i] = ask(ctx, registry.Node{NodeID: m.NodeId, PeerURLs: m.PeerUrls}) })
		}
	}
	wg.Wait()
	return slices.DeleteFunc(states, func(s *pb.NodeState) bool { return s == nil })
}

// givesUpCopy reports whether a node that ends for err will start with an empty copy.
func givesUpCopy(err error) bool { return damaged(err) || errors.As(err, new(*heal.FullError)) }

// closeStore closes the data directory of a node that ends for err. It deletes a database that fills its disk. It marks
// a damaged one, because the next start must set that aside and might not find the damage by itself.
func (n *Node) closeStore(err error) error {
	var full *heal.FullError
	switch {
	case damaged(err):
		if refused := n.mvcc.MarkCorrupt(err); refused != nil {
			return errors.Join(err, refused, n.mvcc.Close())
		}
		_ = n.mvcc.Close() // its last write may well fail
	case errors.As(err, &full):
		_ = n.mvcc.Close()              // likewise
		if n.mvcc.Tail() != full.Tail { // it has stored more since the decision, so the next start decides again
			break
		}
		if failed := mvcc.Remove(n.o.DataDir); failed != nil {
			return errors.Join(err, failed)
		}
	default:
		return errors.Join(err, n.mvcc.Close())
	}
	return fmt.Errorf("%w; %w", err, ErrReload)
}
