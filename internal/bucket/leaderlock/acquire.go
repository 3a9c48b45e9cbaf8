package leaderlock

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// acquire waits until this process holds the lock. It returns the version that it wrote, the time at which it sent
// that write, and the time since which no other process can have acted as leader.
func (l *Lock) acquire(ctx context.Context) (s seen, sent, vacant time.Time, err error) {
	var w watch
	w.retire()
	for {
		now, err := l.look(ctx)
		switch {
		case ctx.Err() != nil:
			return seen{}, time.Time{}, time.Time{}, context.Cause(ctx)
		case hopeless(err):
			return seen{}, time.Time{}, time.Time{}, err
		case err != nil:
			l.o.Logger.Warn("can't read the leader lock, trying again", "event", logevent.LeaderLockUnreadable, "key", l.o.Key, "error", err)
		case l.own(now) && now.Challenger.Session != "":
			l.handOver(ctx, now)
		default:
			w.see(now, time.Now())
			if vacant, ok := l.free(now, &w, time.Now()); ok {
				w.retire()
				s, sent, err := l.changeHolder(ctx, now, l.o.LeaderID)
				if err == nil || ctx.Err() != nil || hopeless(err) {
					return s, sent, vacant, err
				}
				w.see(s, time.Now()) // the winner has no standby yet, so its timeout must count from now
				l.o.Logger.Info("did not get the leader lock", "event", logevent.LeaderLockMissed, "key", l.o.Key, "reason", err)
			}
		}
		if err := l.await(ctx, &w); err != nil {
			return seen{}, time.Time{}, time.Time{}, err
		}
	}
}

// await returns when it is time for the next look. As long as the holder, asked now
// and then, says that it leads, there is little to look for. When it stops saying so
// the lock is looked at, at once and then less and less often, and in any case when it goes stale.
func (l *Lock) await(ctx context.Context, w *watch) error {
	if w.challenger == l.session && l.untilFree(w) > 0 { // the holder hands over at its next renewal
		return wait.For(ctx, retryAfter)
	}
	h := l.Holder()
	if l.o.Ask == nil || h.LeaderID == "" || h.Address == "" {
		w.silent = 0
		return wait.For(ctx, l.pollAfter(w))
	}
	if h != w.asked { // the last holder's silence says nothing of this one
		w.asked, w.silent = h, 0
	}
	if w.silent > 0 {
		soon := askEvery / 8 << min(w.silent, 8)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.challenged:
			return nil
		case <-time.After(min(soon, l.pollAfter(w))):
		}
		w.silent++
		if l.ask(ctx, h, w) == nil {
			w.silent = 0
		}
		return nil
	}
	for begun := time.Now(); time.Since(begun) < pollEvery; {
		every := askEvery
		if w.shown != "" {
			every = touchEvery
		}
		if err := wait.For(ctx, every-rand.N(every/10)); err != nil {
			return err
		}
		if err := l.ask(ctx, h, w); err != nil {
			l.o.Logger.Debug("the leader doesn't say that it leads", "key", l.o.Key, "leader_id", h.LeaderID, "reason", err)
			w.silent = 1
			return nil
		}
	}
	return nil
}

