// Package presence tells from the bucket which of a cluster's processes are running.
package presence

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Table is a set of objects, each of which shows that one process is running. The certificates of electors and admins,
// the keyring's holders and the reports of standby processes are such sets. Their packages define the contents.
//
// A process rewrites its object whenever that is Due, and deletes it when it stops (see Leaving). A process that is
// killed leaves its object behind, and that has Expired once three renewals are missing. An object's age is judged from
// its modification time, so the writer's clock doesn't matter, and one listing serves for all.
//
// Only processes of the same role may delete an object, so each process sweeps up after its predecessors. A process
// that is paused or cut off looks the same as a dead one. So each user of a Table must tolerate that a running process
// is taken for dead, and that process writes its object again when it returns.
type Table struct {
	Prefix  string
	Renewal time.Duration // the time between a process's writes
}

// missedRenewals lets one write fail, and the next one be late.
const missedRenewals = 3

// Expiry returns the age above which an object's process is presumed dead.
func (t Table) Expiry() time.Duration { return missedRenewals * t.Renewal }

// Due reports whether this process must rewrite its object, given when it last did, by its own clock.
func (t Table) Due(written time.Time) bool { return time.Since(written) >= t.Renewal }

// Expired reports whether an object's process is presumed dead at a time by the store's clock. A caller that deletes the
// object must pass a lower bound.
func (t Table) Expired(o objectstore.Info, now time.Time) bool {
	return now.Sub(o.Modified) > t.Expiry()
}

// List returns all objects, and shows their times to the clock.
func (t Table) List(ctx context.Context, st objectstore.Store, clock *storeclock.Clock) (all []objectstore.Info, err error) {
	err = objectstore.ListAll(ctx, st, t.Prefix, "", func(o objectstore.Info) error {
		all = append(all, o)
		clock.Saw(o.Modified)
		return nil
	})
	return all, err
}

// ListExpired returns the objects directly below the prefix that had expired when the newest one was written. It makes
// one request, and leaves further pages to the next call.
func (t Table) ListExpired(ctx context.Context, st objectstore.Store) ([]objectstore.Info, error) {
	page, err := st.List(ctx, t.Prefix, "", 0)
	if err != nil {
		return nil, err
	}
	var clock storeclock.Clock
	for _, o := range page.Objects {
		clock.Saw(o.Modified)
	}
	return slices.DeleteFunc(page.Objects, func(o objectstore.Info) bool {
		isNested := strings.Contains(strings.TrimPrefix(o.Key, t.Prefix), "/")
		return isNested || !t.Expired(o, clock.Reached())
	}), nil
}

// SweepPredecessors calls sweep once for each renewal, until it is done or ctx is. Objects are added only by processes
// that start, and those sweep too. So it also returns once all that this process found at its start have expired.
func (t Table) SweepPredecessors(ctx context.Context, sweep func() (done bool)) {
	const spare = 3 // the first sweep is at once, the lower bound lags by up to a renewal, and a sweep may fail
	for range missedRenewals + spare {
		if sweep() || wait.For(ctx, t.Renewal) != nil {
			return
		}
	}
}

// leaveTimeout is short, because an unresponsive bucket must not delay the exit, and an object that stays expires.
const leaveTimeout = 2 * time.Second

// Leaving returns the context in which a stopping process deletes its object. ctx may already be cancelled.
func Leaving(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
}
