package elector

import (
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// The leader replaces a Primary that most nodes can't reach by shunning it: it closes its own connection to that node.
// The election that follows is the usual one for a Primary that doesn't answer, so it needs no safety rule of its own.

const (
	// shunAfter is how long most nodes must fail to connect to an active Primary. They retry at least once a second.
	shunAfter = 6 * time.Second
	// shunFor is how long the election may take once the read leases have expired. Then the old Primary is better than none.
	shunFor = 8 * time.Second
)

var errShunned = errors.New("most nodes can't connect to this Primary, so another one is elected")

// shunning is a conn's record of whether other nodes reach its node. leader.mu guards it.
type shunning struct {
	since time.Time    // since when the node has been a Primary that is out of reach; zero: it isn't
	epoch record.Epoch // in which it was shunned; 0: it never was, or has followed another Primary since
	until time.Time
}

// checkReachable returns errShunned if the node, whose heartbeat has just arrived, is to be replaced as Primary. mu is held.
func (c *conn) checkReachable(now time.Time) error {
	l := c.o
	replaced := func(id string) bool { return l.nodes[id].shun.epoch != 0 }
	switch {
	case c.state.PrimaryState == peerpb.PrimaryState_PRIMARY_STATE_REPLICA && c.state.GetReadiness().GetCode() == "ok":
		c.shun = shunning{}
	case !activePrimary(c.state, &l.cluster) || !outOfReach(&l.cluster, l.heard(), replaced):
		c.shun.since = time.Time{}
	case c.shun.since.IsZero():
		c.shun.since = now
	case now.Sub(c.shun.since) >= shunAfter:
		c.shun = shunning{epoch: l.cluster.Epoch, until: now.Add(l.leases.left(now) + shunFor)}
		l.e.opt.Logger.Warn(errShunned.Error()+": check its firewall and its advertised peer address",
			"event", logevent.PrimaryOutOfReach, "node_id", c.id, "address", c.reg.PeerAddress())
		return errShunned
	}
	return nil
}

// shunned reports whether the leader must stay away from the node for now.
func (c *conn) shunned() bool {
	c.o.mu.Lock()
	defer c.o.mu.Unlock()
	return c.shun.epoch == c.o.cluster.Epoch && time.Now().Before(c.shun.until)
}
