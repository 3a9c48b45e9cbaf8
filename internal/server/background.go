package server

import (
	"cmp"
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/node"
)

// Background is a node that runs in a goroutine of its own.
type Background struct {
	Node *node.Node

	stop context.CancelFunc
	done chan struct{}
	err  error // of RunNode, once done is closed
}

// StartNode calls RunNode in the background, and returns once the node is registered. ctx limits only the start.
// It replaces o.Started.
func StartNode(ctx context.Context, o Options) (*Background, error) {
	running, stop := context.WithCancel(context.Background())
	b, started := &Background{stop: stop, done: make(chan struct{})}, make(chan *node.Node, 1)
	o.Started = func(n *node.Node, _ *elector.Elector) { started <- n }
	go func() {
		defer close(b.done)
		defer stop()
		b.err = RunNode(running, o)
	}()
	select {
	case b.Node = <-started:
		return b, nil
	case <-b.done:
		return nil, cmp.Or(b.err, node.ErrRemoved) // only a removed node ends unasked and without an error
	case <-ctx.Done():
		b.Stop()
		return nil, errors.Join(context.Cause(ctx), b.Wait())
	}
}

// Stop asks the node to stop, as SIGTERM does. It doesn't wait.
func (b *Background) Stop() { b.stop() }

// Done returns a channel that is closed when the node has ended.
func (b *Background) Done() <-chan struct{} { return b.done }

// Wait waits until the node has ended, and returns the result of RunNode.
func (b *Background) Wait() error {
	<-b.done
	return b.err
}
