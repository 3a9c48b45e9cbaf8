// Package cutover hands a running etcd's data over to a bucket, so that the two never both accept
// writes. It orders the steps, and leaves the copying to its caller. See DESIGN.md.
package cutover

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/etcd/fence"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Cutover is one run of a cutover. Any number may run at once, and each may be killed at any point.
// Abort needs only Etcd and Store.
type Cutover struct {
	Etcd     *remote.Client
	Store    objectstore.Store
	Copier   Copier
	Progress Progress

	// Vouched reports, without blocking, whether the operator has said that these members are
	// stopped. It is asked only if they don't answer, and all others have stopped.
	Vouched func(members []string) bool
}

// Copier fills the bucket.
type Copier interface {
	// Prepare does what need not wait for the fence. By then no cluster can begin in the bucket.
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

// Plan is what Check has found.
type Plan struct {
	Members  []remote.Member
	Previous registry.Cutover // the bucket's latest attempt, if any
	Fenced   bool             // by that attempt
}

// Check examines etcd, and changes nothing. It returns ErrDone if there is nothing left to do.
func (c *Cutover) Check(ctx context.Context) (p Plan, err error) {
	if p.Previous, err = read(ctx, c.Store); err != nil {
		return p, err
	}
	if p.Previous.State == registry.CutoverDone {
		return p, c.checkDone(ctx, p.Previous)
	}
	alarms, err := fence.ID(p.Previous.Fence).Alarms(ctx, c.Etcd.Conn)
	if err != nil {
		return p, fmt.Errorf("%w; a cutover needs a running etcd 3.5 or later with a quorum, and for other servers there is the plain import", err)
	}
	if err := c.checkSameEtcd(p.Previous); err != nil {
		return p, err
	}
	if err := checkNoOthers(alarms); err != nil {
		return p, err
	}
	p.Fenced = alarms.Raised
	p.Members, err = c.Etcd.Members(ctx)
	return p, err
}

// checkDone returns ErrDone, unless the server has data that the finished cutover didn't copy. That
// is so with a wrong bucket, or after a return to etcd.
func (c *Cutover) checkDone(ctx context.Context, done registry.Cutover) error {
	if c.Etcd.Refuses(ctx) {
		return ErrDone
	}
	alarms, err := fence.ID(done.Fence).Alarms(ctx, c.Etcd.Conn)
	if err != nil {
		return fmt.Errorf("%s has taken over from an etcd, at revision %d, but it is unknown whether from this one: %w", c.Store, done.Origin-1, err)
	}
	_, cluster, err := registry.ReadAnyCluster(ctx, c.Store)
	isSuccessor := err == nil && c.Etcd.ClusterID() == registry.ClusterNumber(cluster.ClusterID, cluster.HistoryID)
	if alarms.Raised || isSuccessor {
		return ErrDone
	}
	return fmt.Errorf("%s holds an earlier cutover, which hasn't fenced this etcd: name an empty bucket or prefix", c.Store)
}

func (c *Cutover) checkSameEtcd(attempt registry.Cutover) error {
	if attempt.State == "" {
		return nil
	}
	return c.Etcd.CheckID(attempt.EtcdID)
}

func checkNoOthers(alarms fence.Alarms) error {
	if len(alarms.Others) == 0 {
		return nil
	}
	return fmt.Errorf("etcd has an alarm that isn't this cutover's: %s; resolve that first", strings.Join(alarms.Others, ", "))
}

// Run carries out a plan, or continues its pending attempt. After a failure, or when ctx ends, it
// aborts. If that has freed etcd, the error matches ErrAborted.
func (c *Cutover) Run(ctx context.Context, p Plan) error {
	attempt, err := c.begin(ctx, p)
	if err != nil {
		return err
	}
	cause := c.advance(ctx, attempt, p.Members)
	if cause == nil {
		return nil
	}
	if ctx.Err() != nil {
		cause = context.Cause(ctx)
	}
	c.Progress.Step("aborting")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	switch err := c.abort(ctx, attempt); {
	case errors.Is(err, ErrDone): // by another run, or by a write whose answer was lost
		return ErrDone
	case err != nil:
		return fmt.Errorf("%w; the abort failed too: %w", cause, err)
	}
	return fmt.Errorf("%w; %w", cause, ErrAborted)
}

func (c *Cutover) advance(ctx context.Context, attempt registry.Cutover, members []remote.Member) error {
	if err := c.Copier.Prepare(ctx, attempt); err != nil {
		return err
	}
	id := fence.ID(attempt.Fence)
	if err := id.Raise(ctx, c.Etcd.Conn); err != nil {
		return err
	}
	if err := CheckPending(ctx, c.Store, attempt); err != nil { // an abort may have come before the fence
		return err
	}
	fenced, err := observe(ctx, c.Etcd.Conn, id)
	if err != nil {
		return err
	}
	if err := fenced.checkFence(members); err != nil {
		return err
	}
	c.Progress.Step("etcd is fenced at revision %d, and refuses writes; leave it running", fenced.revision)
	attempt.Origin = fenced.revision + 1
	if attempt.Followed.Handover, err = c.Copier.Copy(ctx, fenced.revision); err != nil {
		return err
	}
	now, err := observe(ctx, c.Etcd.Conn, id)
	if err != nil {
		return err
	}
	if err := now.checkUnchanged(fenced, members); err != nil {
		return err
	}
	if err := c.awaitStop(ctx, attempt, fenced, members); err != nil {
		return err
	}
	return c.end(ctx, attempt, registry.CutoverDone)
}
