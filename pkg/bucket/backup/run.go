package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

const (
	// FollowEvery is the interval between passes over the log. It keeps the lag within a minute even if three passes
	// fail.
	FollowEvery = 15 * time.Second
	// recheckEvery is how often the copy's end is found again instead of remembered.
	recheckEvery = 5 * time.Minute
	archiveEvery = time.Minute
	// tidyEvery is the interval between calls of Options.Tidy. It is long because each call reads up to a page of
	// chunks, even in a bucket that forbids deletion.
	tidyEvery = time.Hour
)

// Run keeps the copy up to date until ctx is cancelled. It reports failures in the log and the metrics, and keeps
// trying, because a problem with the second bucket must never stop the process.
func (c *Copier) Run(ctx context.Context) {
	c.o.Logger.Info("keeping a copy in a second bucket", "event", logevent.BackupStarted, "copy", c.o.Copy.String())
	followed := make(chan struct{}, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.keepArchiving(ctx, followed) })
	wg.Go(func() { c.keepChecking(ctx) })
	failures, turn := failureLog{Copier: c, stage: stageLog}, turn{Copier: c}
	defer func() {
		if err := c.leaveLastNote(ctx); err != nil {
			c.o.Logger.Error("the copy can't be marked as that of a replaced cluster: delete it once the new cluster has a copy",
				"event", logevent.BackupFailed, "stage", stageLog, "error", objectstore.Message(err))
		}
	}()
	var checked time.Time // when follow last ran in this turn
	for ctx.Err() == nil {
		mine := turn.take(ctx)
		if !mine {
			turn.becomeSpare()
			c.o.Hazards(ctx) // keeps the process's own metrics current
			checked = time.Time{}
			_ = wait.For(ctx, watchEvery)
			continue
		}
		retrying := !checked.IsZero() && c.Err() != nil
		err := turn.hold(ctx, retrying, func() error {
			ctx := upkeep.Job(ctx) // each task has its own rate, so that a throttled check can't delay the live copy
			err := errUnsure
			if !retrying && time.Since(checked) < recheckEvery {
				err = c.resume(ctx)
			}
			if errors.Is(err, errUnsure) {
				err, checked = c.followActive(ctx), time.Now()
			}
			return err
		})
		if ctx.Err() != nil {
			return
		}
		c.mu.Lock()
		c.lastFail = err
		c.mu.Unlock()
		failures.note(err)
		turn.report(ctx, err)
		if err == nil {
			select {
			case followed <- struct{}{}:
			default:
			}
		}
		_ = wait.For(ctx, FollowEvery)
	}
}

// followActive is like follow, but fails if the source is retired. Otherwise a copier left on the old bucket would look
// healthy for ever.
func (c *Copier) followActive(ctx context.Context) error {
	fenced, err := c.follow(ctx)
	if err == nil && fenced {
		_, err = c.registry.Cluster(ctx) // the error names the new bucket
	}
	return err
}

// Err returns the error of Run's last pass over the log, or nil. A spare copier returns the reported one.
func (c *Copier) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastFail
}

// keepArchiving archives and tidies, but only after a pass over the log has succeeded. So nothing is deleted from a
// copy whose source is lost.
func (c *Copier) keepArchiving(ctx context.Context, followed <-chan struct{}) {
	archiving, tidying := failureLog{Copier: c, stage: stageArchive}, failureLog{Copier: c, stage: stageTidy}
	for tidied := (time.Time{}); ; {
		select {
		case <-followed:
		case <-ctx.Done():
			return
		}
		if c.Err() != nil || !c.copying.Load() {
			continue
		}
		err := c.archive(upkeep.Job(ctx), c.refill.Swap(false))
		if ctx.Err() != nil {
			return
		}
		archiving.note(err)
		c.archiveFails.Store(err != nil)
		if err == nil && c.o.Tidy != nil && time.Since(tidied) >= tidyEvery {
			err, tidied = c.tidy(ctx), time.Now()
			if ctx.Err() == nil {
				tidying.note(err)
			}
		}
		if wait.For(ctx, archiveEvery) != nil {
			return
		}
	}
}

// failureLog counts the failures of one stage, and logs a repeated error only once.
type failureLog struct {
	*Copier
	stage string
	last  string
}

func (f *failureLog) note(err error) {
	now := ""
	if err != nil {
		now = objectstore.Message(err)
		f.o.Metrics.failures.WithLabelValues(f.stage).Inc()
	}
	switch {
	case now == f.last:
	case err == nil:
		f.o.Logger.Info("copying works again", "event", logevent.BackupResumed, "stage", f.stage)
	case errors.Is(err, ErrNoCluster) && f.lastEnd().Revision == 0: // this is normal in the first seconds of a new cluster
		f.o.Logger.Info("nothing is copied yet", "event", logevent.BackupFailed, "stage", f.stage, "error", now)
	default:
		f.o.Logger.Error("copying to the second bucket failed, and will be retried", "event", logevent.BackupFailed, "stage", f.stage, "error", now)
	}
	f.last = now
}
