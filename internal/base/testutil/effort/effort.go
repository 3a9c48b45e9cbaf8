// Package effort lets tests do less under go test -short.
package effort

import "testing"

// Of returns how many rounds, seeds or simulated minutes a test takes: n, or with -short a fifth of it, rounded up.
func Of[T ~int | ~int64 | ~uint64](n T) T {
	if testing.Short() {
		return (n + 4) / 5
	}
	return n
}
