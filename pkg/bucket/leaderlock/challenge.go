package leaderlock

import (
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
)

// A holder that is cut off from its peers can still renew the lock, so no timeout ever replaces it. Instead it records
// its Connectivity with each renewal, and a better connected process challenges it:
//
//   1. The challenger adds its name to the lock. The holder does not change, and the challenger gains no right to act.
//   2. The holder's next renewal fails, which ends its term.
//   3. The holder, which no longer acts, transfers the lock to the challenger's session.
//
// If either process dies in between, the lock goes stale as usual. Earlier releases record no connectivity, so they are
// never challenged.

// Connectivity is the part of the cluster that an elector can talk to.
type Connectivity struct {
	Nodes    []string `json:"nodes"`     // ids of the nodes that answer and could be elected
	Serving  bool     `json:"serving"`   // the Primary is in Nodes, and is active
	CanElect bool     `json:"can_elect"` // the listed nodes are enough for an election
}

// challenger is a waiting process that has asked for the lock.
type challenger struct {
	LeaderID string `json:"leader_id"`
	Address  string `json:"address"`
	Session  string `json:"session"`
	Of       string `json:"of"` // write id of the version that the challenge replaced
}

// Challenge asks the holder to hand the lock over to this process, whose Run then takes it. It fails if the lock has
// changed since s was read.
func (l *Lock) Challenge(ctx context.Context, s Status) error {
	if s.Connectivity == nil {
		return errors.New("leaderlock: the holder does not accept challenges")
	}
	if s.Quiet { // waiters count a challenged lock's timeout from the version before, which for a quiet one is too early
		return errors.New("leaderlock: a quiet lock can be challenged only after a knock")
	}
	next := s.seen.body
	next.Standby, next.Connectivity, next.KnockOn = "", nil, ""
	next.Challenger = challenger{LeaderID: l.o.LeaderID, Address: l.o.Address, Session: l.session, Of: next.WriteID}
	_, _, err := l.write(ctx, s.seen, next)
	select {
	case l.challenged <- struct{}{}:
	default:
	}
	return err
}

// handOver transfers a challenged lock to the challenger. This process must have stopped acting as leader. A failure is
// retried after the next read of the lock.
func (l *Lock) handOver(ctx context.Context, from seen) {
	l.awaitVacant()
	to := from.Challenger
	if _, _, err := l.write(ctx, from, body{LeaderID: to.LeaderID, Address: to.Address, Session: to.Session, HasKey: from.HasKey}); err != nil {
		l.o.Logger.Info("leader lock not handed over", "event", logevent.LeaderLockNotReleased, "key", l.o.Key, "reason", err)
		return
	}
	l.note(Holder{LeaderID: to.LeaderID, Address: to.Address})
	l.o.Logger.Warn("handed the leadership to an elector that reaches more of the cluster: check this machine's network",
		"event", logevent.LeaderLockHandedOver, "key", l.o.Key, "leader_id", to.LeaderID)
	// If the challenger has died, the first process to see this write takes the lock when it goes stale. This process
	// is cut off, so it lets the others read first.
	_ = wait.For(ctx, l.o.RenewEvery+2*askTimeout) // the caller checks ctx
}
