package compactor

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// readDates sets the field made of each snapshot in list, if l would delete any of them. It reads each header once.
func (c *Compactor) readDates(ctx context.Context, l *limits, list []classified) error {
	if len(l.freeSnapshots(list)) == 0 {
		return nil
	}
	dates := map[record.Revision]time.Time{}
	for i, s := range list {
		made, isKnown := c.made[s.Revision]
		if !isKnown {
			key := objectlog.SnapshotKey(s.Revision)
			var h datafile.Header
			err := retry.Request(ctx, func() (err error) {
				h, err = objectlog.ReadHeader(ctx, c.o.Store, key)
				return err
			})
			if err = objectlog.SingleOut(ctx, c.o.Store, key, err); bucket.UnreadableOrRefused(err) {
				continue // the store's date is all that is known
			} else if err != nil {
				return fmt.Errorf("reading the date of %q: %w", key, err)
			}
			made = h.CreatedAt
		}
		list[i].made, dates[s.Revision] = made, made
	}
	c.made = dates
	return nil
}

// datedByHeader returns the usable snapshots, each with its header's date if that is earlier than the store's.
func datedByHeader(list []classified) (dated []datedSnapshot) {
	for _, s := range list {
		switch {
		case s.state == corrupt:
		case !s.made.IsZero() && s.made.Before(s.Modified):
			dated = append(dated, datedSnapshot{Revision: s.Revision, Stored: s.made})
		default:
			dated = append(dated, datedSnapshot{Revision: s.Revision, Stored: s.Modified})
		}
	}
	return dated
}
