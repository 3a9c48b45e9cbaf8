package lease

import "time"

// All times here are readings of the Expirer's clock, counted from the
// start of the term. No wall clock is ever compared with another.

// endsAt returns when a lease expires. For a lease granted in this term, that is ttl after the grant. Any other lease
// was granted at an unknown time before the term, so its TTL counts from the start of the term. A change of Primary may
// therefore extend a lease, but never shortens it.
func endsAt(grantedHere bool, grantedAt, ttl time.Duration) time.Duration {
	if grantedHere {
		return grantedAt + ttl
	}
	return ttl
}

// over reports whether a lease with the given end time has expired.
func over(end, now time.Duration) bool { return now >= end }
