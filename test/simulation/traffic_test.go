package simulation

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	snapshotMinutes = 9               // longer than between two checks, so that those meet each snapshot
	afterWholeCheck = 6 * time.Minute // the day's check of everything is over
	trafficFor      = 19 * time.Minute
)

// traffic maps a kind of transfer, such as "get chunk", to its KiB a minute. Whole downloads of
// snapshots are limited by their number instead.
type traffic map[string]float64

var (
	oneIdleTraffic       = traffic{"get other": 14.8, "put other": 0.4}
	oneTraffic           = traffic{"get chunk": 12.5, "get other": 15.4, "put chunk": 10.1, "put other": 0.7, "put snapshot": 1.4}
	oneProductionTraffic = traffic{
		"get chunk": 36.3, "get other": 26.3, "put chunk": 15.4, "put other": 1.7, "put snapshot": 1.7,
		"second get chunk": 1.0, "second get other": 1.3, "second put chunk": 15.4, "second put other": 0.4, "second put snapshot": 1.7,
	}
	threeIdleTraffic  = traffic{"get other": 8.4, "put other": 11.5}
	threeTraffic      = traffic{"get chunk": 7.0, "get other": 16.0, "put chunk": 5.4, "put other": 12.3, "put snapshot": 1.3}
	splitTraffic      = traffic{"get chunk": 7.5, "get other": 24.4, "put chunk": 5.4, "put other": 13.7, "put snapshot": 1.7}
	productionTraffic = traffic{
		"get chunk": 17.5, "get other": 37.7, "put chunk": 6.5, "put other": 15.1, "put snapshot": 1.7,
		"second get chunk": 2.2, "second get other": 1.4, "second put chunk": 6.4, "second put snapshot": 1.7, "second put other": 0.4,
	}
)

// TestTrafficBudget counts the bytes to and from the buckets, over two snapshots. Users pay for
// them behind a NAT gateway, and outside the bucket's region.
func TestTrafficBudget(t *testing.T) {
	for _, c := range layouts {
		t.Run(c.name, func(t *testing.T) {
			if testing.Short() && c.nodes > 1 {
				t.Skip("takes several seconds")
			}
			s := c.swarm()
			s.Snapshots.Minutes = snapshotMinutes
			var got reading
			simulate(t, s, asCluster(c.nodes, func(g *group) { got = g.measure(afterWholeCheck, trafficFor, c.write) }))
			for _, kind := range slices.Sorted(maps.Keys(got.bytes)) {
				rate, budget := got.bytes[kind]/1024/trafficFor.Minutes(), c.traffic[kind]
				t.Logf("%q: %.1f KiB a minute", kind, rate)
				if slack := budget*0.15 + 0.5; rate > budget+slack {
					t.Errorf("%s: want about %v at most", kind, budget)
				}
			}
			t.Logf("downloads: %v", got.downloads)
			for key, n := range got.downloads {
				want := c.downloads
				if strings.HasPrefix(key, "second") {
					want = 2 // by its check, and before a deletion
				}
				if n > want {
					t.Errorf("%s was downloaded %d times, want at most %d", key, n, want)
				}
			}
			written, copied := got.requests["put snapshots"], got.requests["second put snapshots"]
			if c.write && written < 2 || c.production && copied < 2 {
				t.Errorf("%v snapshots were written and %v copied, want more", written, copied)
			}
		})
	}
}
