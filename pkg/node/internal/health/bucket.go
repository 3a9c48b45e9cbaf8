package health

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

const (
	// probeTimeout bounds each request of a probe of the bucket. They are too small to show progress.
	probeTimeout = 2 * time.Second
	// cleanUpAfter delays the deletion of a probe's object. GCS and R2 accept one write a second to a
	// name, and a throttled request would be a reason for the next probe.
	cleanUpAfter = time.Second
	// routineProbeEvery is the interval between probes while nothing is wrong.
	routineProbeEvery = 20 * time.Second
	// uploadLateAfter is the duration after which an upload counts as late. No normal upload takes that long.
	uploadLateAfter = 2 * time.Second
	// slowUploadAfter is the duration after which an advancing upload shows an uplink that is too slow.
	slowUploadAfter = 5 * time.Second
)

// probeReasons holds the reasons to probe the bucket. Probes cost money, so an idle, healthy cluster makes none.
type probeReasons struct {
	trouble   bool // a request has failed or is late, or the elector asks for probes
	noElector bool
	noPrimary bool
	written   bool // the node has peers, and has stored records since the last probe
	uploads   bool // the node is the Primary, and its uploads show what a probe would
}

// probeDue reports whether to probe the bucket, given the time since the last probe.
func (d probeReasons) probeDue(since time.Duration) bool {
	switch {
	case d.trouble && d.noElector: // probably a general outage, and no elector compares the readings
		return since >= 2*time.Second
	case d.trouble:
		return true
	case d.noElector, d.noPrimary:
		return since >= 10*time.Second
	}
	// Probes are a replica's only writes to the bucket. Without them, it might not discover that it
	// can't upload until it has been elected.
	return d.written && !d.uploads && since >= routineProbeEvery
}

// probeBucket probes the bucket whenever that is due, until ctx ends.
func (m *Monitor) probeBucket(ctx context.Context) {
	var cleanUps sync.WaitGroup
	defer cleanUps.Wait()
	later := func(cleanUp func()) {
		cleanUps.Go(func() {
			_ = wait.For(ctx, cleanUpAfter) // a stopping node deletes at once
			cleanUp()
		})
	}
	probed, tail, bad := time.Now(), m.Facts().Tail, false
	for tick := wait.Tick(fitness.Bucket.ProbeEvery()); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		// A probe that outlasts a tick is followed at once, or a slow bucket's reading is never current.
		tick = wait.Tick(fitness.Bucket.ProbeEvery())
		f := m.Facts()
		late := m.cfg.Reach.Late() || f.UploadWait > uploadLateAfter ||
			stallOf(m.cfg.Reach.Uploads(), stallCountsAfter) != nil
		reasons := probeReasons{
			trouble:   bad || late || m.cfg.Reach.Away().Err != nil || m.askedToProbe(fitness.Bucket),
			noElector: !f.Heard,
			noPrimary: !f.HasLeader,
			written:   !f.Alone && f.Tail != tail,
			uploads:   f.leads() && f.UnloggedFor < routineProbeEvery,
		}
		if !reasons.probeDue(time.Since(probed).Round(time.Second)) {
			continue
		}
		probed, tail = time.Now(), f.Tail
		bad = m.bucket.Probe(func() error { return m.tryBucket(ctx, later) })
	}
}

// checkBucket returns nil if this node can read and write the bucket, and could continue its history.
func (m *Monitor) checkBucket(ctx context.Context) error {
	if err := m.cfg.Node.CheckFloor(ctx); err != nil {
		return err
	}
	return m.tryBucket(ctx, func(cleanUp func()) { cleanUp() })
}

// tryBucket is like checkBucket, but leaves the deletion of its object to schedule.
func (m *Monitor) tryBucket(ctx context.Context, schedule func(cleanUp func())) error {
	if m.cfg.Reach.Uploads().Rate > 0 {
		return nil // the bucket works, and a probe would only measure the queue of a full link
	}
	read, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if object, err := m.cfg.Store.Get(read, registry.ClusterKey); err == nil {
		_, _ = io.Copy(io.Discard, object.Body) // drain the body, so that the connection can be reused
		_ = object.Body.Close()
	} else if !errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	write, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	cleanUp, err := objectstore.TryWrite(write, m.cfg.Store, 0)
	schedule(cleanUp)
	if err != nil {
		return err
	}
	if err := stallOf(m.cfg.Reach.Uploads(), stallCountsAfter); err != nil {
		return err
	}
	if m.Facts().Stalled {
		return errors.New("writes wait for an upload that doesn't finish")
	}
	return nil
}