// ask asks the holder. While it is silent, an answer isn't waited for beyond the moment in which the lock can be taken.
func (l *Lock) ask(ctx context.Context, h Holder, w *watch) error {
	timeout := time.Duration(askTimeout)
	if w.silent > 0 {
		timeout = min(timeout, l.untilFree(w))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a, err := l.o.Ask(ctx, h, Probe{Standby: w.name, Shown: w.shown})
	if err == nil {
		w.hear(a, time.Now())
	}
	return err
}

// untilFree is how long this process must leave the lock alone, as seen last, if the holder is gone; the whole timeout if it was never seen.
func (l *Lock) untilFree(w *watch) time.Duration {
	left := l.o.Timeout
	if !w.since.IsZero() {
		left -= time.Since(w.since)
	}
	if w.standsBy() && !w.answered.IsZero() {
		left = min(left, standbyTimeout-time.Since(w.answered))
	}
	return left
}

// free reports whether this process may try to take the lock as it was read just now, and since when nobody else acts as leader.
func (l *Lock) free(lock seen, w *watch, now time.Time) (vacant time.Time, ok bool) {
	absent, released := lock.version == "", lock.LeaderID == ""
	switch {
	case absent || released || l.own(lock):
		return now, true
	case w.standsBy() && mayTakeOver(now, w.answered):
		return w.answered.Add(touch), true
	case stale(now, w.since, l.o.Timeout):
		return w.since.Add(l.o.Timeout), true
	}
	return time.Time{}, false
}

// own reports whether only this process, or a dead predecessor on its data directory, can have acted under the lock.
func (l *Lock) own(lock seen) bool {
	return lock.Session == l.session || l.o.Sole && lock.LeaderID == l.o.LeaderID
}

// pollAfter is the time to the next look: the renewal interval with jitter, so
// that those who wait don't all ask at once, but not later than the lock as
// last seen can be taken.
func (l *Lock) pollAfter(w *watch) time.Duration {
	d := l.o.RenewEvery - rand.N(l.o.RenewEvery/10+1)
	if left := l.untilFree(w); left > 0 {
		d = min(d, left)
	}
	return d
}

// hopeless reports errors that trying again can't mend.
func hopeless(err error) bool {
	var damaged *DamagedError
	return errors.As(err, &damaged) || errors.Is(err, encryption.ErrKeyNeeded) || errors.Is(err, objectstore.ErrPermanent)
}

// look reads the lock. A missing lock is a seen without version.
func (l *Lock) look(ctx context.Context) (seen, error) {
	ctx, cancel := l.o.request(ctx)
	defer cancel()
	b, info, err := objectstore.ReadAll(ctx, l.o.Store, l.o.Key, maxSize)
	if errors.Is(err, objectstore.ErrNotFound) {
		l.note(Holder{})
		return seen{}, nil
	}
	if err != nil {
		return seen{}, fmt.Errorf("leaderlock: reading %s: %w", l.o.Key, err)
	}
	s, err := parse(b, info.Version, l.o.Key, l.o.ClusterID)
	if err != nil {
		return seen{}, err
	}
	if s.encrypted && l.o.Keys == nil {
		return seen{}, fmt.Errorf("leaderlock: %s: %w", l.o.Key, encryption.ErrKeyNeeded)
	}
	l.note(Holder{LeaderID: s.LeaderID, Address: s.Address})
	return s, nil
}

// Some stores refuse any write to an object for a second after the last one. These repeats outlast that second.
const (
	refusedRepeats = 6
	refusedEvery   = 200 * time.Millisecond
)

// changeHolder takes the lock for leader, or releases it if leader is empty. It returns the newest version that it knows,
// also with an error.
//
// It repeats a write that was refused or lost, because giving up can leave the lock unused for the whole timeout. Each
// repeat is conditional on the same version, so to the others it looks like one write that lands late. A version gets
// one series of repeats: if that fails, the store is down and not just busy.
func (l *Lock) changeHolder(ctx context.Context, from seen, leader string) (seen, time.Time, error) {
	for left := refusedRepeats; ; left-- {
		next, sent, err := l.swap(ctx, from, leader, "")
		if err == nil {
			return next, sent, nil
		}
		transient := objectstore.Retryable(err) || errors.Is(err, objectstore.ErrUnknownOutcome)
		// Another process may have won, or this one after all, if its client library retried. If the write lands after
		// this look, the next round finds it by its session.
		switch now, rerr := l.look(ctx); {
		case rerr != nil:
			err = fmt.Errorf("%w; reading it back: %w", err, rerr)
		case now.WriteID == next.WriteID:
			return now, sent, nil
		case now.version != from.version:
			return now, sent, err
		}
		if left == 0 {
			l.unwritable = &from.version
		}
		if !transient || l.unwritable != nil && *l.unwritable == from.version || wait.For(ctx, refusedEvery-time.Since(sent)) != nil {
			return from, sent, err
		}
	}
}

// swap writes the version after from in leader's name. On errors the write it
// tried is returned too, without version.
func (l *Lock) swap(ctx context.Context, from seen, leader, standby string) (seen, time.Time, error) {
	b := body{LeaderID: leader, Address: l.o.Address, Session: l.session, Standby: standby, HasKey: l.o.Keys != nil}
	if leader != "" && l.o.Connectivity != nil {
		b.Connectivity = l.o.Connectivity()
	}
	next, sent, err := l.write(ctx, from, b)
	if err == nil && leader == l.o.LeaderID {
		l.note(Holder{LeaderID: leader, Address: l.o.Address})
	}
	return next, sent, err
}

// write stores b as the version after from, and returns it with the time at which it was sent.
func (l *Lock) write(ctx context.Context, from seen, b body) (seen, time.Time, error) {
	b.ClusterID = encryption.MarkID(l.o.ClusterID, encryption.Encrypts(l.o.Keys))
	b.UpdatedAt, b.Seq, b.WriteID = time.Now().UTC().Round(0), from.Seq+1, newWriteID()
	next := seen{body: b}
	cond := objectstore.IfAbsent()
	if from.version != "" {
		cond = objectstore.IfMatch(from.version)
	}
	ctx, cancel := l.o.request(ctx)
	defer cancel()
	sent := time.Now()
	v, err := l.o.Store.Put(ctx, l.o.Key, next.encode(), cond)
	if err != nil {
		return next, sent, fmt.Errorf("leaderlock: writing %s: %w", l.o.Key, err)
	}
	next.version = v
	return next, sent, nil
}

// watch is what one who waits knows of the lock: its version, and since when it is known to have had it.
type watch struct {
	version objectstore.Version
	since   time.Time // zero: the lock was never looked at
	standby string    // whom that version names

	writeID    string // of that version
	challenger string // the session that has challenged it; "": none

	heard   string // the renewal that the holder named last
	heardAt time.Time

	name     string    // under which this process stands by; a new one after each try to take the lock, see retire
	shown    string    // the id of the last answer got under that name; "": none
	answered time.Time // when that was

	asked  Holder
	silent int // looks since the holder, asked, stopped saying that it leads
}

// hear takes in what a holder said at now: that it had renewed the lock before, by this write.
func (w *watch) hear(a Answer, now time.Time) {
	if a.Renewal != "" && a.Renewal != w.heard {
		w.heard, w.heardAt = a.Renewal, now
	}
	if a.ID != "" {
		w.shown, w.answered = a.ID, now
	}
}

// retire gives up the name under which this process stands by, before it tries to take the lock. The try may land
// late. A holder that went on hearing that name would take it for a sign that nobody had tried.
func (w *watch) retire() { w.name, w.shown, w.answered = newWriteID(), "", time.Time{} }

// standsBy reports whether the lock, as seen last, names this process.
func (w *watch) standsBy() bool { return w.name != "" && w.standby == w.name }

// see takes in a look that ended at now. A version that the holder named before was there then: as long
// as it is still there, the lock has had it since.
func (w *watch) see(v seen, now time.Time) {
	if !w.since.IsZero() && v.version == w.version {
		return
	}
	// A challenge is no renewal: the holder's right to act still dates from the version before it.
	if onlyChallenged := v.Challenger.Session != "" && v.Challenger.Of == w.writeID && !w.since.IsZero(); !onlyChallenged {
		w.since = now
	}
	w.version, w.writeID, w.standby, w.challenger = v.version, v.WriteID, v.Standby, v.Challenger.Session
	if v.WriteID != "" && v.WriteID == w.heard {
		w.since = w.heardAt
	}
}
