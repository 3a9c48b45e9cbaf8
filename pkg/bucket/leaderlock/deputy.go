package leaderlock

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

// The lock may name one waiter as deputy. Stored and released names call it the standby. The deputy doesn't wait for the full timeout: it takes the lock once the
// holder has not answered its probes for deputyTimeout. In return, the holder acts only while it knows that the
// deputy has received an answer recently. The constant touch is the maximum age of that answer.
//
// To provide that knowledge, each answer has an id, which the next probe echoes. However long the probe was delayed,
// the deputy must have received the echoed answer after the holder sent it. test/model/lock checks these rules, and
// shows why each is needed.
const (
	touch         = 500 * time.Millisecond // allows four lost or late probes
	deputyTimeout = time.Second            // exceeds the constant touch, so that a briefly slow holder can drop its deputy first
	holdEvery     = touch / 2              // see deputies.holdFor
)

// Contact takes two round trips, so a distant waiter needs longer times. It asks for them with its
// name, which binds both sides. A holder that ignores the prefix only stops acting sooner.
const (
	farPrefix = "far-"
	farAbove  = 120 * time.Millisecond  // the round trip
	farExtra  = 1500 * time.Millisecond // allows a round trip of 800 ms
)

func isFar(name string) bool { return strings.HasPrefix(name, farPrefix) }

// extraOf returns what is added to touch and deputyTimeout for the deputy with this name.
func extraOf(name string) time.Duration {
	if isFar(name) {
		return farExtra
	}
	return 0
}

// ErrHolderGone is the error of a probe that has found the holder's process gone. A near deputy then
// doesn't wait for deputyTimeout. If the holder is alive after all, it may act until Lock.Vacant.
var ErrHolderGone = errors.New("leaderlock: the holder is gone")

// Probe is a waiter's request to the holder.
type Probe struct {
	Standby string // the waiter's name as deputy
	Shown   string // id of the last answer received under this name, if any
}

// Answer is the response to a Probe. By answering, the holder confirms that it leads.
type Answer struct {
	Renewal string // write id of the last successful renewal; may be empty
	ID      string // empty from earlier releases, which don't support deputies

	IsStandby    bool // the waiter is the deputy, and should probe again at once
	OtherStandby bool // another waiter is the deputy, so this one need not stay in close contact
}

// waiter is the holder's view of one waiting process.
type waiter struct {
	id     string    // id of the last answer sent
	given  time.Time // when that answer was sent
	shown  time.Time // when the newest echoed answer was sent; zero if there is none
	steady time.Time // start of the current period of unbroken contact
	lapsed bool      // contact has been lost at least once
}

// inTouch returns how much longer a deputy counts as in contact. The argument shown is when the holder sent the newest
// answer that the deputy has echoed. Contact lasts for limitOf(touch) from that time.
func inTouch(name string, now, shown time.Time) time.Duration {
	if shown.IsZero() {
		return 0
	}
	return max(limitOf(touch+extraOf(name))-elapsed(shown, now), 0)
}

// mayTakeOver reports whether the named deputy may take the lock, given when it received its last answer.
func mayTakeOver(name string, now, answered time.Time) bool {
	return stale(now, answered, deputyTimeout+extraOf(name))
}

// deputies is the holder's view of all waiters. Lock.mu guards it.
type deputies struct {
	waiters map[string]*waiter
	named   []string // the deputies named in the last confirmed version of the lock, or in any version sent since
}

// ask records a probe, and returns the id for its answer.
func (s *deputies) ask(q Probe, now time.Time) string {
	w := s.waiters[q.Standby]
	if w == nil {
		for name, w := range s.waiters { // forget waiters that have left or changed their names
			if elapsed(w.given, now) > DefaultTimeout {
				delete(s.waiters, name)
			}
		}
		if s.waiters == nil {
			s.waiters = map[string]*waiter{}
		}
		w = &waiter{}
		s.waiters[q.Standby] = w
	}
	w.echo(q, now)
	w.id, w.given = newWriteID(), now
	return w.id
}

// echo reports whether q echoes the last answer, and then records that contact.
func (w *waiter) echo(q Probe, now time.Time) bool {
	if q.Shown == "" || q.Shown != w.id {
		return false
	}
	if inTouch(q.Standby, now, w.shown) == 0 {
		w.steady, w.lapsed = now, !w.shown.IsZero()
	}
	w.shown = w.given
	return true
}

// sureFor returns for how long no deputy can take the lock, capped at the given duration.
func (s *deputies) sureFor(now time.Time, most time.Duration) time.Duration {
	for _, name := range s.named {
		w := s.waiters[name]
		if w == nil {
			return 0
		}
		most = min(most, inTouch(name, now, w.shown))
	}
	return most
}

// name picks the deputy for the next version of the lock, or "" if there is none. The deputy counts as named
// immediately, because the write may take effect as soon as it is sent.
//
// It picks the nearer waiter, or the one with the longest unbroken contact, which must have lasted atLeast, because
// a flapping deputy costs a renewal each time. A waiter that has never lapsed needs only a fifth of that time, so that
// a new holder's first renewal can name it.
func (s *deputies) name(now time.Time, atLeast time.Duration) string {
	best := ""
	for name, w := range s.waiters {
		trial := atLeast
		if !w.lapsed {
			trial /= 5
		}
		if inTouch(name, now, w.shown) > 0 && elapsed(w.steady, now) >= trial && (best == "" || s.better(name, best)) {
			best = name
		}
	}
	if best != "" {
		s.named = append(s.named, best)
	}
	return best
}

func (s *deputies) better(a, b string) bool {
	if isFar(a) != isFar(b) {
		return isFar(b)
	}
	return s.waiters[a].steady.Before(s.waiters[b].steady)
}

// known records that a version of the lock with the given deputy, which may be empty, has been stored. Earlier pending
// writes can no longer succeed.
func (s *deputies) known(name string) {
	s.named = nil
	if name != "" {
		s.named = []string{name}
	}
}

// Answer handles a waiter's probe, which makes the waiter eligible as deputy. Call it only while this process leads.
func (l *Lock) Answer(ctx context.Context, q Probe) Answer {
	l.mu.Lock()
	hold := l.deputies.holdFor(q, time.Now())
	l.mu.Unlock()
	if hold > 0 {
		_ = wait.For(ctx, hold) // if ctx ends, nobody receives the answer
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	a := Answer{Renewal: l.renewal}
	if q.Standby != "" {
		l.lastCompany = time.Now()
		a.ID = l.deputies.ask(q, time.Now())
		a.IsStandby = slices.Contains(l.deputies.named, q.Standby)
		a.OtherStandby = !a.IsStandby && slices.ContainsFunc(l.deputies.named, func(name string) bool {
			return extraOf(name) <= extraOf(q.Standby)
		})
	}
	return a
}

// holdFor records the echo in a probe, and returns how long to hold the probe before answering it.
// Only a near deputy's probes are held. That keeps it in contact with few messages, and its probe
// fails as soon as this process dies. The echo of each answer arrives within holdEvery of the last.
func (s *deputies) holdFor(q Probe, now time.Time) time.Duration {
	w := s.waiters[q.Standby]
	if w == nil || !w.echo(q, now) || !slices.Contains(s.named, q.Standby) || isFar(q.Standby) {
		return 0
	}
	roundTrip := elapsed(w.given, now)
	return min(wait.UntilTick(holdEvery), holdEvery-2*roundTrip)
}

func (l *Lock) nameDeputy() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.deputies.name(time.Now(), l.o.RenewEvery)
}

func (l *Lock) sureFor(most time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.deputies.sureFor(time.Now(), most)
}
