// Package cutover hands a running etcd's data over to a bucket, so that the two never both accept
// writes. It orders the steps, and leaves the copying to its caller. See DESIGN.md.
package cutover

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Cutover is one run of a cutover. Any number may run at once, and each may be killed at any point.
// Abort needs only Etcd and Store.
//
// At most one of etcd and the new cluster may ever take writes. Run first records its attempt in cluster.json, which
// keeps a cluster from beginning in the bucket. While etcd still serves, it copies what it can, and waits for the nodes
// that stand by. It then fences etcd with an alarm, copies the rest, and waits until etcd's members have stopped.
//
// The hand-over is one conditional write of cluster.json, after which the history is the cluster's. It has nothing to do
// with the hand-over from one Primary to the next. Before that write, a failure aborts the attempt and frees etcd. The
// abort is a conditional write of the same document, so only one of the two can succeed.
//
// A Cutover keeps nothing that a later run would need: that run reads the attempt from the bucket, and continues it.
type Cutover struct {
	Etcd     *remote.Client
	Store    objectstore.Store
	Importer Importer
	Progress Progress
	Operator Operator

	Nodes     int  // how many must stand by before the fence, and serve in the end
	Encrypted bool // the nodes must have the master key

	nodes       *rosterWatch // during Run
	mayBeFenced bool
}

// Importer fills the bucket.
type Importer interface {
	// Prepare does the work that is possible while etcd still takes writes. The attempt is already recorded, so no cluster can
	// begin in the bucket meanwhile.
	Prepare(ctx context.Context, attempt registry.Cutover) error
	// Copy makes sure that the bucket equals a fenced etcd. The copy ends one revision above etcd's.
	// The result is zero unless the bucket is followed.
	Copy(ctx context.Context, fenced record.Revision) (registry.Handover, error)
}

// Progress receives messages for the operator.
type Progress interface {
	Step(format string, args ...any)
	At(what string, n, of int64)
}

// Operator is the person or script that runs the cutover. No method blocks.
type Operator interface {
	// Confirmed reports whether the operator has said that these members are stopped. It is called
	// only if all others have stopped.
	Confirmed(members []string) bool
	// CanAnswer reports whether the operator can be asked.
	CanAnswer() bool
	// Gone is closed once the operator no longer sees the messages.
	Gone() <-chan struct{}
}

// MayBeFenced reports whether the last call may have left etcd fenced, or found it so.
func (c *Cutover) MayBeFenced() bool { return c.mayBeFenced }

// Run carries out a plan up to the hand-over, or continues its pending attempt. After a failure, or
// when ctx ends, it aborts. If that has freed etcd, the error matches ErrAborted.
func (c *Cutover) Run(ctx context.Context, p Plan) error {
	c.nodes = c.watchNodes(ctx)
	defer c.nodes.stop()
	attended, release := c.whileAttended(ctx)
	defer release()
	followerWorks := p.Previous.Follows() && p.Previous.State != registry.CutoverPending
	if followerWorks {
		// Recording an attempt stops the follower. Wait for the nodes first, so that the backup
		// keeps running meanwhile.
		if c.awaitNodes(attended, p.Previous) != nil {
			return context.Cause(attended)
		}
	}
	c.mayBeFenced = true
	attempt, err := c.begin(ctx, p)
	if err != nil {
		return err
	}
	h := &handOver{Cutover: c, members: p.Members, couldAsk: c.Operator.CanAnswer()}
	if err := h.prepare(attended, attempt); err != nil {
		return c.giveUp(attended, attempt, err)
	}
	if err := h.await(ctx); err != nil {
		return c.giveUp(ctx, attempt, err)
	}
	return nil
}

var errUnattended = errors.New("the terminal or the pipe of this command was closed")

// whileAttended returns a context that also ends when the operator is gone.
func (c *Cutover) whileAttended(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-c.Operator.Gone():
			cancel(errUnattended)
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel(nil)
		watcher.Wait()
	}
}

// giveUp aborts an attempt that has failed.
func (c *Cutover) giveUp(ctx context.Context, attempt registry.Cutover, cause error) error {
	if ctx.Err() != nil {
		cause = context.Cause(ctx)
	}
	c.Progress.Step("aborting")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	switch _, err := c.abort(ctx, attempt, false); {
	case errors.Is(err, ErrDone): // by another run, or by a write whose answer was lost
		return ErrDone
	case err != nil:
		return fmt.Errorf("%w; the abort failed too: %w", cause, err)
	}
	return fmt.Errorf("%w; %w", cause, ErrAborted)
}
