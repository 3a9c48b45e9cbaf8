//go:build !race

package tools

// Race reports whether the tests, and so Netsy's programs, have the race detector.
const Race = false
