//go:build linux

package faults

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/proc"
)

var (
	duration = flag.Duration("duration", time.Minute, "how long the storm and the long scaling group last")
	seed     = flag.Uint64("seed", 0, "of the random choices; 0: a new one, which is logged (1 in TestScalingGroup)")
	runs     = flag.Int("runs", 0, "fail-overs of each kind to measure; 0: none")
	turns    = flag.Int("rounds", 0, "how often a test repeats its fault; 0: as the test says")
	keys     = flag.Int("keys", 0, "keys of a snapshot that starts are measured with; 0: none")
	beside   = flag.String("beside", "", "directory with the netsy-node and netsy-elector of a release: members whose number is 1 run them, as in a rolling upgrade")
	release  = flag.String("release", "", "directory with the netsy-node of a release, which the scaling groups then run")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *scratchURL != "" { // a user's credentials may come from the machine's role, which proc.Main would hide
		os.Exit(m.Run())
	}
	os.Exit(proc.Main(m))
}

// rounds returns how often to repeat a fault.
func rounds(usual int) int { return cmp.Or(*turns, usual) }

// random returns a test's random source. Its seed reproduces the test's choices, but not the processes' timing.
func random(t testing.TB) *rand.Rand {
	s := *seed
	if s == 0 {
		s = uint64(time.Now().UnixNano())
	}
	t.Logf("-seed %d", s)
	return rand.New(rand.NewPCG(s, 0))
}
