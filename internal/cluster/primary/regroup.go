package primary

import "time"

// regrouping delays a batch until the clients of the previous batch have sent their next writes. It is pure, and belongs
// to the sequencer. It applies only while every batch waits for a distant bucket.
//
// Without it, clients that write again as soon as they are answered split into two groups. Each group just misses the
// other group's PUT, and so waits for two round trips. With the benchmark's distant bucket, regrouping nearly doubles
// the writes of 64 clients.
type regrouping struct {
	roundTrip time.Duration
	answered  int       // the proposals of the previous batch
	missing   int       // answered, less the proposals that have arrived since that batch was committed
	until     time.Time // when the wait ends; zero while the previous batch is in flight
}

// newRegrouping begins to wait for the clients of a batch that is being submitted. roundTrip is the usual duration of
// a commit, or zero if nobody is to be waited for. A batch without records takes no round trip.
func newRegrouping(b *batch, roundTrip time.Duration) regrouping {
	if roundTrip == 0 || len(b.records) == 0 {
		return regrouping{}
	}
	return regrouping{roundTrip: roundTrip, answered: len(b.proposals), missing: len(b.proposals)}
}

// waiting reports whether the next batch must still wait.
func (g *regrouping) waiting() bool { return g.missing > 0 }

// patience is the longest wait for the next proposal.
func (g *regrouping) patience() time.Duration { return g.roundTrip / 8 }

// committed notes that the previous batch has been committed. Only the first call counts.
func (g *regrouping) committed(now time.Time) {
	if g.until.IsZero() {
		g.until = now.Add(g.patience())
	}
}

// arrived notes a proposal that arrived after the previous batch was committed. Each one extends the wait by its share
// of half a round trip. So the wait lasts only while proposals arrive quickly enough to pay for it, and clients that
// write at their own pace lose at most about a quarter of a round trip.
func (g *regrouping) arrived(now time.Time) {
	g.committed(now)
	g.missing--
	share := g.roundTrip / 2 / time.Duration(g.answered)
	g.until = now.Add(min(g.until.Sub(now)+share, g.patience()))
}

// remaining returns how much longer the next batch waits, now that the previous one is committed. It ends the wait if
// the time is up.
func (g *regrouping) remaining(now time.Time) time.Duration {
	g.committed(now)
	if !now.Before(g.until) {
		g.missing = 0
	}
	return g.until.Sub(now)
}
