// Package leaderlock elects one of several processes as leader, using one object in object storage. It chooses the
// leading elector and the active compactor.
//
// The holder renews the object by compare-and-swap. Each waiter measures the time since the version last changed with
// its own monotonic clock, so wall clocks are never compared. A holder that fails to renew in time stops acting before
// any waiter may take over. The only assumption is that clocks run at about the same rate. The safety of writes does
// not depend on this lock, or on that assumption.
package leaderlock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Defaults for Options. A holder makes 24 requests a minute. If it dies, its deputy takes over after a second, or any
// other waiter after 6 s. The holder survives one failed or hanging renewal.
const (
	DefaultRenewEvery = 2500 * time.Millisecond
	DefaultTimeout    = 6 * time.Second // outlasts one failed or hanging renewal
)

// Waiters probe the holder every askEvery, or every touchEvery while they could become its
// deputy. They still read the lock every pollEvery, in case the holder answers but no longer renews.
const (
	askEvery   = time.Second
	touchEvery = 100 * time.Millisecond
	askTimeout = 500 * time.Millisecond // plus the round trip; a deputy needs two probes within deputyTimeout
	pollEvery  = 2 * time.Minute
)

// Options configures a Lock. Store, Key, ClusterID and LeaderID are required.
type Options struct {
	Store     objectstore.Store
	Key       string // the key of the lock object, such as leader/elector.json
	ClusterID string
	LeaderID  string // identifies this process among the contenders
	Address   string // where this process answers probes

	// Keys is the keyring of the process. If it is nil, the lock of an encrypted cluster is refused.
	Keys encryption.Keyring

	// Sole promises that no other live process has this LeaderID, because the id contains the incarnation of a data
	// directory that this process has locked. A lock held under this id then belongs to a dead predecessor, and is
	// taken immediately.
	Sole bool

	// Ask, if set, probes a holder. It returns the result of the holder's Lock.Answer, or an error if the holder is
	// unreachable or does not lead. Probes replace most reads of the lock, and let this process become the deputy.
	Ask func(context.Context, Holder, Probe) (Answer, error)

	// RoundTrip, if set, returns the distance to the holder, which extends the timeout of Ask.
	RoundTrip func() time.Duration

	// Connectivity returns the value to record with each renewal. If it is nil, or returns nil, the holder is never
	// challenged.
	Connectivity func() *Connectivity

	// Alone, if set, reports whether the holder knows of no other process that could want the lock. The lock may then go
	// quiet (quiet.go).
	Alone func() bool

	RenewEvery time.Duration // also the waiters' polling interval when they can't probe
	Timeout    time.Duration // time without a renewal after which waiters take over

	// Overstay lets the callback run for this much longer while renewals fail, unless they show a successor. It may then
	// run beside that successor, so this is only for a lock that avoids duplicate work. MayAct ignores it.
	Overstay time.Duration

	Logger hclog.Logger // optional
}

func (o *Options) complete() error {
	if o.RenewEvery == 0 {
		o.RenewEvery = DefaultRenewEvery
	}
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	switch {
	case o.Store == nil || o.Key == "" || o.ClusterID == "" || o.LeaderID == "":
		return errors.New("leaderlock: Store, Key, ClusterID and LeaderID are required")
	case o.RenewEvery <= 0 || o.Timeout < 2*o.RenewEvery:
		return fmt.Errorf("leaderlock: timeout %v must be at least twice the renewal interval %v, so that one lost renewal costs nothing", o.Timeout, o.RenewEvery)
	}
	return nil
}

var (
	// ErrLost is the cause with which a leader's context is cancelled when the lock may no longer be held.
	ErrLost = errors.New("leaderlock: the lock is lost")
	// errReturned is the cause after the lead function has returned.
	errReturned = errors.New("leaderlock: lead returned")
)

