//go:build linux

package monitoring

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

const etcdAlertsFile = "testdata/etcd/alerts.json"

// speedup is how much faster time runs for etcd's alerts: a minute of theirs is a second here. Thresholds stay.
const speedup = 60

// shortestWindow keeps windows and waits above the time of an election or a ping, which don't get faster.
const shortestWindow = 6 * time.Second

// longestAlert is how long the slowest of them needs to fire, at that speed.
const longestAlert = 22 * time.Second

// An incident is something that happens to a cluster, and the alerts of etcd's that it must set off.
type incident struct {
	name    string
	nodes   int
	options []cluster.Option
	prepare func(*testing.T, *cluster.Cluster) // before the start; may be nil
	happen  func(*testing.T, *cluster.Cluster)
	fires   []string // as name/severity
	mayFire []string // true as well, if the incident lasts long enough
	holds   string   // a further expression that must hold; may be empty
}

var incidents = []incident{
	// Requests wait while the Primary restarts, which on a busy machine counts as minutes here.
	{name: "ordinary life", nodes: 3, mayFire: []string{"etcdGRPCRequestsSlow/critical"}, happen: func(t *testing.T, c *cluster.Cluster) {
		for _, n := range c.Nodes() {
			client := n.Etcd()
			repeat(t, 100*time.Millisecond, func(ctx context.Context) { ordinaryRequests(ctx, client) })
		}
		c.StartCtl("top", "--count", "0")
		c.AwaitPrimary().Restart()
		proc.Rest(t.Context(), longestAlert)
	}},
	{
		name: "a replica dies", nodes: 3, fires: []string{"etcdMembersDown/warning"},
		happen: func(_ *testing.T, c *cluster.Cluster) { replicas(c)[0].Kill() },
	},
	{
		name: "two replicas die", nodes: 3, fires: []string{"etcdInsufficientMembers/critical"},
		mayFire: []string{"etcdMembersDown/warning"},
		happen: func(_ *testing.T, c *cluster.Cluster) {
			for _, n := range replicas(c) {
				n.Kill()
			}
		},
	},
	{
		name: "a replica with clients is cut off", nodes: 3, options: []cluster.Option{cluster.Proxies()},
		fires: []string{
			"etcdNoLeader/critical", "etcdHighNumberOfFailedProposals/warning",
			"etcdHighNumberOfFailedGRPCRequests/warning", "etcdHighNumberOfFailedGRPCRequests/critical",
		},
		// Requests wait only until the node knows that it is cut off. From then on it refuses them at once.
		mayFire: []string{"etcdGRPCRequestsSlow/critical"},
		// This is the second half of etcdMembersDown. Its first half, a 0 with the same labels, hides it from the alert.
		holds: "count(rate(etcd_network_peer_sent_failures_total[20s]) > 0.01) == 1",
		happen: func(t *testing.T, c *cluster.Cluster) {
			cut := replicas(c)[0]
			client := cut.Etcd()
			c.Network.Cut(cluster.Between([]*cluster.Member{cut}, c.Members())...)
			t.Cleanup(func() { c.Network.Heal(cluster.Between([]*cluster.Member{cut}, c.Members())...) })
			repeat(t, time.Millisecond, func(ctx context.Context) { _, _ = client.Put(ctx, "k", "v") })
		},
	},
	{
		name: "a slow network", nodes: 3, options: []cluster.Option{cluster.Proxies()},
		fires: []string{"etcdMemberCommunicationSlow/warning"},
		happen: func(_ *testing.T, c *cluster.Cluster) {
			c.Network.Delay(120*time.Millisecond, cluster.Between(replicas(c)[:1], []*cluster.Member{c.AwaitPrimary()})...)
		},
	},
	{
		name: "the Primary keeps changing", nodes: 3, fires: []string{"etcdHighNumberOfLeaderChanges/warning"},
		happen: func(t *testing.T, c *cluster.Cluster) {
			for range 10 {
				c.AwaitVoters()
				c.Ctl("cluster", "step-down")
			}
		},
	},
	{
		name: "a slow disk", nodes: 1,
		fires: []string{
			"etcdHighFsyncDurations/warning", "etcdHighFsyncDurations/critical", "etcdHighCommitDurations/warning", "etcdGRPCRequestsSlow/critical",
		},
		prepare: func(_ *testing.T, c *cluster.Cluster) { c.Nodes()[0].AllowDiskFaults() },
		happen: func(t *testing.T, c *cluster.Cluster) {
			t.Cleanup(c.Nodes()[0].FailDisk(cluster.SlowDisk))
			client := c.Etcd()
			repeat(t, time.Millisecond, func(ctx context.Context) { _, _ = client.Put(ctx, "k", "v") })
		},
	},
	{
		name: "the quota fills", nodes: 1, options: []cluster.Option{cluster.Set("quota_mb", 16)},
		fires: []string{"etcdDatabaseQuotaLowSpace/critical", "etcdExcessiveDatabaseGrowth/warning"},
		happen: func(t *testing.T, c *cluster.Cluster) {
			client, value := c.Etcd(), testutil.Incompressible(200_000)
			for i := range 200 {
				if _, err := client.Put(t.Context(), fmt.Sprint(i), value); err != nil {
					return
				}
			}
			t.Fatal("the quota was never reached")
		},
	},
}

