//go:build linux

package monitoring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// unseen lists metrics that a short run without faults may not produce. They are checked against the generated
// docs/reference/metrics.md instead.
var unseen = map[string]bool{
	"netsy_identity_refusals_total": true, // nobody is refused
	"netsy_objectlog_retries_total": true, // a directory never fails
	"netsy_compactor_freed_total":   true, // superseded objects are retained for a while

	"netsy_primary_tenant_in_use_bytes": true, // no role has a quota
	"netsy_primary_tenant_quota_bytes":  true,

	"netsy_follower_lag_seconds":    true, // no etcd is followed
	"netsy_follower_damaged":        true,
	"netsy_follower_upkeep_failing": true,
	"netsy_follower_stopped":        true,

	"netsy_tls_listener_certificate_not_after_timestamp_seconds": true, // no client listener has TLS
	"netsy_tls_listener_file_unusable":                           true,
}

// mayBeEmpty identifies the queries that return nothing in a healthy cluster.
var mayBeEmpty = []string{`grpc_code=~"Unavailable`, "netsy_identity_refusals_total", "netsy_objectlog_retries_total", "netsy_compactor_freed_total", ") > 0"}

// large writes values of a size that fills chunks, so that there are snapshots and something to free.
func large(ctx context.Context, r load.Recorded, n int) {
	key := fmt.Sprintf("large/%s/%d", r.Name, n%50)
	if resp, err := r.Get(ctx, key); err == nil { // the next write serves as the retry
		var mod int64
		if len(resp.Kvs) == 1 {
			mod = resp.Kvs[0].ModRevision
		}
		_, _ = r.PutIf(ctx, key, testutil.Incompressible(50_000), mod)
	}
}

// past reads at an old revision, as Kubernetes' paginated lists do.
func past(ctx context.Context, r load.Recorded, _ int) {
	if resp, err := r.Get(ctx, load.CounterKey); err == nil {
		_, _ = r.KV.Range(ctx, &pb.RangeRequest{Key: []byte(load.CounterKey), Revision: resp.Header.Revision - 1})
	}
}

// TestLive runs a cluster, has its Primary killed, and asks Prometheus everything that the dashboard
// and the alerts ask.
func TestLive(t *testing.T) {
	c := startCluster(t, cluster.FastFailover(), cluster.Set("elector.degradation_count", 2),
		cluster.Set("compaction_interval", "1s"), cluster.Set("snapshot.threshold_records", 100))
	p := scrapeEvery(t, 500*time.Millisecond, c)
	use(t, c, 20*time.Millisecond, load.Create, load.CreateAndDelete, load.Increment, load.ReadOne, large, past)
	d, _, err := readDashboard(dashFile)
	must(t, err)
	qs := append(d.queries(), ruleQueries(t, alertsFile)...)

	p.await("there is a snapshot", "netsy_compactor_snapshot_revision > 0")
	p.await("every process is scraped", fmt.Sprintf("count(up == 1) == %d", len(c.Members())))
	t.Run("quiet when all is well", func(t *testing.T) { p.quiet(t) })
	t.Run("etcd's alerts are quiet, too", p.etcdAlertsAreQuiet)
	killed := c.AwaitPrimary()
	killed.Kill()
	p.awaitAlert("NetsyTargetDown")
	p.await("etcd's metrics show a new leader, which misses a member",
		"etcd_server_is_leader == 1 and etcd_server_leader_changes_seen_total > 1 and on (instance) etcd_network_peer_sent_failures_total > 0")
	killed.Start()
	c.AwaitVoters()
	for _, e := range c.Electors() {
		e.Kill()
	}
	p.awaitAlert("NetsyNoElector")
	c.StartAll()
	proc.Until(t, t.Context(), "every metric in use was scraped", func(context.Context) error { return p.missing(t, qs) })

	known := p.known(t)
	for _, q := range qs {
		for _, problem := range known.problems(q) {
			t.Error(problem)
		}
	}
	t.Run("answers", func(t *testing.T) { p.answers(t, d.queries()) })
	t.Run("rules evaluate", func(t *testing.T) { p.rulesEvaluate(t, alertsFile) })
	t.Run("mutations", func(t *testing.T) { mutations(t, known, qs) })
}