// Lock competes for one lock object. Only one call of Run may be active; the other methods are safe for concurrent use.
//
// Run alternates between waiting (acquire.go) and leading, during which it rewrites the object (renew.go). The lock
// changes hands in four ways:
//
//   - The holder releases it, and a waiter takes it without waiting for the timeout.
//   - The object stays unchanged for Options.Timeout, and a waiter replaces it.
//   - The holder stops answering its deputy, a waiter that the object names, which then takes over sooner (deputy.go).
//   - A waiter that reaches more of the cluster challenges the holder, which hands the lock over (challenge.go).
//
// A holder without rivals renews the object by reading it, until a waiter knocks (quiet.go).
//
// The holder counts its time from when it sent its last successful renewal, and a waiter from when it first saw that
// version, which is later. So the holder's time ends first. A paused process notices that late, so a leader asks MayAct
// just before it acts.
type Lock struct {
	o Options

	// session identifies this Lock's writes. If we find it while competing, the lock is left over from our previous
	// term, comes from a delayed write, or was handed over to us. In each case no process is acting under it.
	session string

	unwritable *objectstore.Version // the version on which changeHolder last exhausted its retries; only Run uses it

	challenged chan struct{} // capacity 1; wakes Run to read the lock after Challenge

	mu       sync.Mutex
	lastSent time.Time // when the last successful renewal was sent; zero if the lock is not held
	renewal  string    // the write id of the last successful renewal
	vacant   time.Time // see Vacant
	drained  bool      // see MarkDrained
	deputies deputies
	holder   Holder

	quiet       bool      // see IsQuiet
	lastCompany time.Time // when the term began, or the holder last knew of a rival
}

// New returns a Lock. Call Run to compete for it.
func New(o Options) (*Lock, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	return &Lock{o: o, session: newWriteID(), challenged: make(chan struct{}, 1)}, nil
}

// MayAct reports whether this process may act as leader now. No other does after Vacant. It checks the clock, because the leader's
// context is cancelled slightly too late if the process was paused. It can be false briefly while a silent deputy is
// being dropped.
func (l *Lock) MayAct() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	return mayAct(now, l.lastSent, limitOf(l.o.Timeout)) && l.deputies.sureFor(now, touch) > 0
}

// Leads reports whether this process has renewed the lock in time. Unlike MayAct, it ignores that the deputy may be
// taking over.
func (l *Lock) Leads() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return mayAct(time.Now(), l.lastSent, limitOf(l.o.Timeout))
}

// Vacant returns the time from which no other process acts as leader, which may be a moment in the
// future. The result is valid while MayAct is true. A drained lock does not advance it, because a leader asks only in
// order to wait out what its predecessors have granted.
func (l *Lock) Vacant() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.vacant
}

// MarkDrained records that nothing which this or an earlier holder has granted is still in use. Run's callback calls it
// last, when it can grant no more. If Run then releases the lock, the successor has nothing to wait out.
func (l *Lock) MarkDrained() { l.swapDrained(true) }

func (l *Lock) swapDrained(drained bool) (was bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, l.drained = l.drained, drained
	return was
}

// Holder returns the last known holder of the lock, or the zero value if there is none.
func (l *Lock) Holder() Holder {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holder
}

func (l *Lock) note(h Holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holder = h
}

// Run competes for the lock until ctx is cancelled. Each time it wins, it runs the callback and waits for it to return.
// The callback's context is cancelled with ErrLost when the lock may no longer be held, and Run then competes again.
//
// If the callback returns while the lock is held, Run releases the lock so that a successor needn't wait, and returns
// the callback's error. Run also returns permanent errors, such as denied access or a damaged lock.
func (l *Lock) Run(ctx context.Context, lead func(context.Context) error) error {
	for {
		s, sent, err := l.acquire(ctx)
		if err != nil {
			return err
		}
		lost, err := l.lead(ctx, s, sent, lead)
		if !lost {
			return err
		}
		l.o.Logger.Warn("leadership lost", "event", logevent.LeaderLockLost, "key", l.o.Key, "reason", err)
	}
}

// lead runs one term, and renews the lock meanwhile. If the lock was lost, err is the reason. Otherwise it is the
// callback's error.
func (l *Lock) lead(ctx context.Context, s seen, sent time.Time, lead func(context.Context) error) (lost bool, err error) {
	l.o.Logger.Info("leadership taken", "event", logevent.LeaderLockTaken, "key", l.o.Key, "leader_id", l.o.LeaderID)
	leadCtx, cancel := context.WithCancelCause(ctx)
	r := &renewal{l: l, held: s, cancel: cancel}
	r.renewed(sent)
	l.noteCompany()
	defer r.stop()
	renewCtx, stopRenewing := context.WithCancel(leadCtx)
	var wg sync.WaitGroup
	wg.Go(func() { r.loop(renewCtx) })

	err = lead(leadCtx)
	cause, drained := context.Cause(leadCtx), l.swapDrained(false)
	stopRenewing()
	wg.Wait()
	r.end(errReturned) // MayAct must be false before the lock is released
	if errors.Is(cause, ErrLost) {
		return true, cause
	}
	l.release(ctx, r, drained)
	return false, err
}