// neverFires is the one alert that no incident sets off: a node gives free pages back by itself, long before half of
// its file is free.
const neverFires = "etcdDatabaseHighFragmentationRatio/warning"

// TestEtcdAlerts has Prometheus run etcd's stock alerts during each incident. Its alerts must fire, and no others.
func TestEtcdAlerts(t *testing.T) {
	testutil.Long(t)
	rules := fasterRules(t)
	for _, in := range incidents {
		t.Run(in.name, func(t *testing.T) {
			c := cluster.New(t, append(in.options, cluster.WithCA(), cluster.Nodes(in.nodes), cluster.Electors(1), cluster.EtcdAPI())...)
			var targets []string
			for _, n := range c.Nodes() {
				targets = append(targets, testutil.FreeAddr(t))
				n.Env["NETSY_LISTEN_METRICS_URLS"] = "http://" + targets[len(targets)-1]
			}
			if in.prepare != nil {
				in.prepare(t, c)
			}
			c.StartAll()
			if c.AwaitReady(); in.nodes > 1 {
				c.AwaitVoters()
			}
			scrape := map[string]any{"job_name": "etcd", "static_configs": []any{map[string]any{"targets": targets}}}
			p := startPrometheus(t, 500*time.Millisecond, scrape, rules)
			p.await("all nodes are scraped", fmt.Sprintf("sum(min_over_time(etcd_server_has_leader[2s] offset 2s)) == %d", in.nodes))

			in.happen(t, c)
			c.Await("the alerts fire", func(context.Context) error {
				if silent := without(in.fires, p.fired()); len(silent) > 0 {
					return fmt.Errorf("%v have not fired", silent)
				}
				return nil
			})
			if in.holds != "" {
				p.await("the metrics show the incident", in.holds)
			}
			if wrong := without(p.fired(), slices.Concat(in.fires, in.mayFire)); len(wrong) > 0 {
				t.Errorf("%v have fired, too: %v", wrong, p.everSeen(`ALERTS{alertstate="firing"}`))
			}
			p.rulesEvaluate(t, rules)
		})
	}
}

func TestEveryEtcdAlertHasAnIncident(t *testing.T) {
	covered := []string{neverFires}
	for _, in := range incidents {
		covered = append(covered, in.fires...)
	}
	page, err := os.ReadFile(root + "/docs/operate/monitoring.md")
	must(t, err)
	for _, r := range readRules(t, etcdAlertsFile) {
		if !slices.Contains(covered, r.Alert+"/"+r.Labels["severity"]) {
			t.Errorf("no incident sets off %s (%s)", r.Alert, r.Labels["severity"])
		}
		if !strings.Contains(string(page), "`"+r.Alert+"`") {
			t.Errorf("docs/operate/monitoring.md says nothing about %s", r.Alert)
		}
	}
}

