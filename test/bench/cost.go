package main

import (
	"context"
	"errors"
	"time"
)

// cost is the resource use of some work, including its background part. Processor time and bytes are the median of the
// members, which leaves out the leader's uploads.
type cost struct {
	Took    time.Duration `json:"took_ns"`
	CPU     time.Duration `json:"member_cpu_ns"`
	Written int64         `json:"member_bytes"`
}

// costOf runs do, and measures until the members are idle.
func (t *target) costOf(ctx context.Context, do func() error) (cost, error) {
	before, err := t.used()
	if err != nil {
		return cost{}, err
	}
	if err := do(); err != nil {
		return cost{}, err
	}
	after, err := t.awaitIdle(ctx, 300*time.Millisecond)
	if err != nil {
		return cost{}, err
	}
	return cost{after.at.Sub(before.at), medianGrowth(before.members, after.members), medianGrowth(before.written, after.written)}, nil
}

func medianGrowth[T number](before, after []T) T {
	var grown []T
	for i := range before {
		grown = append(grown, after[i]-before[i])
	}
	return median(grown)
}

// awaitIdle waits for a span of time in which the members take less than 4 % of a core each, on average. It returns
// what they had used when that span began.
func (t *target) awaitIdle(ctx context.Context, span time.Duration) (used, error) {
	const samples = 10 // in a span
	var seen []used
	for {
		now, err := t.used()
		if err != nil {
			return used{}, err
		}
		if seen = append(seen, now); len(seen) > samples {
			if now.servers()-seen[0].servers() < now.at.Sub(seen[0].at)*time.Duration(len(t.procs))/25 {
				return seen[0], nil
			}
			seen = seen[1:]
		}
		if err := pause(ctx, span/samples); err != nil {
			return used{}, errors.Join(errors.New("the members stay busy"), err)
		}
	}
}
