package cutover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/migrate/internal/fence"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// remindEvery is the interval at which the operator is reminded that etcd refuses writes. The reminder also has a second
// purpose: a process learns that its output pipe was closed only when it writes to it.
const remindEvery = 10 * time.Second

// handOver takes one attempt from pending to done.
//
// prepare waits for the nodes, fences etcd so that it refuses writes, and copies its last changes. It then checks that etcd is
// still what was copied. await asks the operator to stop etcd, and probes each member until none runs. Only then does it swap
// the attempt's record in cluster.json from pending to done. That conditional write is the hand-over. An abort swaps the same
// record, so exactly one of the two succeeds, and etcd and Netsy never both take writes.
//
// While it waits, await keeps checking that nobody has aborted the attempt or lifted the fence.
type handOver struct {
	*Cutover
	members  []remote.Member
	couldAsk bool // whether the operator could be asked when the attempt began

	// These are set by prepare.
	pending, done registry.Cutover
	fenced        observation
	fencedAt      time.Time
}

// prepare fences etcd, and makes the bucket equal to it.
func (h *handOver) prepare(ctx context.Context, attempt registry.Cutover) (err error) {
	if err := h.Importer.Prepare(ctx, attempt); err != nil {
		return err
	}
	if err := h.awaitNodes(ctx, attempt); err != nil {
		return err
	}
	if err := h.raiseFence(ctx, attempt); err != nil {
		return err
	}
	h.done = attempt
	h.done.State, h.done.Origin = registry.CutoverDone, h.fenced.revision+1
	if h.done.Followed.Handover, err = h.Importer.Copy(ctx, h.fenced.revision); err != nil {
		return err
	}
	now, err := observe(ctx, h.Etcd, fence.ID(attempt.Fence))
	if err != nil {
		return err
	}
	if err := now.checkUnchanged(h.fenced, h.members); err != nil {
		return err
	}
	if err := CheckPending(ctx, h.Store, attempt); err != nil {
		return err
	}
	return h.recheckNodes(h.Nodes)
}

func (h *handOver) raiseFence(ctx context.Context, attempt registry.Cutover) (err error) {
	id := fence.ID(attempt.Fence)
	h.fencedAt = time.Now()
	// Not cancellable: a cancelled request could still reach etcd after the abort has lifted the
	// fence, and leave etcd fenced.
	if err := id.Raise(context.WithoutCancel(ctx), h.Etcd); err != nil {
		return err
	}
	if h.pending, err = read(ctx, h.Store); err != nil {
		return err
	}
	if err := outcome(attempt, h.pending); err != nil { // an abort may have come before the fence
		return err
	}
	if h.fenced, err = observe(ctx, h.Etcd, id); err != nil {
		return err
	}
	if err := h.fenced.checkFence(h.members); err != nil {
		return err
	}
	h.Progress.Step("etcd is fenced at revision %d, and refuses writes; leave it running", h.fenced.revision)
	return nil
}

// await hands over when all members are stopped at once. The fence is not enough, because a client
// that stays on etcd could still read and renew, and would believe that it holds its lock.
func (h *handOver) await(ctx context.Context) error {
	andThen := ""
	if h.Nodes == 0 {
		andThen = ", and start Netsy"
	}
	h.Progress.Step("the copy equals etcd. Now stop every member of etcd%s. SIGKILL is safe, and saves up to 8 s", andThen)
	// Each check has its own goroutine, because requests hang once etcd has lost its quorum, or while the bucket fails.
	tasks, ctx := errgroup.WithContext(ctx)
	repeat := func(task func() error) {
		tasks.Go(func() error {
			for {
				if err := task(); err != nil {
					return err
				}
				if err := wait.For(ctx, stopPoll); err != nil {
					return err
				}
			}
		})
	}
	repeat(func() error {
		if latest, err := read(ctx, h.Store); err == nil {
			return outcome(h.pending, latest)
		}
		return nil
	})
	repeat(func() error {
		if now, err := observe(ctx, h.Etcd, fence.ID(h.pending.Fence)); err == nil {
			return now.checkUnchanged(h.fenced, h.members)
		}
		return nil
	})
	state := &dedupPrinter{to: h.Progress}
	repeat(func() error {
		done, err := h.try(ctx, state)
		if done {
			return ErrDone // ends the other goroutines, as it does if another run has handed over
		}
		return err
	})
	tasks.Go(func() error {
		for wait.For(ctx, remindEvery) == nil {
			h.Progress.Step("  etcd has refused writes for %v", time.Since(h.fencedAt).Round(time.Second))
		}
		return nil
	})
	if err := tasks.Wait(); !errors.Is(err, ErrDone) {
		return err
	}
	return nil
}

// try hands over if etcd has stopped. If it returns false and no error, the caller should try again.
func (h *handOver) try(ctx context.Context, state *dedupPrinter) (done bool, _ error) {
	// If the operator's SSH session drops, stdin and any port forward close together. The forwarded
	// port then refuses connections although etcd still runs, so keep requiring a confirmation.
	needsConfirmation := h.Operator.CanAnswer() || (h.couldAsk && h.isUnattended())
	names := probeAll(ctx, h.members, needsConfirmation)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	// The operator may already be stopping etcd, so waiting for all nodes would prolong an outage. One node is enough.
	if err := h.recheckNodes(1); err != nil {
		state.say(fmt.Sprintf("%s; but no cluster could begin: %v", describe(names), err))
		return false, h.checkAttended(names[running])
	}
	state.say(describe(names))
	if len(names[running]) > 0 {
		return false, h.checkAttended(names[running])
	}
	if len(names[silent]) > 0 && !h.Operator.Confirmed(names[silent]) {
		return false, nil
	}
	err := registry.SwapCutover(ctx, h.Store, h.pending, h.done)
	if err == nil {
		return true, nil
	}
	// Giving up would not help: an abort needs the failing bucket too, and the etcd that has just stopped.
	if wait.For(ctx, outagePause) == nil {
		h.Progress.Step("  handing over again: %s", objectstore.Message(err))
	}
	return false, nil
}

func (h *handOver) isUnattended() bool {
	select {
	case <-h.Operator.Gone():
		return true
	default:
		return false
	}
}

// checkAttended returns errUnattended if the operator is gone while most of etcd's voters still run. The run then aborts, so
// that etcd doesn't stay fenced unnoticed. Without a quorum etcd can't lift the fence, so the run keeps waiting to hand over.
func (h *handOver) checkAttended(running []string) error {
	if !h.isUnattended() {
		return nil
	}
	runningMinusStopped := 0
	for _, m := range h.members {
		switch {
		case m.Learner:
		case m.Endpoint == nil, slices.Contains(running, m.Name): // a member that this machine never reached may well be running
			runningMinusStopped++
		default:
			runningMinusStopped--
		}
	}
	if runningMinusStopped > 0 && len(running) > 0 {
		return errUnattended
	}
	return nil
}