// etcdAlertsAreQuiet is the quick part of TestEtcdAlerts. In a healthy cluster without a quota, the alerts' other
// metrics must exist, and no condition may hold. It skips alerts that depend on the machine's speed.
func (p *prom) etcdAlertsAreQuiet(t *testing.T) {
	for _, r := range readRules(t, etcdAlertsFile) {
		expr := strings.ReplaceAll(r.Expr, ".*etcd.*", "netsy")
		selectors, _ := namesIn(expr)
		for _, s := range selectors {
			if s.name.text != "etcd_server_quota_backend_bytes" {
				p.await(s.name.text+" is scraped", s.name.text)
			}
		}
		if !strings.Contains(expr, "histogram_quantile") && !strings.Contains(expr, "grpc_server_") {
			if v := p.evaluate(t, expr); len(v) > 0 {
				t.Errorf("%s would fire: %v", r.Alert, v)
			}
		}
	}
}

// fasterRules writes etcd's alerts with every duration divided by speedup, and returns the file.
func fasterRules(t *testing.T) string {
	faster := func(text string) string {
		return regexp.MustCompile(`:?\b\d+[smh]\b`).ReplaceAllStringFunc(text, func(s string) string {
			d, err := time.ParseDuration(strings.TrimPrefix(s, ":"))
			must(t, err)
			if s[0] == ':' { // the step of a subquery
				return fmt.Sprintf(":%dms", (d / speedup).Milliseconds())
			}
			return fmt.Sprintf("%dms", max(d/speedup, shortestWindow).Milliseconds())
		})
	}
	rules := readRules(t, etcdAlertsFile)
	for i := range rules {
		r := &rules[i]
		r.Expr, r.For = strings.ReplaceAll(faster(r.Expr), "4*60*60", fmt.Sprint(4*60*60/speedup)), faster(r.For)
	}
	file := filepath.Join(t.TempDir(), "alerts.yaml")
	write(t, file, ruleFile{[]ruleGroup{{Name: "etcd", Rules: rules}}})
	return file
}

// fired returns the alerts that have ever fired, as name/severity.
func (p *prom) fired() (alerts []string) {
	for _, labels := range p.everSeen(`ALERTS{alertstate="firing"}`) {
		alerts = append(alerts, labels["alertname"]+"/"+labels["severity"])
	}
	return alerts
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

func replicas(c *cluster.Cluster) []*cluster.Member {
	primary := c.AwaitPrimary()
	return slices.DeleteFunc(c.Nodes(), func(n *cluster.Member) bool { return n == primary })
}

// repeat calls f with pauses until the test ends.
func repeat(t *testing.T, pause time.Duration, f func(context.Context)) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; proc.Rest(ctx, pause) {
			f(ctx)
		}
	})
}

// ordinaryRequests does what clients do all day. That includes streams that they abandon, and requests that are wrong.
func ordinaryRequests(ctx context.Context, client *clientv3.Client) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client.Watch(ctx, "k")
	if lease, err := client.Grant(ctx, 5); err == nil {
		_, _ = client.Put(ctx, "k", "v", clientv3.WithLease(lease.ID))
		_, _ = client.KeepAliveOnce(ctx, lease.ID)
	}
	_, _ = client.Put(ctx, "k", "v", clientv3.WithLease(1))
	_, _ = client.Get(ctx, "k", clientv3.WithRev(1<<40))
	_, _ = client.Txn(ctx).If(clientv3.Compare(clientv3.Version("k"), "=", -1)).Then(clientv3.OpDelete("k")).Commit()
	_, _ = client.MemberList(ctx)
}
