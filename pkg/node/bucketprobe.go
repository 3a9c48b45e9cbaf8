package node

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/fitness"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

const (
	// watchEvery is the polling interval for conditions that have no change notification.
	watchEvery = time.Second
	// probeTimeout bounds each request of a probe of the bucket.
	probeTimeout = 2 * time.Second
	// uploadLateAfter is the duration after which an upload counts as late. No normal upload takes that long.
	uploadLateAfter = 2 * time.Second
	// giveWayAfter is how long a Primary that can't reach the bucket waits before it asks to be replaced. It applies
	// only if the elector runs an earlier version. An elector that can't reach the bucket either has lost its lock by
	// then.
	giveWayAfter = 10 * time.Second
)

// probeReasons holds the reasons to probe the bucket. Probes cost money, so an idle, healthy cluster makes none.
type probeReasons struct {
	trouble   bool // a request has failed or is late, or the elector asks for probes
	noElector bool
	noPrimary bool
	written   bool // the node has peers, and has stored records since the last probe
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
	// Probes are a replica's only writes to the bucket. Without probes, a replica might not discover that it can't
	// upload until the Primary has died and the replica holds the only copy of a write.
	return d.written && since >= 20*time.Second
}

// watchBucket probes the bucket whenever that is due, until ctx ends.
func (n *Node) watchBucket(ctx context.Context) {
	tick := time.NewTicker(fitness.Bucket.ProbeEvery())
	defer tick.Stop()
	probed, worked, tail, bad := time.Now(), time.Now(), n.mvcc.Tail(), false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !bad {
			worked = time.Now()
		}
		term, _ := n.state.current()
		late := n.o.Reach.Late() || term != nil && term.UploadWait() > uploadLateAfter
		reasons := probeReasons{
			trouble:   bad || late || n.o.Reach.Away().Err != nil || n.askedToProbe(fitness.Bucket),
			noElector: !n.recentContact(), noPrimary: !n.state.HasLeader(), written: !n.alone() && n.mvcc.Tail() != tail,
		}
		if !reasons.probeDue(time.Since(probed).Round(time.Second)) {
			continue
		}
		probed, tail = time.Now(), n.mvcc.Tail()
		bad = n.vitals.bucket.Probe(func() error { return n.probeBucket(ctx) })
		// Electors of earlier versions give no verdict, but replace a Primary that reports itself as degraded.
		if bad && term != nil && time.Since(worked) >= giveWayAfter && n.recentContact() && n.vitals.verdict.Load() == nil && !n.alone() {
			n.state.degrade(degradation{storage, fitness.Bucket.Describe(n.vitals.bucket.Read())})
		}
	}
}

// probeBucket returns nil if this node can read and write the bucket. Options.Reach sees its requests too.
func (n *Node) probeBucket(ctx context.Context) error {
	read, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if object, err := n.o.Store.Get(read, registry.ClusterKey); err == nil {
		_, _ = io.Copy(io.Discard, object.Body) // drain the body, so that the connection can be reused
		_ = object.Body.Close()
	} else if !errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	write, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := objectstore.Writable(write, n.o.Store); err != nil {
		return err
	}
	if term, _ := n.state.current(); term != nil && term.Stalled() {
		return errors.New("writes wait for an upload that doesn't finish")
	}
	return nil
}

// writesWait returns why clients' writes wait for object storage, or "".
func (n *Node) writesWait() string {
	if r := n.Readiness(); r.Code == CodeStorage {
		return r.Reason
	}
	return ""
}

// reportWaits tells clients, followers and the log when writes wait for object storage or exceed the quota, until ctx ends.
func (n *Node) reportWaits(ctx context.Context) {
	waited, full := false, false
	for wait.For(ctx, watchEvery) == nil {
		full = n.logQuota(full)
		why := n.writesWait()
		if term, _ := n.state.current(); term != nil {
			term.Feed().WritesWait(validText(why))
			n.state.setCutOff(term, term.Stalled() && !n.recentContact() && !n.alone())
		}
		switch {
		case !waited && why != "":
			n.log.Error("writes can't be served", "event", logevent.WritesWait, "reason", why, "error", n.o.Reach.Away().Err)
		case waited && why == "":
			n.log.Info("writes no longer wait for object storage", "event", logevent.WritesResumed)
		}
		waited = why != ""
	}
}
