package compactor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Plan describes the work that a pass would do now.
type Plan struct {
	NoCluster bool              `json:"no_cluster,omitempty"` // there is no cluster.json, and so nothing to do
	Snapshots []record.Revision `json:"snapshots"`
	Beyond    Beyond            `json:"beyond"` // the log after the newest snapshot

	// Write is the revision of the snapshot that would be written, or 0, and Because is the reason. The actual snapshot
	// ends later if the log grows.
	Write   record.Revision `json:"write,omitempty"`
	Because string          `json:"because,omitempty"`

	// Prove lists the snapshots that would be verified first. Steps would be performed only if they are intact.
	Prove []record.Revision `json:"prove,omitempty"`
	Steps []Step            `json:"steps"`

	// Now is the reference time for ages: the newest modification time found in the bucket. A real pass has a more
	// accurate time, because it writes its lock.
	Now time.Time `json:"now"`
}

// Plan performs a dry run of a pass. It writes nothing, not even the lock, and downloads no snapshot.
func (c *Compactor) Plan(ctx context.Context) (Plan, error) {
	c.pass.Lock()
	defer c.pass.Unlock()
	if err := c.o.check(); err != nil {
		return Plan{}, fmt.Errorf("%w: %w", errOptions, err)
	}
	_, err := c.registry.Cluster(ctx)
	if errors.Is(err, registry.ErrNotFound) {
		return Plan{NoCluster: true}, nil
	}
	if err == nil {
		err = c.refreshRules(ctx)
	}
	if err != nil {
		return Plan{}, err
	}
	list, err := c.list(ctx)
	if err != nil {
		return Plan{}, err
	}
	plan := Plan{Snapshots: []record.Revision{}, Steps: []Step{}}
	for _, s := range list {
		plan.Snapshots = append(plan.Snapshots, s.Revision)
	}
	if plan.Now, err = c.now(ctx, list); err != nil {
		return Plan{}, err
	}
	base, _ := newestUsable(list)
	var last facts
	if plan.Beyond, last, err = c.beyond(ctx, base, plan.Now); err != nil {
		return Plan{}, err
	}
	if m := last.info.Modified; m.After(plan.Now) {
		plan.Beyond.Age, plan.Now = plan.Beyond.Age+m.Sub(plan.Now), m
	}
	if plan.Because, err = c.snapshotDue(ctx, list, plan.Beyond, last, plan.Now); err != nil {
		return Plan{}, err
	}
	if plan.Because != "" {
		plan.Write = base.Revision + record.Revision(plan.Beyond.Records)
		list = append(list, classified{Listed: snapshot.Listed{Revision: plan.Write, Modified: plan.Now}, state: intact})
	}
	return plan, c.planFreeing(ctx, &plan, list)
}

func (c *Compactor) planFreeing(ctx context.Context, plan *Plan, list []classified) error {
	l := c.o.limits(assumed(list), plan.Now)
	if l.second > 0 {
		err := c.bucket.slots(ctx, 0, l.freeUpTo(), func(page []slot) error {
			known, _, err := c.read(ctx, page, &l)
			plan.Steps = append(plan.Steps, l.freeChunks(page, known)...)
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := c.readDates(ctx, &l, list); err != nil {
		return err
	}
	plan.Steps = append(plan.Steps, l.freeSnapshots(list)...)
	if len(plan.Steps) > 0 {
		for _, s := range list {
			if s.Revision >= l.second && s.state == unknown {
				plan.Prove = append(plan.Prove, s.Revision)
			}
		}
	}
	pins, err := bucket.ListPins(ctx, c.o.Store)
	plan.Steps = append(plan.Steps, freePins(pins, plan.Now)...)
	return err
}

// now returns a lower bound for the store's time: the newest modification time among the snapshots and the frequently
// written objects.
func (c *Compactor) now(ctx context.Context, list []classified) (time.Time, error) {
	var clock storeclock.Clock
	for _, s := range list {
		clock.Saw(s.Modified)
	}
	for _, key := range []string{bucket.ElectorLockKey, LockKey, registry.ClusterKey} {
		t, err := c.bucket.modified(ctx, key)
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
			return time.Time{}, err
		}
		clock.Saw(t)
	}
	return clock.Reached(), nil
}