// known returns the scraped metrics, plus those of docs/reference/metrics.md and the libraries.
func (p *prom) known(t testing.TB) catalog {
	t.Helper()
	c := p.catalog()
	c["ALERTS"] = prometheusOwn["ALERTS"]
	for name, ls := range page(t) {
		if c[name] == nil {
			if !unseen[name] {
				continue
			}
			c[name] = map[string]map[string]bool{"cluster": nil, "namespace": nil, "job": nil, "instance": nil}
			if strings.HasSuffix(name, "_bucket") {
				c[name]["le"] = nil
			}
		}
		for l, values := range ls {
			if c[name][l] == nil {
				c[name][l] = map[string]bool{}
			}
			for v := range values {
				c[name][l][v] = true
			}
		}
	}
	for code := codes.OK; code <= codes.Unauthenticated; code++ {
		if ls := c["grpc_server_handled_total"]; ls != nil && ls["grpc_code"] != nil {
			ls["grpc_code"][code.String()] = true
		}
	}
	return c
}

// missing returns the metrics in use that were not scraped yet, except those in unseen.
func (p *prom) missing(t testing.TB, qs []query) error {
	known := p.known(t)
	var all []error
	for _, q := range qs {
		for _, problem := range known.problems(q) {
			all = append(all, errors.New(problem))
		}
	}
	return errors.Join(all...)
}

// evaluate asks for an expression now, as an alert would at this moment.
func (p *prom) evaluate(t testing.TB, expr string) []series {
	t.Helper()
	v, err := p.instant(expr)
	if err != nil {
		t.Errorf("%s: %v", expr, err)
	}
	return v
}

// quiet checks that no alert's expression holds in a healthy cluster.
func (p *prom) quiet(t *testing.T) {
	for _, r := range readRules(t, alertsFile) {
		if v := p.evaluate(t, r.Expr); len(v) > 0 {
			t.Errorf("%s (%s) would fire: %v", r.Alert, r.Labels["severity"], v)
		}
	}
}

// await waits until an expression holds.
func (p *prom) await(what, expr string) {
	p.t.Helper()
	proc.Until(p.t, p.t.Context(), what, func(context.Context) error {
		if len(p.evaluate(p.t, expr)) == 0 {
			return fmt.Errorf("%s doesn't hold", expr)
		}
		return nil
	})
}

// awaitAlert waits until an alert's expression holds.
func (p *prom) awaitAlert(name string) {
	p.t.Helper()
	all := readRules(p.t, alertsFile)
	i := slices.IndexFunc(all, func(r rule) bool { return r.Alert == name })
	if i < 0 {
		p.t.Fatalf("there is no alert %s", name)
	}
	p.await(name+" would fire", all[i].Expr)
}

// answers checks that every query of the dashboard returns series with its legend's labels.
func (p *prom) answers(t *testing.T, qs []query) {
	for _, q := range qs {
		m, err := p.ranged(q.expr, time.Now().Add(-time.Minute), time.Now(), time.Second)
		if err != nil {
			t.Errorf("%s: %v", q.where, err)
			continue
		}
		if len(m) == 0 && !slices.ContainsFunc(mayBeEmpty, func(s string) bool { return strings.Contains(q.expr, s) }) {
			t.Errorf("%s: no answer to %s", q.where, q.expr)
		}
		for _, s := range m {
			for _, l := range legendLabels(q.legend) {
				if s.Metric[l] == "" {
					t.Errorf("%s: the legend shows %s, but the answer has only %s", q.where, l, s.Metric)
				}
			}
		}
	}
}

// mutations checks that a wrong name in any query is detected.
func mutations(t *testing.T, known catalog, qs []query) {
	made := 0
	for _, q := range qs {
		for _, expr := range misnamed(q.expr) {
			made++
			if len(known.problems(query{where: q.where, expr: expr})) == 0 {
				t.Errorf("%s: the wrong name in %s was not found", q.where, expr)
			}
		}
	}
	if made < 3*len(qs) {
		t.Errorf("only %d mutations of %d queries", made, len(qs))
	}
}
