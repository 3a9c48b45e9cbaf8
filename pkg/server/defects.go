package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

const (
	// exerciseEvery is how soon a process notices that someone has reconfigured a proxy, or enabled versioning.
	exerciseEvery = 24 * time.Hour
	// exerciseAgainAfter applies instead after a defect or a failure, so that the warning ends soon after a repair.
	exerciseAgainAfter = 5 * time.Minute
)

// qualifyBucket refuses to found a cluster in a bucket with a defect. It takes the place of the start's probe, and no
// more round trips than that.
func (proc *process) qualifyBucket(ctx context.Context) error {
	if !proc.decision.Founds {
		return nil
	}
	var found error
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return retry.Prove(ctx, proc.store, proc.log) })
	g.Go(func() error {
		found = proc.awaitStorage(ctx, func() error { return objectstore.Exercise(ctx, proc.store) })
		return nil // the probe's error explains best what is wrong with an address or the credentials
	})
	if err := cmp.Or(g.Wait(), found); err != nil {
		return err
	}
	proc.qualified = true
	return nil
}

// storeProven reports whether the bucket has already passed objectstore.Probe in this start.
func (proc *process) storeProven() bool {
	return proc.stoodBy.StoreProven || proc.qualified
}

// watchForDefects exercises the bucket until ctx is done, and reports its defects. They stop no process of an existing
// cluster, which may be serving well, and so no start waits for the result.
func (proc *process) watchForDefects(ctx context.Context) error {
	var known objectstore.Defect
	pause := time.Duration(0)
	if proc.qualified {
		pause = exerciseEvery
	}
	for wait.For(ctx, pause) == nil {
		err := objectstore.Exercise(ctx, proc.store)
		pause = exerciseAgainAfter
		if err == nil {
			pause = exerciseEvery
		}
		defect, found := errors.AsType[*objectstore.DefectError](err)
		switch {
		case found && defect.Defect != known:
			known = defect.Defect
			proc.log.Warn("the bucket has a defect", "event", logevent.DefectFound, "error", err, "evidence", defect.Evidence)
			proc.settings.reportDefect(ctx, known)
		case err == nil && known != "":
			known = ""
			proc.log.Info("the bucket's defect is gone", "event", logevent.DefectEnded)
			proc.settings.reportDefect(ctx, known)
		}
	}
	return nil
}

// reportDefect puts d, which is "" for none, into the process's report.
func (s *settingsSync) reportDefect(ctx context.Context, d objectstore.Defect) {
	unlock := s.lock()
	s.self.Defect = d
	unlock()
	_, _ = s.sync(ctx, nil) // after a failure, run stores the report later
}
