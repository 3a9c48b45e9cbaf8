package elector

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/protocol"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/fitness"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// conditions holds the conditions of the nodes that are not fit, by node id. See internal/fitness.
type conditions = map[string]fitness.Condition

// assess compares the nodes by their last heartbeats. The caller holds mu.
func (l *leader) assess() conditions {
	silent := map[string]time.Duration{}
	for id, n := range l.nodes {
		if n.state == nil {
			silent[id] = time.Since(n.lastContact)
		}
	}
	return fitness.Judge(l.heard(), silent)
}

// contenders returns the fittest of the nodes that can win an election, given the promises in answers.
//
// This is a safety rule. A node can win only if enough promises come from nodes whose histories are no longer than its
// own. Those nodes need not be fit themselves. A longer history is passed over as if its node had not answered.
func contenders(d registry.Durability, answers []*peerpb.NodeState, conds conditions) []*peerpb.NodeState {
	return fittest(slices.DeleteFunc(electable(answers), func(s *peerpb.NodeState) bool {
		supporters := slices.DeleteFunc(slices.Clone(answers), func(other *peerpb.NodeState) bool { return tailOf(s).Less(tailOf(other)) })
		return !enough(d, answers, supporters)
	}), conds)
}

// prospects returns the fittest of the nodes that could win after adopting the longest history.
func prospects(d registry.Durability, answers []*peerpb.NodeState, conds conditions) []*peerpb.NodeState {
	if !enough(d, answers, answers) {
		return nil
	}
	return fittest(electable(answers), conds)
}

// enough reports whether the supporters' promises, which are among answers, allow an election.
func enough(d registry.Durability, answers, supporters []*peerpb.NodeState) bool {
	return quorum.EnoughPromises(d, refsOf(supporters)) && len(awaited(answers, supporters)) == 0
}

// fittest returns the nodes with the best grade.
func fittest(nodes []*peerpb.NodeState, conds conditions) (best []*peerpb.NodeState) {
	for _, s := range nodes {
		switch grade := conds[s.NodeId].Grade; {
		case len(best) == 0 || grade < conds[best[0].NodeId].Grade:
			best = []*peerpb.NodeState{s}
		case grade == conds[best[0].NodeId].Grade:
			best = append(best, s)
		}
	}
	return best
}

// hasSuccessor reports whether a node that is fitter than the Primary could win an election. An
// active Primary is deposed only if the election needs no node with a bad disk or network, because
// such a node might not promise, or not pass its records on. The argument adoption says whether the
// nodes can pass records on at all.
func hasSuccessor(c *registry.Cluster, heard []*peerpb.NodeState, conds conditions, adoption bool) bool {
	grade := conds[c.Primary.NodeID].Grade
	if slices.ContainsFunc(heard, func(s *peerpb.NodeState) bool { return activePrimary(s, c) }) {
		heard = slices.DeleteFunc(slices.Clone(heard), func(s *peerpb.NodeState) bool {
			own := conds[s.NodeId]
			reliable := adoption && own.Resource == fitness.Bucket && mayPromise(s) || own.Grade < grade && ineligible(s) == nil
			return !reliable || s.GetReadiness().GetCode() == "loading"
		})
	}
	next := prospects(c.Durability, heard, conds)
	return len(next) > 0 && conds[next[0].NodeId].Grade < grade
}

// outranked returns the Primary's condition if a fitter node could take over now, and otherwise the zero value. The
// caller holds mu.
func (l *leader) outranked(conds conditions) fitness.Condition {
	id := l.cluster.Primary.NodeID
	if n := l.nodes[id]; conds[id].Grade == fitness.Fit || n == nil || !isPrimary(n.state, &l.cluster) ||
		!l.replacements.allowed(time.Now()) || !hasSuccessor(&l.cluster, l.heard(), conds, l.allCan(protocol.CopyBeforeElection)) {
		return fitness.Condition{}
	}
	return conds[id]
}

// allCan reports whether all nodes that send heartbeats have the feature. The caller holds mu.
func (l *leader) allCan(f protocol.Feature) bool {
	for _, n := range l.nodes {
		if n.state != nil && !n.reg.Protocol.Can(f) {
			return false
		}
	}
	return true
}

const (
	firstReplacementPause   = 15 * time.Second
	longestReplacementPause = 10 * time.Minute
)

// replacements limits the rate at which unfit Primaries are replaced. Otherwise a fault that is caused by being
// Primary, such as overload, would move the role from node to node continually.
type replacements struct {
	last  time.Time
	pause time.Duration
}

func (r *replacements) allowed(now time.Time) bool { return now.Sub(r.last) >= r.pause }

func (r *replacements) made(now time.Time) {
	r.last, r.pause = now, min(max(2*r.pause, firstReplacementPause), longestReplacementPause)
}

// sawFitPrimary resets the pause between replacements if the Primary is fit after that pause has elapsed.
func (r *replacements) sawFitPrimary(now time.Time) {
	if r.allowed(now) {
		r.pause = 0
	}
}

// replacing records that an election is about to replace an unfit Primary.
func (l *leader) replacing(c fitness.Condition) {
	l.mu.Lock()
	l.replacements.made(time.Now())
	id := l.cluster.Primary.NodeID
	l.mu.Unlock()
	why := []any{"node_id", id, "resource", c.Resource, "reason", c.Reason}
	if c.Resource == fitness.Network {
		l.e.opt.Logger.With(why...).Warn("replacing a Primary that is cut off from most nodes: check its firewall and its advertised peer address",
			"event", logevent.PrimaryOutOfReach)
		return
	}
	l.e.opt.Logger.With(why...).Warn("replacing an unfit Primary", "event", logevent.PrimaryUnfit)
}

const (
	// vacancyLimit is how long an elector on an unfit machine leaves a vacant lock to the others.
	vacancyLimit = 5 * time.Second
	// lastResortFor is how long an elector on an unfit machine competes for the lock after vacancyLimit has passed,
	// before it withdraws again.
	lastResortFor = time.Minute
)

var errUnfitMachine = errors.New("the network or the bucket works better on other machines")

// shouldStandAside reports whether the elector in a node's process should leave the lock to other electors, because the
// node is unfit. Such an elector may be able to renew the lock, and yet unable to hold an election. A faulty disk
// doesn't count, because the elector doesn't use the disk.
func shouldStandAside(own *peerpb.Vitals) bool {
	return own.GetUnfit() != nil && own.Unfit.Resource != string(fitness.Disk) && time.Duration(own.UnheardNanos) < vacancyLimit
}

// ownState returns the state of the node in this elector's process, or nil.
func (e *Elector) ownState(ctx context.Context) *peerpb.NodeState {
	if e.opt.OwnNode == nil {
		return nil
	}
	s, _ := e.opt.OwnNode.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	return s
}

// whileFit waits until shouldStandAside is false, and then runs the given function. It cancels the function's context
// when shouldStandAside becomes true.
func (e *Elector) whileFit(ctx context.Context, compete func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	await := func(aside bool) *peerpb.Vitals {
		for {
			if v := e.ownState(ctx).GetVitals(); shouldStandAside(v) == aside || wait.ForTick(ctx, e.opt.RetryEvery) != nil {
				return v
			}
		}
	}
	lastResort := await(false).GetUnfit() != nil
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	wg.Go(func() {
		if lastResort {
			_ = wait.For(ctx, lastResortFor)
		}
		await(true)
		cancel(errUnfitMachine)
	})
	err := compete(ctx)
	return cmp.Or(context.Cause(ctx), err)
}
