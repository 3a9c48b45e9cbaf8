package cutover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/etcd/fence"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// remindEvery spaces the reminders of the fence. Only such a message reveals a closed pipe.
const remindEvery = 10 * time.Second

// handOver takes one attempt from pending to done.
type handOver struct {
	*Cutover
	members  []remote.Member
	couldAsk bool // when the attempt began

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
	now, err := observe(ctx, h.Etcd.Conn, fence.ID(attempt.Fence))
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
	if err := id.Raise(context.WithoutCancel(ctx), h.Etcd.Conn); err != nil {
		return err
	}
	if h.pending, err = read(ctx, h.Store); err != nil {
		return err
	}
	if err := outcome(attempt, h.pending); err != nil { // an abort may have come before the fence
		return err
	}
	if h.fenced, err = observe(ctx, h.Etcd.Conn, id); err != nil {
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
	// These run apart, because requests hang once etcd has lost its quorum, or while the bucket fails.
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
		if now, err := observe(ctx, h.Etcd.Conn, fence.ID(h.pending.Fence)); err == nil {
			return now.checkUnchanged(h.fenced, h.members)
		}
		return nil
	})
	state := &dedupPrinter{to: h.Progress}
	repeat(func() error { return h.try(ctx, state) })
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

// try hands over if etcd has stopped, and then returns ErrDone. It returns nil to be called again.
func (h *handOver) try(ctx context.Context, state *dedupPrinter) error {
	// If the operator's SSH session drops, stdin and any port forward close together. The forwarded
	// port then refuses connections although etcd still runs, so keep requiring a confirmation.
	needsConfirmation := h.Operator.CanAnswer() || (h.couldAsk && h.isUnattended())
	names := probeAll(ctx, h.members, needsConfirmation)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	// Once etcd is stopped, one node serves better than none.
	if err := h.recheckNodes(1); err != nil {
		state.say(fmt.Sprintf("%s; but no cluster could begin: %v", describe(names), err))
		return h.checkAttended(names[running])
	}
	state.say(describe(names))
	if len(names[running]) > 0 {
		return h.checkAttended(names[running])
	}
	if len(names[silent]) > 0 && !h.Operator.Confirmed(names[silent]) {
		return nil
	}
	err := registry.SwapCutover(ctx, h.Store, h.pending, h.done)
	if err == nil {
		return ErrDone
	}
	if wait.For(ctx, outagePause) == nil { // an abort would need the bucket too, and etcd
		h.Progress.Step("  handing over again: %s", objectstore.Message(err))
	}
	return nil
}

func (h *handOver) isUnattended() bool {
	select {
	case <-h.Operator.Gone():
		return true
	default:
		return false
	}
}

// checkAttended ends a run that nobody watches, unless etcd lacks the quorum to lift its fence.
func (h *handOver) checkAttended(running []string) error {
	if !h.isUnattended() {
		return nil
	}
	runningMinusStopped := 0
	for _, m := range h.members {
		switch {
		case m.Learner:
		case m.Endpoint == nil, slices.Contains(running, m.Name): // one that was never reached may well run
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
