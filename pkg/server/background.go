package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/node"
)

// Background is a node that runs in a goroutine of its own.
type Background struct {
	Node *node.Node

	process atomic.Pointer[process] // nil until the bucket is open
	stop    context.CancelFunc
	done    chan struct{}
	err     error // the result of RunNode; valid once done is closed
}

// StartNode calls RunNode in the background, and returns once the node is registered. ctx limits only the start.
// It replaces o.Started.
func StartNode(ctx context.Context, o Options) (*Background, error) {
	running, stop := context.WithCancel(context.Background())
	b, started := &Background{stop: stop, done: make(chan struct{})}, make(chan *node.Node, 1)
	o.Started = func(n *node.Node, _ *elector.Elector) { started <- n }
	o.created = b.process.Store
	go func() {
		defer close(b.done)
		defer stop()
		b.err = RunNode(running, o)
	}()
	select {
	case b.Node = <-started:
		return b, nil
	case <-b.done:
		return nil, cmp.Or(b.err, node.ErrRemoved) // only a removed node exits by itself without an error
	case <-ctx.Done():
		err := fmt.Errorf("%w: %s", context.Cause(ctx), b.WhyWaiting())
		b.Stop()
		return nil, errors.Join(err, b.Wait())
	}
}

// diagnosisTimeout limits how long WhyWaiting takes. It is short because the caller's own deadline may already have
// passed.
const diagnosisTimeout = time.Second

// WhyWaiting explains why a node that is starting doesn't answer requests yet.
func (b *Background) WhyWaiting() string {
	proc := b.process.Load()
	if proc == nil {
		return "the bucket's credentials have not been obtained yet"
	}
	if b.Node == nil {
		if outage := proc.reach.Away(); outage.Err != nil {
			return fmt.Sprintf("%s: %s; check the bucket's address, the network and the credentials", proc.store, outage.Describe())
		}
		return fmt.Sprintf("still %s (%s)", *proc.status.line.Load(), proc.store)
	}
	r := b.Node.Readiness()
	if r.Code == node.CodeFollowing || r.Code == node.CodeNoElector {
		ctx, cancel := context.WithTimeout(context.Background(), diagnosisTimeout)
		defer cancel()
		if p, ok := proc.lookout().unreachablePrimary(ctx); ok {
			r.Reason = fmt.Sprintf("the Primary %s doesn't answer at %s: if it is running, let the members reach each other, or stop it",
				p.NodeID, p.PeerAddress())
		}
	}
	return advice.Fixed(proc.ClusterFlags()...).Relayed(r.Line())
}

// Stop asks the node to stop, as SIGTERM does. It doesn't wait.
func (b *Background) Stop() { b.stop() }

// Done returns a channel that is closed when the node has stopped.
func (b *Background) Done() <-chan struct{} { return b.done }

// Wait blocks until the node has stopped, and returns the result of RunNode.
func (b *Background) Wait() error {
	<-b.done
	return b.err
}
