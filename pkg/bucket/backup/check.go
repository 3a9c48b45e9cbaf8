package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// probePrefix holds the probe's objects. They are never deleted, because a second bucket may forbid deletion.
const probePrefix = bucket.CopyPrefix + "probe/"

// probeNames are the names of the probe's objects. They are deliberately out of order, to test that listings are
// sorted.
var probeNames = []string{"3", "0", "4", "1", "2"}

// probe checks once that the second bucket supports create-if-absent and sorted listings. objectstore.Probe would
// require more than a copy needs, and would leave new objects under a retention lock at every start.
func (c *Copier) probe(ctx context.Context) error {
	if c.probed.Load() {
		return nil
	}
	listed, err := c.listProbes(ctx, "")
	if err != nil {
		return err
	}
	for i, name := range probeNames {
		if slices.Contains(listed, name) {
			continue
		}
		if i == len(probeNames)-1 { // the last object then records that this test has passed
			if again, err := c.createObject(ctx, probePrefix+probeNames[0], emptyNote); err != nil {
				return err
			} else if again {
				return c.unfit(objectstore.ErrNoConditionalWrites)
			}
		}
		if _, err := c.createObject(ctx, probePrefix+name, emptyNote); err != nil {
			return err
		}
	}
	want := slices.Sorted(slices.Values(probeNames))
	if listed, err = c.listProbes(ctx, probePrefix+want[0]); err != nil {
		return err
	}
	if !slices.Equal(listed, want[1:]) {
		return c.unfit(objectstore.ErrUnordered)
	}
	c.probed.Store(true)
	return nil
}

func (c *Copier) listProbes(ctx context.Context, after string) (names []string, err error) {
	err = retry.Request(ctx, func() error {
		names = nil
		return objectstore.ListAll(ctx, c.o.Copy, probePrefix, after, func(o objectstore.Info) error {
			names = append(names, strings.TrimPrefix(o.Key, probePrefix))
			return nil
		})
	})
	return names, err
}

func (c *Copier) unfit(lack error) error {
	return fmt.Errorf("%s can't hold a copy: %w; use a store that docs/install/bucket.md lists", c.o.Copy, lack)
}

func (c *Copier) newChecker() *scrub.Checker {
	return scrub.New(scrub.Options{
		Store: c.o.Source, Copy: c.o.Copy, ClusterID: c.o.ClusterID, ReadOnly: !c.o.Report, Logger: c.o.Logger, Metrics: c.o.Metrics.checks,
		Handoff: c.o.Tidied,
	})
}

// Prove verifies every object that a restore of the copy's last revision needs. Copying alone doesn't notice damage to
// objects from earlier runs.
func (c *Copier) Prove(ctx context.Context) error {
	if c.lastEnd().Revision == 0 {
		return nil // the source has no record yet
	}
	r, err := c.newChecker().Check(upkeep.Job(ctx), scrub.Present)
	if err != nil || !r.Broken {
		return err
	}
	var keys []string
	for _, d := range r.Damaged {
		keys = append(keys, d.Key)
	}
	return advice.Errorf("the copy in %s can't be restored (missing or damaged there: %s): run %s, "+
		"and then this command again; or name an empty prefix",
		c.o.Copy, strings.Join(keys, ", "), advice.Netsyctl("bucket", "snapshot", "create"))
}

// keepChecking checks the copy until ctx is cancelled. If the copy can't be restored, all missing objects are copied
// again.
func (c *Copier) keepChecking(ctx context.Context) {
	ctx = upkeep.Job(ctx)
	checker := c.newChecker()
	for wait.For(ctx, scrub.TickEvery) == nil {
		if c.suspect.Swap(false) {
			checker.Suspect()
		}
		responsible := c.lastEnd().Revision > 0 && c.copying.Load()
		checker.Tick(ctx, responsible, func(context.Context) error {
			c.brokenAt.Store(int64(c.lastEnd().Revision))
			c.refill.Store(true)
			return nil
		})
	}
}
