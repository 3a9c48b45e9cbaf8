package compactor

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// History describes a history that belongs to no cluster. It has what a pass would otherwise learn from cluster.json
// and from the lock.
type History struct {
	Compaction record.Revision
	Gaps       []registry.Gap
	// ClockKey names an object that the caller rewrites often. The pass takes its date for the bucket's time.
	ClockKey string
}

// OnceUnlocked makes a pass for a caller that writes the history itself, and takes turns with its rivals in its own way.
// The machine may have more urgent work, so the pass compresses on one core and leaves the disk a reserve.
func (c *Compactor) OnceUnlocked(ctx context.Context, h History) error {
	c.pass.Lock()
	defer c.pass.Unlock()
	if err := c.o.check(); err != nil {
		return fmt.Errorf("%w: %w", errOptions, err)
	}
	if err := c.refreshRules(ctx); err != nil {
		return err
	}
	c.o.gaps = h.Gaps
	began := time.Now()
	p := &pass{Compactor: c, report: Report{Outcome: Done}, compaction: h.Compaction, clockKey: h.ClockKey, frugal: true}
	err := p.run(ctx)
	if ctx.Err() == nil {
		c.note(p, err, time.Since(began))
	}
	return err
}
