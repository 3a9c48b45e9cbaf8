package node

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// How long a node without a Primary waits for an elector before it logs a warning.
const (
	// Without a lock in the bucket, there is certainly no elector.
	noElectorAfter = 5 * time.Second
	// An abandoned lock must expire before another elector takes it.
	silentElectorAfter = noElectorAfter + leaderlock.DefaultTimeout + 2*time.Second
	// A running elector checks for new nodes every 20 s.
	deafElectorAfter = silentElectorAfter + 20*time.Second
)

// warnWithoutElector logs advice once for each period in which the node has neither an elector nor a Primary.
func (n *Node) warnWithoutElector(ctx context.Context) {
	for wait.For(ctx, time.Second) == nil {
		if !n.lacksElector() {
			continue
		}
		if what := n.whyNoElector(ctx); what != "" {
			n.log.Warn(what, "event", logevent.NoElector)
			for n.lacksElector() && wait.For(ctx, time.Second) == nil {
			}
		}
	}
}

// lacksElector reports whether this node has no Primary and no contact with an elector that could name one. It is false
// during a history mismatch, which is reported separately.
func (n *Node) lacksElector() bool {
	return !n.state.HasLeader() && !n.recentContact() && n.monitor.kind() == ""
}

// whyNoElector watches the electors' lock until it can explain why no elector is in contact. It returns "" if contact
// resumes or the lock can't be read.
func (n *Node) whyNoElector(ctx context.Context) string {
	if wait.For(ctx, noElectorAfter-time.Second) != nil || !n.lacksElector() {
		return ""
	}
	holder, before, err := n.electorLock(ctx)
	if errors.Is(err, objectstore.ErrNotFound) || err == nil && holder.LeaderID == "" {
		return "no elector heard for 5 s, writes are not served: start netsy-elector or use --with-elector"
	}
	if err != nil || wait.For(ctx, silentElectorAfter-noElectorAfter) != nil || !n.lacksElector() {
		return ""
	}
	holder, now, err := n.electorLock(ctx)
	if err == nil && now == before {
		return "no elector heard, writes are not served: " + holder.LeaderID + " was the last one, and is gone; start it, or another netsy-elector, or use --with-elector"
	}
	if err != nil || wait.For(ctx, deafElectorAfter-silentElectorAfter) != nil || !n.lacksElector() {
		return ""
	}
	return "the elector " + holder.LeaderID + " is running but doesn't reach this node, writes are not served here: can it connect to NETSY_ADVERTISE_PEER? " +
		"Open " + strings.Join(n.o.AdvertisePeer, ", ") + " in the firewall, or name another address"
}

func (n *Node) electorLock(ctx context.Context) (leaderlock.Holder, objectstore.Version, error) {
	return leaderlock.ReadVersion(ctx, n.o.Store, bucket.ElectorLockKey, n.o.ClusterID)
}

// sinceContact returns the time since an elector last answered a heartbeat, or since the start if none has.
func (n *Node) sinceContact() time.Duration {
	return time.Since(n.started) - time.Duration(n.lastContact.Load())
}

// recentContact reports whether an elector has answered a heartbeat recently.
func (n *Node) recentContact() bool {
	return n.lastContact.Load() > 0 && n.sinceContact() < 3*n.o.HeartbeatInterval
}
