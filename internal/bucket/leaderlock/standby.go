package leaderlock

import "time"

// The lock may name one of those who wait as standby. It needn't wait for the timeout when the holder is gone: it
// takes the lock once the holder hasn't answered it for standbyTimeout. In return the holder acts only while it
// knows that its standby had an answer less than touch ago.
//
// How it knows: each answer has an id, and each question shows the id of the last answer. A question may have been
// on its way for any time; what it shows was received after it was given. test/model/lock has the rules, and what
// goes wrong without each.
const (
	touch          = 500 * time.Millisecond // four lost or late questions, or a round trip of 200 ms
	standbyTimeout = time.Second            // longer than touch, so that a holder that was slow for once can drop its standby first
)

// Probe is what one who waits tells the holder that it asks.
type Probe struct {
	Standby string // the name under which it waits
	Shown   string // the id of the last answer that it got under this name; "": none yet
}

// Answer is a holder's, who says by answering that it leads.
type Answer struct {
	Renewal string // its last renewal that is known to have succeeded; "" if it doesn't tell
	ID      string // "": it names no standbys, as in earlier versions
}

// waiter is one who waits, as the holder knows it.
type waiter struct {
	id     string    // of the last answer given to it
	given  time.Time // when that was
	shown  time.Time // when the newest answer was given that it has shown; zero: none
	steady time.Time // since when it has been in touch without a break
	lapsed bool      // it has been out of touch since its first contact
}

// inTouch is the rule by which a standby counts as heard: it has shown an answer given less than touch ago, at shown.
// It returns for how long it will, unless it is heard again. It holds back a tenth, as the holder's other limit does.
func inTouch(now, shown time.Time) time.Duration {
	if shown.IsZero() {
		return 0
	}
	return max(limitOf(touch)-elapsed(shown, now), 0)
}

// mayTakeOver is the rule by which a standby that the lock names takes it. answered is when it got the last answer.
func mayTakeOver(now, answered time.Time) bool { return stale(now, answered, standbyTimeout) }

// standbys is what a holder knows of those who wait. Lock.mu guards it.
type standbys struct {
	waiters map[string]*waiter
	named   []string // those whom the lock may name: in the version known last, or in one sent since
}

// ask takes in a question, and returns the id of its answer.
func (s *standbys) ask(q Probe, now time.Time) string {
	w := s.waiters[q.Standby]
	if w == nil {
		for name, w := range s.waiters { // whoever gave up, or waits under another name now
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
	if q.Shown != "" && q.Shown == w.id {
		if inTouch(now, w.shown) == 0 {
			w.steady, w.lapsed = now, !w.shown.IsZero()
		}
		w.shown = w.given
	}
	w.id, w.given = newWriteID(), now
	return w.id
}

// sureFor returns for how long no standby can take the lock, whatever happens; most if none is named.
func (s *standbys) sureFor(now time.Time, most time.Duration) time.Duration {
	for _, name := range s.named {
		w := s.waiters[name]
		if w == nil {
			return 0
		}
		most = min(most, inTouch(now, w.shown))
	}
	return most
}

// name picks the standby for the next version of the lock, "" if there is none, and counts it as named from now on:
// the version may be there as soon as it is sent. It is the one that has been in touch for longest, and for at
// least so long: one that comes and goes would cost a renewal each time. A waiter that has never lapsed needs
// only a fifth of that time, so that a new holder has a standby from its first renewal on.
func (s *standbys) name(now time.Time, atLeast time.Duration) string {
	best := ""
	for name, w := range s.waiters {
		trial := atLeast
		if !w.lapsed {
			trial /= 5
		}
		if inTouch(now, w.shown) > 0 && elapsed(w.steady, now) >= trial && (best == "" || w.steady.Before(s.waiters[best].steady)) {
			best = name
		}
	}
	if best != "" {
		s.named = append(s.named, best)
	}
	return best
}

// known notes that the version is there that names this one, or nobody: no other can land any more.
func (s *standbys) known(name string) {
	if s.named = nil; name != "" {
		s.named = []string{name}
	}
}

// Answer takes in the question of one who waits, who may be named as standby from then on. It is for a holder that leads.
func (l *Lock) Answer(q Probe) Answer {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := Answer{Renewal: l.renewal}
	if q.Standby != "" {
		a.ID = l.standbys.ask(q, time.Now())
	}
	return a
}

func (l *Lock) nameStandby() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.standbys.name(time.Now(), l.o.RenewEvery)
}

func (l *Lock) sureFor(most time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.standbys.sureFor(time.Now(), most)
}
