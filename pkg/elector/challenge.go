package elector

import (
	"context"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

const (
	// compareEvery is how often a waiting elector compares its connectivity with that of a suspect leader. Each comparison
	// costs two reads.
	compareEvery = 1500 * time.Millisecond
	// challengeAfter is how long the comparisons must favour the waiting elector. That gives the leader time to connect to a
	// node that has just started, and to record that in the lock.
	challengeAfter = 3 * time.Second
	// challengeAgainAfter is the pause after a failed write of a challenge.
	challengeAgainAfter = 350 * time.Millisecond
	// compareTimeout bounds one comparison or challenge, in case the bucket hangs.
	compareTimeout = 5 * time.Second
	// maxReached keeps the list of nodes within the size limit of the lock object.
	maxReached = 100
)

// connectivity returns the connectivity to record in the lock. It is nil until this elector leads and has discovered
// the nodes.
func (e *Elector) connectivity() *leaderlock.Connectivity {
	l := e.leader.Load()
	if l == nil {
		return nil
	}
	v := l.view()
	r := reachOf(&v.cluster, v.heard)
	if v.members.Seq == 0 || len(r.Nodes) > maxReached {
		return nil
	}
	return &r
}

// advantage is an unbroken run of comparisons that a waiting elector has won against one leader.
type advantage struct {
	over    leaderlock.Holder
	since   time.Time
	renewal string // the holder's last renewal at the first comparison
}

// watchLeader challenges a leader that is on the smaller side of a partition, until ctx ends.
func (e *Elector) watchLeader(ctx context.Context) {
	list := &nodeCache{list: e.reg.NewNodeList(), maxTTL: e.opt.DiscoverEvery}
	var ahead advantage
	for wait.ForTick(ctx, compareEvery) == nil {
		if !e.doubtsLeader(ctx) {
			ahead, list.ttl = advantage{}, 0
			continue
		}
		lock, own, err := e.compare(ctx, list)
		switch {
		case err != nil || lock.Connectivity == nil || !outreaches(own, *lock.Connectivity): // leaderlock already logs bucket errors
			ahead = advantage{}
		case ahead.over != lock.Holder:
			ahead = advantage{over: lock.Holder, since: time.Now(), renewal: lock.Renewal}
		case time.Since(ahead.since) < challengeAfter:
		case lock.Renewal == ahead.renewal: // the leader may be dead, and then its lock goes stale anyway
		default:
			e.challenge(ctx, lock, own)
		}
	}
}

// challenge asks the leader to hand over the lock. The write may collide with the leader's renewal of the lock, so it
// is retried for one renewal interval. Waiting for the next comparison would not help, because every comparison could
// coincide with a renewal.
func (e *Elector) challenge(ctx context.Context, lock leaderlock.Status, own leaderlock.Connectivity) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	leader, began := lock.Holder, time.Now()
	for lock.Holder == leader && lock.Connectivity != nil && outreaches(own, *lock.Connectivity) {
		err := e.lock.Challenge(ctx, lock)
		if err == nil {
			e.opt.Logger.Warn("the leading elector is cut off from nodes that this one reaches: asking it to hand over",
				"event", logevent.ElectorChallenged, "leader_id", lock.LeaderID, "leader_reaches", lock.Connectivity.Nodes, "reaches", own.Nodes)
			return
		}
		if time.Since(began) < leaderlock.DefaultRenewEvery {
			if wait.For(ctx, challengeAgainAfter) == nil {
				lock, err = leaderlock.ReadStatus(ctx, e.opt.Store, LockKey, e.opt.ClusterID)
			}
		}
		if err != nil {
			e.opt.Logger.Warn("can't ask the leading elector to hand over, trying again",
				"event", logevent.ElectorHeldUp, "leader_id", leader.LeaderID, "error", err)
			return
		}
	}
}

// doubtsLeader reports whether another elector leads, and that leader either doesn't answer this elector or can't reach
// a node that this elector can reach. It makes no request to the bucket.
func (e *Elector) doubtsLeader(ctx context.Context) bool {
	if e.lock.Leads() || e.lock.Holder().LeaderID == "" || e.Blocked() != nil || e.ability(ctx).standsAside() {
		return false
	}
	answer := e.asker.last.Load()
	if answer == nil {
		return true
	}
	var unheard []registry.Node
	for _, m := range answer.Members {
		if slices.Contains(answer.Unheard, m.NodeId) && len(m.PeerUrls) > 0 {
			unheard = append(unheard, registry.Node{NodeID: m.NodeId, PeerURLs: m.PeerUrls})
		}
	}
	return len(e.askEach(ctx, unheard)) > 0
}

// compare returns the lock, which records the leader's connectivity, and this elector's own connectivity. It reads the
// lock last, because a challenge is conditional on that version.
func (e *Elector) compare(ctx context.Context, list *nodeCache) (lock leaderlock.Status, own leaderlock.Connectivity, err error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	nodes, err := list.get(ctx)
	if err != nil {
		return lock, own, err
	}
	states := e.askEach(ctx, nodes)
	c, err := e.reg.Cluster(ctx)
	if err != nil {
		return lock, own, err
	}
	lock, err = leaderlock.ReadStatus(ctx, e.opt.Store, LockKey, e.opt.ClusterID)
	return lock, reachOf(&c, states), err
}

// nodeCache caches the list of registered nodes for increasing periods. A listing costs as much as twelve reads, and a
// blocked port can make a waiting elector compare its connectivity with the leader's indefinitely.
type nodeCache struct {
	list        *registry.NodeList
	nodes       []registry.Node
	listed      time.Time
	ttl, maxTTL time.Duration // the current and the maximum lifetime of the cached list
}

func (r *nodeCache) get(ctx context.Context) (_ []registry.Node, err error) {
	if time.Since(r.listed) >= r.ttl {
		if r.nodes, _, err = r.list.Refresh(ctx); err == nil {
			r.listed, r.ttl = time.Now(), min(r.ttl+compareEvery, r.maxTTL)
		}
	}
	return r.nodes, err
}
