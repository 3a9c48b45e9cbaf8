package compactor

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/record"
)

// Policy connects a compactor with the settings of a running cluster.
type Policy interface {
	// Rules returns the cluster's current rules. If known is false, the retention may be longer than
	// they say, and no history is freed.
	Rules(ctx context.Context) (rules config.Snapshot, known bool, err error)
	// Passed is called after each pass that ran or failed.
	Passed(ctx context.Context, r Result)
}

// WithRules returns the options with the thresholds and the retention of a cluster's settings.
func (o Options) WithRules(s config.Snapshot) Options {
	o.setRules(s)
	return o
}

func (o *Options) setRules(s config.Snapshot) {
	o.Thresholds = Thresholds{
		Records: int64(s.ThresholdRecords),
		Size:    int64(s.ThresholdSizeMB) << 20,
		Age:     time.Duration(s.ThresholdAgeMinutes) * time.Minute,
	}
	if s.KeepDaily > 0 {
		o.Thresholds = o.Thresholds.daily()
	}
	o.Retention, o.Keep, o.RestoreWindow, o.KeepDaily = s.Retention, s.Keep, s.RestoreWindow, s.KeepDaily
}

// refreshRules takes the Policy's current rules. The caller must hold c.pass.
func (c *Compactor) refreshRules(ctx context.Context) error {
	if c.o.Policy == nil {
		return nil
	}
	rules, known, err := c.o.Policy.Rules(ctx)
	if err == nil {
		c.o.setRules(rules)
		c.o.keepAll = !known
	}
	return err
}

// Outlook is the history that a retention doesn't keep.
type Outlook struct {
	Snapshots  []Step          // the snapshots that a pass would delete
	ChunksUpTo record.Revision // a pass would free the chunks up to this revision
}

// Outlook is a cheap substitute for Plan: it only lists the snapshots, and judges them at the given
// time.
func (c *Compactor) Outlook(ctx context.Context, now time.Time) (Outlook, error) {
	c.pass.Lock()
	defer c.pass.Unlock()
	list, err := c.list(ctx)
	l := c.o.limits(assumed(list), now)
	return Outlook{Snapshots: l.freeSnapshots(list), ChunksUpTo: l.freeUpTo()}, err
}
