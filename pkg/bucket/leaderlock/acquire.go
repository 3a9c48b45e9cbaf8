package leaderlock

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// acquire waits until this process holds the lock. It returns the version that it wrote, and the time at which it
// sent that write.
func (l *Lock) acquire(ctx context.Context) (s seen, sent time.Time, err error) {
	w := watch{session: l.session}
	w.resetName()
	for {
		now, err := l.read(ctx)
		if err == nil && now.Quiet && !l.own(now) {
			now, err = l.knock(ctx, now)
		}
		switch {
		case ctx.Err() != nil:
			return seen{}, time.Time{}, context.Cause(ctx)
		case isPermanent(err):
			return seen{}, time.Time{}, err
		case err != nil:
			l.o.Logger.Warn("can't check the leader lock, trying again", "event", logevent.LeaderLockUnreadable, "key", l.o.Key, "error", err)
		case l.own(now) && now.Challenger.Session != "":
			l.handOver(ctx, now)
		default:
			w.recordRead(now, time.Now())
			if vacant, ok := l.free(now, &w, time.Now()); ok {
				w.resetName()
				l.noteVacant(vacant)
				s, sent, err := l.changeHolder(ctx, now, l.holding())
				if err == nil || isPermanent(err) {
					return s, sent, err
				}
				if ctx.Err() != nil {
					return seen{}, time.Time{}, context.Cause(ctx)
				}
				w.recordRead(s, time.Now()) // the winner has no deputy yet, so its timeout must count from now
				l.o.Logger.Info("did not get the leader lock", "event", logevent.LeaderLockMissed, "key", l.o.Key, "reason", err)
			}
		}
		if err := l.await(ctx, &w); err != nil {
			return seen{}, time.Time{}, err
		}
	}
}

// await waits until the lock should be read again. While the holder answers probes, that is rarely necessary. Once it
// stops answering, the lock is read immediately, then with exponential backoff, and at the latest when it becomes
// stale.
func (l *Lock) await(ctx context.Context, w *watch) error {
	if left := l.untilFree(w); w.challenger == l.session && left > 0 { // the holder hands over at its next renewal
		return wait.For(ctx, min(retryAfter, left))
	}
	h := l.Holder()
	if l.o.Ask == nil || h.LeaderID == "" || h.Address == "" {
		w.silent = 0
		return wait.For(ctx, l.pollAfter(w))
	}
	if h != w.asked { // a new holder resets the backoff
		w.asked, w.silent, w.last = h, 0, Answer{}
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
		if err := wait.For(ctx, w.pause()); err != nil {
			return err
		}
		if err := l.ask(ctx, h, w); err != nil {
			l.o.Logger.Debug("the leader did not answer a probe", "key", l.o.Key, "leader_id", h.LeaderID, "reason", err)
			w.silent = 1
			return nil
		}
	}
	return nil
}

