package cutover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/etcd/fence"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

var (
	// ErrDone means that the bucket has taken over already.
	ErrDone = errors.New("the cutover is done")
	// ErrAborted means that a failed run has left etcd without its fence.
	ErrAborted = errors.New("the cutover is aborted, and its fence is lifted")
	// ErrNone means that the bucket has no cutover to abort.
	ErrNone = errors.New("the bucket has no record of a cutover")

	errAbortedElsewhere = errors.New("another command has aborted the cutover")
)

// abortTimeout bounds the abort that follows a failure. It allows for the retries of both stores.
const abortTimeout = time.Minute

func readDocument(ctx context.Context, store objectstore.Store) (doc registry.Document, err error) {
	err = retry.Request(ctx, func() error {
		doc, err = registry.Read(ctx, store)
		return err
	})
	return doc, err
}

func read(ctx context.Context, store objectstore.Store) (registry.Cutover, error) {
	doc, err := readDocument(ctx, store)
	return doc.Cutover, err
}

// begin returns the pending attempt, after recording a new one if there was none.
func (c *Cutover) begin(ctx context.Context, p Plan) (registry.Cutover, error) {
	if p.Previous.State == registry.CutoverPending {
		return p.Previous, CheckPending(ctx, c.Store, p.Previous)
	}
	if p.Fenced { // an abort was interrupted, and the new record would forget its fence
		if err := fence.ID(p.Previous.Fence).Lift(ctx, c.Etcd.Conn); err != nil {
			return registry.Cutover{}, err
		}
	}
	attempt := registry.Cutover{State: registry.CutoverPending, Fence: uint64(fence.NewID()), EtcdID: c.Etcd.ClusterID()}
	for _, m := range p.Members {
		if !m.Learner { // the way back restores these, and can make only voters
			attempt.Members = append(attempt.Members, registry.Member{Name: m.Name, PeerURLs: m.PeerURLs})
		}
	}
	attempt, err := c.record(ctx, p.Previous, attempt)
	if errors.Is(err, registry.ErrConflict) {
		err = fmt.Errorf("a cluster, a follower or another cutover has just begun in %s: %w", c.Store, err)
	}
	return attempt, err
}

// record stores a new attempt. A follower may have taken the turn, or added a gap, since the plan.
func (c *Cutover) record(ctx context.Context, previous, attempt registry.Cutover) (registry.Cutover, error) {
	for n := 1; ; n++ {
		attempt.Followed = previous.Followed
		attempt.Followed.Writer = ""
		err := registry.SwapCutover(ctx, c.Store, previous, attempt)
		if !errors.Is(err, registry.ErrConflict) || !previous.Follows() || n == retry.Attempts {
			return attempt, err
		}
		latest, readErr := read(ctx, c.Store)
		planHolds := latest.State == previous.State && latest.Fence == previous.Fence &&
			latest.Followed.Since.Equal(previous.Followed.Since) && latest.Followed.Stopped == ""
		if readErr != nil || !planHolds {
			return attempt, errors.Join(err, readErr)
		}
		previous = latest
	}
}

// outcome returns how an attempt has ended, or nil if it is pending, given the bucket's latest one.
func outcome(attempt, latest registry.Cutover) error {
	switch {
	case latest.State == "", latest.State == registry.CutoverFollowing:
		return ErrNone
	case latest.State == registry.CutoverDone:
		return ErrDone
	case latest.State != registry.CutoverPending, latest.Fence != attempt.Fence:
		return errAbortedElsewhere
	}
	return nil
}

// CheckPending returns an error unless the attempt is still pending.
func CheckPending(ctx context.Context, store objectstore.Store, attempt registry.Cutover) error {
	latest, err := read(ctx, store)
	if err != nil {
		return err
	}
	return outcome(attempt, latest)
}
