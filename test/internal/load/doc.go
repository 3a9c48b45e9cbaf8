// Package load provides clients for tests of real processes. Its writers, readers and watchers keep running through
// failures, and record the responses in a [check.History].
package load