// ask probes the holder. If the holder is already silent, the probe times out no later than when the lock can be taken.
func (l *Lock) ask(ctx context.Context, h Holder, w *watch) error {
	timeout := time.Duration(askTimeout)
	if l.o.RoundTrip != nil {
		timeout += l.o.RoundTrip()
	}
	if w.silent > 0 {
		timeout = min(timeout, l.untilFree(w))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	sent := time.Now()
	a, err := l.o.Ask(ctx, h, Probe{Standby: w.name, Shown: w.shown})
	w.gone = errors.Is(err, ErrHolderGone)
	if err == nil {
		w.recordAnswer(a, time.Now())
		w.recordRoundTrip(time.Since(sent))
	}
	return err
}

// untilFree returns the time until this process may take the lock, assuming that the holder is dead. It returns the
// full timeout if the lock has not been read yet.
func (l *Lock) untilFree(w *watch) time.Duration {
	left := l.o.Timeout
	if !w.since.IsZero() {
		left -= time.Since(w.since)
	}
	if w.isDeputy() && !w.answered.IsZero() {
		left = min(left, deputyTimeout+extraOf(w.name)-time.Since(w.answered))
	}
	return left
}

// free reports whether this process may try to take the lock that it has just read. It also returns the time since
// which no other process can have acted as leader, or the zero time if nothing that one did is still in effect.
func (l *Lock) free(lock seen, w *watch, now time.Time) (vacant time.Time, ok bool) {
	absent, released := lock.version == "", lock.LeaderID == ""
	early := w.gone && !isFar(w.name) // by at most touch, which a restarted process allows for
	switch {
	case released && lock.Drained:
		return time.Time{}, true
	case absent || released || lock.Session == l.session:
		return now, true
	case l.own(lock): // the predecessor may have taken the lock early, just before it died
		return now.Add(touch), true
	case lock.Quiet: // its holder may have renewed it a moment ago, however old it is
		return time.Time{}, false
	case w.isDeputy() && !w.answered.IsZero() && (early || mayTakeOver(w.name, now, w.answered)):
		return w.answered.Add(touch + extraOf(w.name)), true
	case stale(now, w.since, l.o.Timeout):
		return w.since.Add(l.o.Timeout), true
	}
	return time.Time{}, false
}

// noteVacant records the result of free. An earlier attempt may have taken effect, so its time holds too.
func (l *Lock) noteVacant(vacant time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if vacant.After(l.vacant) {
		l.vacant = vacant
	}
}

// awaitVacant must precede giving the lock up, because the next holder assumes that nobody acts.
func (l *Lock) awaitVacant() { time.Sleep(time.Until(l.Vacant())) }

// own reports whether only this process, or a dead predecessor on its data directory, can have acted under the lock.
func (l *Lock) own(lock seen) bool {
	return lock.Session == l.session || (l.o.Sole && lock.LeaderID == l.o.LeaderID)
}

// pollAfter returns the delay before the next read of the lock: the renewal interval, with jitter to spread out the
// waiters, but no more than untilFree.
func (l *Lock) pollAfter(w *watch) time.Duration {
	d := l.o.RenewEvery - rand.N(l.o.RenewEvery/10+1)
	if left := l.untilFree(w); left > 0 {
		d = min(d, left)
	}
	return d
}

// isPermanent reports whether retrying after err is pointless.
func isPermanent(err error) bool {
	var damaged *DamagedError
	return errors.As(err, &damaged) || errors.Is(err, encryption.ErrKeyNeeded) || errors.Is(err, objectstore.ErrPermanent)
}

// read reads the lock. If the object is missing, the result has no version.
func (l *Lock) read(ctx context.Context) (seen, error) {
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

// Some stores reject writes to an object for one second after each write. Together, these retries take longer than that
// second.
const (
	refusedRepeats = 6
	refusedEvery   = 200 * time.Millisecond
)

// changeHolder takes or releases the lock, by writing b. It returns the newest version that it knows, even with an error.
//
// It retries a throttled or lost write, because giving up can leave the lock unused for the whole timeout. Each retry
// is conditional on the same version, so other processes see at most one delayed write. Each version gets only one
// series of retries: if that series fails, the store is down and not just busy.
func (l *Lock) changeHolder(ctx context.Context, from seen, b body) (seen, time.Time, error) {
	for left := refusedRepeats; ; left-- {
		next, sent, err := l.swap(ctx, from, b)
		if err == nil {
			return next, sent, nil
		}
		transient := objectstore.Retryable(err) || errors.Is(err, objectstore.ErrUnknownOutcome)
		// Read the lock to find the winner. It may be another process, or this process if the client library retried
		// our write. If our write takes effect after this read, the next round recognizes the write by its session.
		switch now, rerr := l.read(ctx); {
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
		isUnwritable := l.unwritable != nil && *l.unwritable == from.version
		if !transient || isUnwritable {
			return from, sent, err
		}
		if wait.For(ctx, refusedEvery-time.Since(sent)) != nil {
			return from, sent, err
		}
	}
}

// holding returns the contents of a lock that this process holds.
func (l *Lock) holding() body {
	b := l.releasing(false)
	b.LeaderID = l.o.LeaderID
	if l.o.Connectivity != nil {
		b.Connectivity = l.o.Connectivity()
	}
	return b
}

// releasing returns the contents of a lock that this process has released.
func (l *Lock) releasing(drained bool) body {
	return body{Address: l.o.Address, Session: l.session, HasKey: l.o.Keys != nil, Protocol: protocol.Current, Drained: drained}
}

// swap is like write, and notes when this process has become the holder. On error it returns the attempted contents,
// without a version.
func (l *Lock) swap(ctx context.Context, from seen, b body) (seen, time.Time, error) {
	next, sent, err := l.write(ctx, from, b)
	if err == nil && b.LeaderID != "" {
		l.note(Holder{LeaderID: b.LeaderID, Address: b.Address})
	}
	return next, sent, err
}

// write stores b as the successor of the given version. It returns the new version, and the time at which the write was
// sent.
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

// watch is a waiting process's view of the lock and its holder.
type watch struct {
	session string // of this process

	version objectstore.Version
	since   time.Time // when the holder's timeout began, as far as this process knows; zero before the first read
	deputy  string    // the deputy named in the last version read

	writeID    string // the write id of the last version read
	challenger string // the challenger's session, if any

	heard   string // write id of the last renewal that the holder reported
	heardAt time.Time

	name     string    // this process's name as deputy; see resetName
	shown    string    // id of the last answer received under the current deputy name, if any
	answered time.Time // when the last answer arrived

	last Answer // the current holder's last answer
	gone bool   // the last probe failed with ErrHolderGone

	slow int // consecutive round trips above farAbove

	asked  Holder
	silent int // reads of the lock since the holder stopped answering
}

// recordAnswer records the holder's answer to a probe, and the time at which it arrived.
func (w *watch) recordAnswer(a Answer, now time.Time) {
	if a.Renewal != "" && a.Renewal != w.heard {
		w.heard, w.heardAt = a.Renewal, now
	}
	if a.ID != "" {
		w.shown, w.answered = a.ID, now
	}
	w.last = a
}

// recordRoundTrip changes the name if it doesn't suit the distance. One slow probe proves nothing,
// because it may have opened the connection.
func (w *watch) recordRoundTrip(d time.Duration) {
	near := d <= farAbove || w.last.IsStandby // the holder delays a near deputy's answers
	if isFar(w.name) {
		near = d <= farAbove*2/3 // so that a link at the limit doesn't flap
	}
	w.slow++
	if near {
		w.slow = 0
	}
	if w.far() != isFar(w.name) {
		w.resetName()
	}
}

func (w *watch) far() bool { return w.slow >= 2 }

// pause returns the time between an answer and the next probe.
func (w *watch) pause() time.Duration {
	switch {
	case w.last.IsStandby:
		return 0
	case (w.shown != "" || w.last.ID != "") && !w.last.OtherStandby:
		return touchEvery - rand.N(touchEvery/10)
	}
	return wait.UntilTick(askEvery)
}

// resetName picks a new deputy name before an attempt to take the lock. The attempt may take effect late, and further
// probes under the old name would assure the holder that no attempt was made.
func (w *watch) resetName() {
	w.name, w.shown, w.answered = newWriteID(), "", time.Time{}
	if w.far() {
		w.name = farPrefix + w.name
	}
}

// isDeputy reports whether the last version read names this process as deputy.
func (w *watch) isDeputy() bool { return w.name != "" && w.deputy == w.name }

// recordRead records a read of the lock that finished at the given time. If the holder has already reported this
// version in an answer, the timeout counts from that answer.
func (w *watch) recordRead(v seen, now time.Time) {
	if !w.since.IsZero() && v.version == w.version {
		return
	}
	// A challenge is not a renewal: the holder's right to act still dates from the previous version.
	if onlyChallenged := v.Challenger.Session != "" && v.Challenger.Of == w.writeID && !w.since.IsZero(); !onlyChallenged {
		w.since = now
	}
	w.version, w.writeID, w.deputy, w.challenger = v.version, v.WriteID, v.Standby, v.Challenger.Session
	if v.WriteID != "" && v.WriteID == w.heard {
		w.since = w.heardAt
	}
	// A holder that can't read the challenge answers probes until its term expires, and the challenger reads the lock only then.
	// Other waiters must not get this head start. They may be on the holder's side of a partition, and would take the lock first.
	ownChallenge := v.Challenger.Session != "" && v.Challenger.Session == w.session
	if ownChallenge && v.Challenger.Of == w.heard && w.heardAt.Before(w.since) {
		w.since = w.heardAt
	}
}
