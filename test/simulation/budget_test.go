package simulation

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

const (
	settleFor = 2 * time.Minute
	countFor  = 5 * time.Minute
	// budgetSlack is the requests a minute by which each kind may exceed its budget. It allows for the
	// phase of periodic work, but not for a new loop that runs once a minute.
	budgetSlack = 0.9
)

// requests maps a kind of request, such as "put chunks", to its number a minute.
type requests map[string]float64

// with returns r with some kinds replaced.
func (r requests) with(changes requests) requests {
	all := maps.Clone(r)
	maps.Copy(all, changes)
	return all
}

// The budgets. The checks read each new chunk, which here includes those from before the count.
var (
	anyCluster = requests{
		"put leader": 24, "put cluster.json": 0.2, "put probe": 0.2,
		"list nodes": 3.2, "list snapshots": 0.8, "list chunks": 0.6, "list pins": 0.2,
		"get probe": 4.2, "get cluster.json": 3.2, "get backup.json": 1, "get chunks": 1,
		"stat trust": 6, "stat chunks": 1.4, "stat cluster.json": 0.4,
	}
	oneIdle      = anyCluster.with(requests{"put leader": 1, "get leader": 23, "list nodes": 1.2}) // its lock is quiet
	oneWriting   = oneIdle.with(requests{"put chunks": 60, "list chunks": 3, "get chunks": 125, "stat chunks": 5})
	threeIdle    = anyCluster.with(requests{"stat trust": 54, "get leader": 1, "get probe": 4.6, "get chunks": 2})
	threeWriting = threeIdle.with(requests{
		"put chunks": 12, "get chunks": 27, "stat chunks": 18.2,
		"put probe": 6.2, "delete probe": 6, "get cluster.json": 9.2, // the replicas' probes
	})
	splitRoles = threeWriting.with(requests{
		"stat trust": 150, "put trust": 0.4, "list trust": 1.6, "get trust": 1.6,
		// The compactor makes a pass every minute.
		"put leader": 26, "stat leader": 2, "get leader": 1.4, "put probe": 7, "get probe": 6.4,
		"list snapshots": 2.8, "list chunks": 1.6, "get cluster.json": 10.2,
	})
	production = threeWriting.with(requests{
		"get keyring.json": 3, "put keyholders": 0.6, "list keyholders": 0.4,
		// For ten minutes after an encrypted node's start, its compactor makes a pass every minute.
		"put leader": 30, "stat leader": 6, "get leader": 4, "put probe": 7, "get probe": 8.4,
		// One node copies, and the others read its report.
		"put backup.json": 4, "get backup.json": 32, "get cluster.json": 21.4,
		"list chunks": 7.6, "list snapshots": 12, "list pins": 1.2, "get chunks": 46, "stat chunks": 22.2,
		"second put chunks": 12, "second get chunks": 30, "second stat chunks": 4,
		"second list chunks": 1.6, "second list copy": 1.8, "second list snapshots": 2,
		"second get copy": 5, "second stat copy": 5.6, "second stat cluster.json": 5.6,
	})
)

// layout is a way to run a quiet cluster, and what it may ask of its buckets.
type layout struct {
	name                     string
	nodes                    int
	split, production, write bool // production adds encryption and a second bucket

	budget    requests // nil if other layouts cover them
	traffic   traffic
	downloads int // of any one snapshot, from the first bucket
}

var layouts = []layout{
	{name: "one-idle", nodes: 1, budget: oneIdle, traffic: oneIdleTraffic},
	{name: "one", nodes: 1, write: true, budget: oneWriting, traffic: oneTraffic, downloads: 2},
	{name: "one-production", nodes: 1, production: true, write: true, traffic: oneProductionTraffic, downloads: 2},
	// The compactor, the Primary and the copier may be three different nodes.
	{name: "three-idle", nodes: 3, budget: threeIdle, traffic: threeIdleTraffic},
	{name: "three", nodes: 3, write: true, budget: threeWriting, traffic: threeTraffic, downloads: 3},
	{name: "split-roles", nodes: 3, split: true, write: true, budget: splitRoles, traffic: splitTraffic, downloads: 3},
	{name: "production", nodes: 3, production: true, write: true, budget: production, traffic: productionTraffic, downloads: 4},
}

func (c layout) swarm() swarm {
	s := groupSwarm(1)
	s.API = etcdapi.ProfileKubernetes
	s.Clients, s.Watchers = 0, 0
	s.Store, s.OneWriteASecond = delays{}, false
	s.Encrypted, s.Copied = c.production, c.production
	if c.split {
		s.Electors, s.Snapshots.Compactors = 2, 1
	}
	return s
}

// TestRequestBudget counts what a quiet cluster asks of its buckets. Users pay for each request: on
// S3, one PUT or LIST a minute costs 0.22 USD a month.
func TestRequestBudget(t *testing.T) {
	for _, c := range layouts {
		if c.budget == nil {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			var got requests
			simulate(t, c.swarm(), asCluster(c.nodes, func(g *group) { got = g.countRequests(c.write) }))
			t.Logf("requests a minute: %v", got)
			for _, kind := range slices.Sorted(maps.Keys(got)) {
				if got[kind] > c.budget[kind]+budgetSlack {
					t.Errorf("%s: %.1f requests a minute, want at most %v", kind, got[kind], c.budget[kind])
				}
			}
			if got["put leader"] == 0 {
				t.Error("no renewal of the electors' lock was counted")
			}
		})
	}
}

// countRequests returns the requests of a settled cluster, which takes a write every second or none.
func (g *group) countRequests(write bool) requests {
	counts := g.measure(settleFor, countFor, write).requests
	for kind := range counts {
		counts[kind] /= countFor.Minutes()
	}
	return counts
}

func (g *group) measure(settle, count time.Duration, write bool) reading {
	live := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); g.wait(time.Second) {
			if write {
				g.write(g.primary())
			}
		}
	}
	live(settle)
	g.bucket.meter.take()
	live(count)
	return g.bucket.meter.take()
}

// meter counts the use of the buckets, from the first call of take.
type meter struct {
	mu sync.Mutex
	reading
}

type reading struct {
	requests  requests       // by operation, and the first part of the key
	bytes     traffic        // by operation, and kind of object
	downloads map[string]int // by snapshot; each fits into one range
}

// count returns middleware that counts, and puts label before each kind.
func (m *meter) count(label string) fault.Fault {
	return func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		resp, err := next(ctx, r)
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.requests != nil {
			m.add(label, r, resp)
		}
		return resp, err
	}
}

func (m *reading) add(label string, r *fault.Request, resp fault.Response) {
	labelled := func(s string) string { return strings.TrimSpace(label + " " + s) }
	place, _, _ := strings.Cut(r.Key, "/")
	m.requests[labelled(r.Op+" "+place)]++

	size, object := int64(len(r.Body)), usage.ObjectOf(r.Key)
	if resp.Object != nil {
		size = resp.Object.Size - r.Offset
	}
	if r.Length > 0 {
		size = min(size, r.Length)
	}
	onlyHeader := r.Length > 0 && r.Length < 1<<20
	switch {
	case size == 0:
	case r.Op == "get" && object == usage.Snapshot && !onlyHeader:
		m.downloads[labelled(r.Key)]++
	default:
		m.bytes[labelled(r.Op+" "+object)] += float64(size)
	}
}

// take returns the counts since its last call.
func (m *meter) take() reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.reading
	m.reading = reading{requests{}, traffic{}, map[string]int{}}
	return taken
}
