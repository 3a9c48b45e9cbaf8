//go:build linux

package process

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"
)

// rounds returns NETSY_PROCESS_ROUNDS, or the default number of rounds.
func rounds(t testing.TB, usual int) int {
	n, err := strconv.Atoi(os.Getenv("NETSY_PROCESS_ROUNDS"))
	switch {
	case os.Getenv("NETSY_PROCESS_ROUNDS") == "":
		return usual
	case err != nil || n < 1:
		t.Fatalf("NETSY_PROCESS_ROUNDS must be a positive number (got %q)", os.Getenv("NETSY_PROCESS_ROUNDS"))
	}
	return n
}

// random returns a test's random source and logs its seed. The seed reproduces the test's choices, but not the
// processes' timing.
func random(t testing.TB) *rand.Rand {
	seed := uint64(time.Now().UnixNano())
	if s := os.Getenv("NETSY_PROCESS_SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseUint(s, 10, 64); err != nil {
			t.Fatalf("NETSY_PROCESS_SEED: %v", err)
		}
	}
	t.Logf("NETSY_PROCESS_SEED=%d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}
