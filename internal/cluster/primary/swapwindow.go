package primary

import (
	"cmp"
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// swapWindow is the short time after the bucket has accepted a write. Only then does the Primary
// give up a rule under which acks commit. After a swap into an outage of the bucket, writes would
// have to satisfy the new rule too, for as long as the outage lasts.
type swapWindow struct {
	until   time.Time
	probing bool
	used    bool      // a swap was sent after the last probe began
	retry   time.Time // no probe is sent before this time
}

const (
	shortestSwapWindow = time.Second
	probeTimeout       = 5 * time.Second // for a tiny object; with a slower bucket, no elector could keep its lock
	probeRetry         = time.Second
)

func (w *swapWindow) isOpen(now time.Time) bool { return now.Before(w.until) }

// open opens the window after a successful write that was sent at the given time. The window lasts long enough for an
// upload that is under way, and for one more.
func (w *swapWindow) open(sent time.Time) {
	now := time.Now()
	w.until = now.Add(min(max(shortestSwapWindow, 3*now.Sub(sent)), probeTimeout))
}

// use closes the window when a swap is sent. The next swap needs a new write, which may start at once.
func (w *swapWindow) use() {
	w.until, w.retry = time.Time{}, time.Time{}
	w.used = true
}

// probeBucket starts a job that writes a small object, and opens the window if that succeeds. A store may throttle the
// object's deletion for seconds, so the window opens before that, and again afterwards unless a swap has used it.
func (c *committer) probeBucket(now time.Time) {
	w := &c.swapWindow
	if w.probing || now.Before(w.retry) {
		return
	}
	w.probing, w.used = true, false
	c.job(func(ctx context.Context) func() error {
		probe, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		cleanUp, err := objectstore.TryWrite(probe, c.r.cfg.Log.Store(), 0)
		if err == nil {
			c.deliver(ctx, func() error {
				w.open(now)
				return nil
			})
		}
		cleanUp()
		err = cmp.Or(err, probe.Err()) // the clean-up may have hung
		return func() error {
			w.probing = false
			if w.used {
				return nil
			}
			w.retry = time.Now().Add(probeRetry)
			if err == nil {
				w.open(now)
				w.retry = w.until.Add(probeRetry) // if the uploads fail, writes continue between windows
			}
			return nil
		}
	})
}
