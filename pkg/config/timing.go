package config

import "time"

// Lease-based reads require a lease to expire before the next term starts. The Primary measures the lease from when it
// sent the heartbeat. The elector starts a new term no sooner than primary_prior_timeout after it granted the last
// lease, by its own clock. The grant happens after the send, so the lease expires in time if it is shorter than the
// timeout and both clocks run at nearly the same rate.
//
// leaseMargin is the tolerated difference between the rates: one part in ten. Real clocks differ by less than one part
// in a thousand.
const leaseMargin = 10

// LeaseDuration returns how long a read lease may last: shorter than
// primary_prior_timeout by the margin.
func LeaseDuration(primaryPriorTimeout time.Duration) time.Duration {
	return primaryPriorTimeout - divUp(primaryPriorTimeout, leaseMargin)
}

// MinPrimaryPriorTimeout returns the shortest primary_prior_timeout for which a lease lasts degradationCount+1
// heartbeat intervals. With a shorter one, a Primary could lose its lease while it still counts as healthy.
func MinPrimaryPriorTimeout(heartbeat time.Duration, degradationCount int) time.Duration {
	lease := heartbeat * time.Duration(degradationCount+1)
	return divUp(lease*leaseMargin, leaseMargin-1)
}

func divUp(d time.Duration, n int64) time.Duration {
	return (d + time.Duration(n) - 1) / time.Duration(n)
}
