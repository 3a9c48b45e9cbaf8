package leaderlock

import (
	"context"
	"time"
)

// A write costs as much as twelve reads, and a holder without rivals would write for nobody. So a holder that has been
// alone for a while marks the lock as quiet, and then renews it by reading:
//
//  1. A read that finds the quiet version unchanged extends the term, counted from when the read was sent.
//  2. A waiter never takes a quiet lock. It knocks, by rewriting the lock as an ordinary one of the same holder, and
//     counts the usual timeout from there. The holder's last successful read was sent before the knock, so the holder's
//     time still ends first.
//  3. A holder that finds a knock renews by writing again, until it has been alone for another QuietFor.
//
// Safety rests on the first two rules alone. A holder that wrongly believes it is alone only makes a waiter knock.

// QuietFor is how long a holder must be alone before the lock goes quiet, and how long the holder then goes without a
// write. So an observer that can't reach the holder still sees from the lock's age that the holder has died.
const QuietFor = time.Minute

// quietMark ends the cluster_id of a quiet lock. Release 0.11.0 would take the lock without knocking, while its holder
// still acts. The mark makes that release refuse the lock as another cluster's, with an error that quotes the mark.
const quietMark = " (this cluster's quiet lock, which needs Netsy 0.12.0: upgrade this program)"

// IsQuiet reports whether this process holds the lock, and the lock is quiet.
func (l *Lock) IsQuiet() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.quiet
}

// noteCompany keeps the lock from going quiet for the next QuietFor.
func (l *Lock) noteCompany() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastCompany = time.Now()
}

// mayBeQuiet reports whether the holder has been alone for QuietFor. Each renewal asks.
func (l *Lock) mayBeQuiet() bool {
	if l.o.Alone == nil || !l.o.Alone() {
		l.noteCompany()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastCompany) >= QuietFor
}

// knock replaces another process's quiet version with an ordinary one. It returns the newest version that it knows.
func (l *Lock) knock(ctx context.Context, quiet seen) (seen, error) {
	b := quiet.body
	b.Quiet, b.KnockOn = false, quiet.WriteID
	knocked, _, err := l.write(ctx, quiet, b)
	if err == nil {
		return knocked, nil
	}
	// The answer may be lost, or another waiter may have knocked first. The timeout should begin now in both cases.
	if now, readErr := l.read(ctx); readErr == nil && now.version != quiet.version {
		return now, nil
	}
	return seen{}, err
}

// mayRenewByReading reports whether an unchanged lock would extend the term. A pending write could be an ordinary
// version that names a deputy, so only a successful write may settle it.
func (r *renewal) mayRenewByReading(now time.Time) bool {
	return r.held.Quiet && len(r.pending) == 0 && elapsed(r.written, now) < QuietFor
}

// renewByReading reads a quiet lock. After a knock the term is not extended, and r.held is no longer quiet.
func (r *renewal) renewByReading(ctx context.Context) error {
	sent := time.Now()
	now, err := r.l.read(ctx)
	if err != nil {
		return err
	}
	switch classify(now, r.held, r.pending) {
	case unchanged:
		r.extend(sent)
	case knockedOn:
		r.adoptKnock(now)
	default:
		return r.lostTo(now)
	}
	return nil
}

// adoptKnock makes the holder's next write replace a knock.
func (r *renewal) adoptKnock(knock seen) {
	r.held, r.pending = knock, map[string]time.Time{}
	r.l.noteCompany()
}
