package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

// step is one row of a table. Its function returns the figures.
type step struct {
	what string
	do   func(context.Context) (string, error)
}

// runSteps prints a row for each step. The first step fills the target, so only its failure ends the run.
func (r *results) runSteps(ctx context.Context, o options, t *target, title string, steps []step) error {
	table := newTable(o.out, title, "step", "result")
	for i, s := range steps {
		logf("%s: %s", title, s.what)
		figures, err := t.attempt(ctx, s)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			figures = strings.TrimSpace(figures + " " + r.fail(title+": "+s.what, err))
		}
		if table.row(s.what, figures); err != nil && i == 0 {
			break
		}
	}
	return nil
}

// attempt does a step. It first starts the nodes that an earlier step has left dead.
func (t *target) attempt(ctx context.Context, s step) (string, error) {
	for i, p := range t.procs {
		if !p.running() {
			again, err := p.again()
			if err != nil {
				return "", err
			}
			t.procs[i] = again
		}
	}
	if err := t.await(ctx, startTimeout, t.votersReady); err != nil {
		return "", fmt.Errorf("before the step: %w", err)
	}
	ctx, stop := untilShortage(ctx, t.dir)
	defer stop()
	return s.do(ctx)
}

// untilShortage returns a context that ends when awaitShortage returns.
func untilShortage(ctx context.Context, dir string) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var guard sync.WaitGroup
	guard.Go(func() { cancel(awaitShortage(ctx, dir)) })
	return ctx, func() {
		cancel(nil)
		guard.Wait()
	}
}

// awaitShortage returns once the machine is about to run out of memory or disk, so that a step fails and not the machine.
func awaitShortage(ctx context.Context, dir string) error {
	const reserve = 1 << 30
	for pause(ctx, 100*time.Millisecond) == nil {
		if free, err := freeBytes(dir); err == nil && free < reserve/2 {
			return errors.New("the disk is nearly full")
		}
		if memoryOfMachine("MemAvailable:") < reserve {
			return errors.New("the machine is nearly out of memory")
		}
	}
	return nil
}
