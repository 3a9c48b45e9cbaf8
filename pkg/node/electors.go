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

// How long a node without a Primary waits for an elector before it says so in the log.
const (
	// With no lock in the bucket there is certainly none.
	noElectorAfter = 5 * time.Second
	// A lock that was left behind goes stale first, and another elector takes it.
	silentElectorAfter = noElectorAfter + leaderlock.DefaultTimeout + 2*time.Second
	// One that is at work looks for new nodes every 20 s.
	deafElectorAfter = silentElectorAfter + 20*time.Second
)

// missElectors says once in the log, each time that no elector is heard and writes are not served,
// what to do about it.
func (n *Node) missElectors(ctx context.Context) error {
	for wait.For(ctx, time.Second) == nil {
		if !n.forlorn() {
			continue
		}
		if what := n.whyNoElector(ctx); what != "" {
			n.log.Warn(what, "event", logevent.NoElector)
			for n.forlorn() && wait.For(ctx, time.Second) == nil {
			}
		}
	}
	return nil
}

// forlorn reports whether this node has no Primary and hears no elector that could name one.
// A bucket that contradicts its history explains that already.
func (n *Node) forlorn() bool {
	return !n.state.HasLeader() && !n.recentContact() && n.history.kind() == ""
}

// whyNoElector waits until it is clear why no elector is heard; empty: one is, or object storage
// can't tell.
func (n *Node) whyNoElector(ctx context.Context) string {
	if wait.For(ctx, noElectorAfter-time.Second) != nil || !n.forlorn() {
		return ""
	}
	holder, before, err := n.electorLock(ctx)
	if errors.Is(err, objectstore.ErrNotFound) || err == nil && holder.LeaderID == "" {
		return "no elector heard for 5 s, writes are not served: start netsy-elector or use --with-elector"
	}
	if err != nil || wait.For(ctx, silentElectorAfter-noElectorAfter) != nil || !n.forlorn() {
		return ""
	}
	holder, now, err := n.electorLock(ctx)
	if err == nil && now == before {
		return "no elector heard, writes are not served: " + holder.LeaderID + " was the last one, and is gone; start it, or another netsy-elector, or use --with-elector"
	}
	if err != nil || wait.For(ctx, deafElectorAfter-silentElectorAfter) != nil || !n.forlorn() {
		return ""
	}
	return "the elector " + holder.LeaderID + " is at work and doesn't reach this node, writes are not served here: can it connect to NETSY_ADVERTISE_PEER? " +
		"Open " + strings.Join(n.o.AdvertisePeer, ", ") + " in the firewall, or name another address"
}

func (n *Node) electorLock(ctx context.Context) (leaderlock.Holder, objectstore.Version, error) {
	return leaderlock.ReadVersion(ctx, n.o.Store, bucket.ElectorLockKey, n.o.ClusterID)
}
