package elector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

const (
	// blindLimit is how long a leader that needs an election may fail to read the bucket.
	blindLimit = 8 * time.Second
	// vacancyLimit is how long an elector on an unfit machine leaves a vacant lock to the others.
	vacancyLimit = 5 * time.Second
	// lastResortFor is how long it then competes for the lock, before it withdraws again.
	lastResortFor = time.Minute
)

var errStandsAside = errors.New("another elector should lead")

// ability is the input of lockRules: the evidence on whether this elector could hold an election.
type ability struct {
	own       *peerpb.Vitals // of the node in the same process, if there is one
	blindFor  time.Duration  // how long the leader's polls have failed, if an election is due
	pollErr   error          // the last of those failures
	steppedIn bool           // the elector began to compete although it was unfit, less than lastResortFor ago
}

func (s ability) standsAside() bool { return lockRules.decide(s) == giveWay }
func (s ability) blind() bool       { return s.blindFor >= blindLimit }

func (s ability) lastResort() bool {
	return s.steppedIn || time.Duration(s.own.GetUnheardNanos()) >= vacancyLimit
}

func (s ability) unfit() bool {
	return s.own.GetUnfit() != nil && s.own.Unfit.Resource != string(fitness.Disk)
}

func (s ability) reason() error {
	if s.blind() {
		return fmt.Errorf("%w: an election is due, and this elector can't read the bucket: %v", errStandsAside, s.pollErr)
	}
	return fmt.Errorf("%w: the network or the bucket works better on other machines", errStandsAside)
}

func (e *Elector) ability(ctx context.Context) ability {
	return ability{own: e.ownState(ctx).GetVitals()}
}

// ownState returns the state of the node in this elector's process, or nil.
func (e *Elector) ownState(ctx context.Context) *peerpb.NodeState {
	if e.opt.OwnNode == nil {
		return nil
	}
	s, _ := e.opt.OwnNode.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	return s
}

// competeWhileAble waits until lockRules let this elector compete for the lock, and competes until they don't.
func (e *Elector) competeWhileAble(ctx context.Context) error {
	first := e.ability(ctx)
	for first.standsAside() {
		if wait.ForTick(ctx, e.opt.RetryEvery) != nil {
			break
		}
		first = e.ability(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	wg.Go(func() { cancel(e.watchAbility(ctx, first.own.GetUnfit() != nil)) })
	err := e.compete(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

// watchAbility returns errStandsAside as soon as lockRules say so, or nil when ctx ends.
func (e *Elector) watchAbility(ctx context.Context, beganUnfit bool) error {
	for began := time.Now(); ; {
		var s ability
		select {
		case <-ctx.Done():
			return nil
		case <-wait.Tick(e.opt.RetryEvery):
		case s = <-e.failedPolls:
		}
		s.own = e.ownState(ctx).GetVitals()
		s.steppedIn = beganUnfit && time.Since(began) < lastResortFor
		if s.standsAside() {
			return s.reason()
		}
	}
}
