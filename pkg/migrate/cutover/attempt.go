package cutover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/migrate/internal/fence"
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
	if p.Fenced { // an interrupted abort has left its fence, whose id the new record would overwrite
		if err := fence.ID(p.Previous.Fence).Lift(ctx, c.Etcd); err != nil {
			return registry.Cutover{}, err
		}
	}
	attempt := registry.Cutover{State: registry.CutoverPending, Fence: uint64(fence.NewID()), EtcdID: c.Etcd.ClusterID()}
	for _, m := range p.Members {
		if recorded := (registry.Member{Name: m.Name, PeerURLs: m.PeerURLs, ID: m.ID}); m.Learner {
			attempt.Learners = append(attempt.Learners, recorded)
		} else {
			attempt.Members = append(attempt.Members, recorded)
		}
	}
	attempt, err := c.record(ctx, p.Previous, attempt)
	if errors.Is(err, registry.ErrConflict) {
		err = fmt.Errorf("a cluster, a follower or another cutover has just begun in %s: %w", c.Store, err)
	}
	return attempt, err
}

// record stores a new attempt, which also tells the follower to stop writing. The follower may have changed the record since Check
// read it, by becoming the writer or by noting a gap. Such a conflict leaves the plan valid, so record tries again.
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

// isAttempt reports whether the record belongs to a cutover. A followed bucket has a record before its first attempt.
func isAttempt(c registry.Cutover) bool {
	return c.State != "" && c.State != registry.CutoverFollowing
}

// outcome compares an attempt with the bucket's latest record. It returns nil if the attempt is still pending, and otherwise the
// reason why the caller must not continue it.
func outcome(attempt, latest registry.Cutover) error {
	switch {
	case !isAttempt(latest):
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
