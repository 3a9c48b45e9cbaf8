// Package storeclock tells what time it is at an object store, whatever this machine's clock says.
package storeclock

import (
	"context"
	"crypto/rand"
	"strings"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/base/transport"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Clock collects what a store's answers reveal of its time. No store has a request for that, and an object's age must
// not be taken from this machine's clock, which may be hours off.
//
// A Clock gives two kinds of answer:
//
//   - A lower bound, from the modification times that it Saw. An age that is computed from Reached or ReachedByNow may
//     be too small, but never too large. Whatever deletes an object, or presumes a process dead and acts on it, uses
//     these. Any object may contribute, and none has to be recent: an old one only makes the caller wait. That includes
//     the electors' lock, so nothing relies on how often that is written. Probe makes a recent object.
//   - An Estimate, from the Date of the store's responses. It keeps up when nothing is written, but may be wrong in both
//     directions: a proxy may have set it, and a directory has none. It serves reports, and the times that users ask for.
//
// The zero Clock has seen nothing. A Clock is not safe for concurrent use.
type Clock struct {
	newest time.Time // the latest modification time

	// best is the modification time that gives the latest ReachedByNow, and bestSeen is when this process saw it.
	best, bestSeen time.Time

	date *atomic.Pointer[time.Time] // atomic, because a hedged request may answer after its caller has returned
}

// Saw notes an object's modification time.
func (c *Clock) Saw(modified time.Time) {
	if modified.After(c.newest) {
		c.newest = modified
	}
	if modified.After(c.ReachedByNow()) {
		c.best, c.bestSeen = modified, time.Now()
	}
}

// Probe writes an object, notes its time, and deletes it. It is for a caller that needs a close bound while no process
// may be writing. A failure only leaves the bound where it was.
func (c *Clock) Probe(ctx context.Context, st objectstore.Store) {
	key := "probe/" + strings.ToLower(rand.Text())
	if _, err := st.Put(ctx, key, []byte("time"), objectstore.IfAbsent()); err != nil {
		return
	}
	if info, err := st.Stat(ctx, key); err == nil {
		c.Saw(info.Modified)
	}
	_ = st.Delete(ctx, key, objectstore.Always()) // a leftover probe is harmless
}

// Reached returns the latest modification time, or zero if there has been none.
func (c *Clock) Reached() time.Time { return c.newest }

// ReachedByNow is like Reached, but adds the time that has passed since, by the monotonic clock. So it advances in a
// bucket in which nothing is written.
func (c *Clock) ReachedByNow() time.Time {
	if c.best.IsZero() {
		return time.Time{}
	}
	return c.best.Add(time.Since(c.bestSeen))
}

// Listen returns a context whose requests update Estimate.
func (c *Clock) Listen(ctx context.Context) context.Context {
	date := new(atomic.Pointer[time.Time])
	date.Store(new(time.Now()))
	c.date = date
	return transport.OnDate(ctx, func(said time.Time) { date.Store(&said) })
}

// Estimate returns the Date of the last response since Listen, which is rounded down to seconds. If there has been none,
// it returns the time of that call, by this machine's clock. Call Listen first.
func (c *Clock) Estimate() time.Time { return *c.date.Load() }
