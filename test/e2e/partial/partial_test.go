//go:build linux

package partial

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

var (
	failures = flag.Int("failures", 30, "number of failures in a row; any 27 in a row have each fault in each role")
	first    = flag.Uint("first", 0, "number of the first failure, to repeat a part of a run")
)

const (
	longestStall = 20 * time.Second

	// How long a failed machine stays in the group, unless /keepz fails first. The failures take turns: the short stay
	// tests the exit status, and the long one gives /keepz time to fail.
	shortStay, longStay = 10 * time.Second, 40 * time.Second
)

var faults = []struct {
	name   string
	inject func(*group, *writer, *machine)
}{
	{"bucket refused", func(_ *group, _ *writer, m *machine) { m.SetBucketFault(cluster.Down) }},
	{"inbound peers cut", func(g *group, _ *writer, m *machine) { g.Network.CutInbound(m.Member) }},
	{"disk slow", func(_ *group, _ *writer, m *machine) { m.FailDisk(cluster.SlowDisk) }},
	{"outbound peers cut", func(g *group, _ *writer, m *machine) { g.Network.CutOutbound(m.Member) }},
	{"disk hung", func(_ *group, _ *writer, m *machine) { m.FailDisk(cluster.FrozenDisk) }},
	{"bucket hung", func(_ *group, _ *writer, m *machine) { m.SetBucketFault(cluster.Hanging) }},
	{"disk full", fillDisk},
	{"bucket read-only", func(_ *group, _ *writer, m *machine) { m.SetBucketFault(cluster.ReadOnly) }},
	{"address changed", func(g *group, _ *writer, m *machine) {
		g.Network.ChangeAddress(m.Member)
		m.endpoint.forwardTo("")
	}},
}

// fillDisk also writes large objects until the node runs out of space, because its files have some room left.
func fillDisk(g *group, w *writer, m *machine) {
	_, err := m.FillDisk()
	must(g.t, err)
	g.runUntil("the node runs out of space", func() bool {
		w.create(largeValue)
		return m.deleted || noSpace.MatchString(m.Out.String())
	})
}

var noSpace = regexp.MustCompile("disk is full|no space left") // SQLite's and the kernel's words

func TestMain(m *testing.M) { os.Exit(proc.Main(m)) }

// TestPartialFailures never lifts a fault, and runs no command. After each failure, writes must be fast again and reach
// the bucket. In the end, new machines and a new kube-apiserver must have every acknowledged write.
func TestPartialFailures(t *testing.T) {
	g := startGroup(t)
	api := startAPIServer(t, g.Cluster, g.urls())
	w := startWriter(t, api)

	var rounds []round
	defer func() { // also after a fatal error
		w.stop()
		report(t, g, w, rounds)
	}()
	for i := range *failures {
		rounds = append(rounds, fail(g, w, int(*first)+i))
	}
	w.stop()

	api.Kill() // its watch cache would hide a loss
	g.replaceAll()
	w.verify(startAPIServer(t, g.Cluster, g.urls()))
}

// A round lasts from a failure until the group has three healthy voters again.
type round struct {
	cluster.Span
	number       int
	fault, roles string
	victim       *machine
}

// fail runs the round with this number.
func fail(g *group, w *writer, number int) round {
	fault := faults[number%len(faults)]
	victim, roles := chooseVictim(g, number+number/len(faults))
	g.logf("failure %d: %s on %s (%s)", number, fault.name, victim, roles)
	began := time.Now()
	victim.faulty = true
	fault.inject(g, w, victim)

	g.runFor(shortStay / 2) // requests that were under way must not count as a recovery
	chunk := lastChunk(g)
	stay := []time.Duration{shortStay, longStay}[number%2]
	g.runUntil("the machine's stay is over", func() bool { return victim.deleted || time.Since(began) > stay })
	g.runUntil("writes reach the bucket", func() bool { return lastChunk(g) > chunk })
	awaitFastWrite(g, w)

	if !victim.deleted {
		g.retire(victim)
	}
	g.awaitVoters()
	awaitFastWrite(g, w)
	return round{cluster.Since(began), number, fault.name, roles, victim}
}

// chooseVictim returns in turn the machine of the Primary, of a plain replica and of the leading elector.
func chooseVictim(g *group, turn int) (victim *machine, roles string) {
	var primary, leader *machine
	g.runUntil("a machine in service is the Primary", func() bool {
		primary, leader = g.find(g.Primary()), g.find(g.LeadingNode())
		return primary != nil
	})
	replicas := slices.DeleteFunc(g.inService(), func(m *machine) bool { return m == primary || m == leader })
	// An elector needs no disk, so it may still lead on a retired machine whose hung disk keeps it from exiting.
	victim, roles = []*machine{primary, replicas[0], cmp.Or(leader, primary)}[turn%3], "replica"
	if victim == primary {
		roles = "Primary"
	}
	if victim == leader {
		roles += ", elector"
	}
	return victim, roles
}

func awaitFastWrite(g *group, w *writer) {
	now := time.Now()
	g.runUntil("a write is fast", func() bool { return w.summary(cluster.Since(now)).fast > 0 })
}

func lastChunk(g *group) (key string) {
	must(g.t, objectstore.ListAll(g.t.Context(), g.Bucket.Open(), "chunks/", "", func(o objectstore.Info) error {
		key = o.Key
		return nil
	}))
	return key
}

// report prints and checks the stalls.
func report(t *testing.T, g *group, w *writer, rounds []round) {
	if len(rounds) == 0 {
		return
	}
	var text strings.Builder
	var stalls []time.Duration
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "failure\tfault\troles\tstall\tfast writes\tslow\tfailed\tmachine")
	for _, r := range rounds {
		s := w.summary(r.Span)
		stalls = append(stalls, s.stall)
		fmt.Fprintf(table, "%d\t%s\t%s\t%.1f s\t%d\t%d\t%d\t%s %s\n",
			r.number, r.fault, r.roles, s.stall.Seconds(), s.fast, s.slow, s.failed, r.victim, cmp.Or(r.victim.fate, "is still stopping"))
		if s.stall > longestStall {
			g.ErrorUnlessStalled(r.Span, "failure %d stalled writes for %v, want at most %v", r.number, s.stall, longestStall)
		}
	}
	must(t, table.Flush())
	slices.Sort(stalls)
	n := len(stalls)
	median := (stalls[(n-1)/2] + stalls[n/2]) / 2
	t.Logf("\n%sstall of %d failures: median %.1f s, maximum %.1f s", &text, n, median.Seconds(), stalls[n-1].Seconds())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
