package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/sleep"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// keepEvery is the pause between two judgements. They make requests only while the node is in trouble.
	keepEvery = 2 * time.Second
	// cutOffAfter is longer than an elector takes to find a new node, and than the larger side of a partition takes to lead.
	cutOffAfter = 30 * time.Second
)

// codeCutOff is /keepz's code for a node that the working cluster can't use.
const codeCutOff Code = "cut_off"

// standing is what /keepz is judged by.
type standing struct {
	self     registry.NodeRef
	tail     record.Revision
	ready    Readiness
	isolated bool // it has no Primary, and either no elector reaches it or it can't reach the Primary

	cluster *registry.Cluster // read just now; nil: the bucket fails, or contradicts the node's history
	leftOut time.Duration     // how long another node has served as Primary while this one was isolated
}

// whyReplace is the rule of /keepz. It returns why the machine should be replaced, or the zero value to keep it.
// Replacing destroys the disk, so in doubt the machine stays.
func whyReplace(s standing) Readied {
	switch {
	case s.cluster == nil || mayHoldOnlyCopy(s.cluster, s.self, s.tail):
		return Readied{}
	case s.ready.Code == CodeDisk:
		return Readied{Code: CodeDisk, Reason: s.ready.Reason}
	case s.isolated && s.leftOut >= cutOffAfter:
		return Readied{Code: codeCutOff, Reason: "the cluster works without this node, which is cut off from it: " + s.ready.Reason}
	}
	return Readied{}
}

// mayHoldOnlyCopy reports whether a disk whose records end at tail may have an acknowledged write that the object log
// lacks. That is true of a voter, and of a node that was given up in an accepted loss and has not rejoined.
func mayHoldOnlyCopy(c *registry.Cluster, self registry.NodeRef, tail record.Revision) bool {
	lone := c.Durability.Local
	return quorum.Needs(c.Durability, self) || lone != nil && lone.Node == self || c.Loss.After < tail && tail <= c.Loss.Until
}

// keeper keeps the answer of /keepz up to date, so that the probe waits for neither the disk nor the bucket.
type keeper struct {
	replace atomic.Pointer[Readied] // nil: keep the machine

	// Of run alone.
	leftOutSince time.Time           // zero: the node isn't left out
	lock         objectstore.Version // of the electors' lock, as last read
	renewed      time.Time           // when that version was first read
}

// run judges until ctx ends. look returns what the node knows without the bucket.
func (k *keeper) run(ctx context.Context, o *Options, reg *registry.Registry, look func(context.Context) standing) {
	defer k.replace.Store(nil) // a stopping node's exit status tells the rest
	for sleep.For(ctx, keepEvery) == nil {
		s, works := look(ctx), false
		if (s.isolated || s.ready.Code == CodeDisk) && !o.Reach.Away().Lasts() {
			read, cancel := context.WithTimeout(ctx, storageTimeout)
			if c, err := reg.Cluster(read); err == nil {
				s.cluster, works = &c, s.isolated && c.Primary != s.self && k.clusterWorks(read, o)
			}
			cancel()
		}
		switch {
		case !works:
			k.leftOutSince = time.Time{}
		case k.leftOutSince.IsZero():
			k.leftOutSince = time.Now()
		default:
			s.leftOut = time.Since(k.leftOutSince)
		}
		if why := whyReplace(s); why.Code != "" {
			k.replace.Store(&why)
		} else {
			k.replace.Store(nil)
		}
	}
}

// clusterWorks reports whether an elector is renewing its lock, and says there that it hears an active Primary.
func (k *keeper) clusterWorks(ctx context.Context, o *Options) bool {
	lock, err := leaderlock.ReadStatus(ctx, o.Store, bucket.ElectorLockKey, o.ClusterID)
	if err != nil {
		return false
	}
	if lock.Version != k.lock {
		k.lock, k.renewed = lock.Version, time.Now()
	}
	return lock.Reach != nil && lock.Reach.Serving && time.Since(k.renewed) < leaderlock.DefaultTimeout
}

// standing returns the part of the node's standing that needs no request to the bucket.
func (n *Node) standing(ctx context.Context) standing {
	s := standing{self: n.ref(), tail: n.mvcc.Tail().Revision, ready: n.Readiness()}
	switch s.ready.Code {
	case CodeNoElector, CodeNoPrimary:
		s.isolated = !n.recentContact()
	case CodeFollowing: // also the code of a node between two attempts to load, whose successor would do no better
		l, address, ok := n.toFollow()
		primary := registry.Node{NodeID: l.primary.NodeID, PeerURLs: []string{"https://" + address}}
		s.isolated = !n.recentContact() || ok && n.answer(ctx, primary) == nil
	}
	return s
}
