package transfer

import (
	"context"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// pollInterval is how often each node is polled. It is short compared with a handover.
const pollInterval = 20 * time.Millisecond

// askTimeout bounds one poll, so that a hung request is retried.
const askTimeout = time.Second

// nextTerm polls all nodes until one reports that it is the active Primary of an epoch later than the given epoch.
func nextTerm(ctx context.Context, peers map[string]*nodeConn, old record.Epoch) (*Term, error) {
	ctx, cancel := context.WithCancel(ctx)
	found := make(chan *Term, len(peers))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for _, p := range peers {
		wg.Go(func() {
			if r := p.term(ctx, old); r != nil {
				found <- r
			}
		})
	}
	select {
	case r := <-found:
		return r, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// term polls the node until it is the active Primary of an epoch later than the given epoch. It returns nil if ctx is
// done first.
func (p *nodeConn) term(ctx context.Context, old record.Epoch) *Term {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		if s := p.state(ctx); s.GetPrimaryState() == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE && record.Epoch(s.ServedEpoch) > old {
			return &Term{record.Epoch(s.ServedEpoch), registry.NodeRef{NodeID: s.NodeId, Incarnation: s.Incarnation}}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	return nil
}

// reachTimeout bounds the first request to a node, including connection setup.
const reachTimeout = 5 * time.Second

// reachable returns nil if the node responds.
func (p *nodeConn) reachable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	_, err := p.client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	return err
}

// state returns the node's state, or nil if the request fails.
func (p *nodeConn) state(ctx context.Context) *peerpb.NodeState {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	s, err := p.client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	if err != nil {
		return nil
	}
	return s
}
