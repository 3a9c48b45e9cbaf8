package server

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/migrate/follow"
)

var update = flag.Bool("update", false, "rewrite the lists of docs/reference/metrics.md")

const (
	metricsPage = "../../docs/reference/metrics.md"
	listsBegin  = "<!-- lists: written by go test ./pkg/server -update -->\n"
	listsEnd    = "<!-- end -->\n"
)

// TestMetricsPage compares docs/reference/metrics.md with the metrics of a compactor and two nodes, one of which is the Primary
// and runs the leading elector.
func TestMetricsPage(t *testing.T) {
	w := newWorld(t)
	w.cluster.QuotaMB = 1024
	var compactor *prometheus.Registry
	if !t.Run("an earlier term, and a snapshot of it", func(t *testing.T) {
		r := w.run(t, 0)
		r.await(t, "netsy_primary_epoch")
		compactor = ranCompactor(t, r.d.Process)
	}) {
		return
	}
	a, b := w.runningNodes(t)
	r, err := a.node.Active(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Administer(t.Context(), &pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "tenant"}}); err != nil {
		t.Fatal(err)
	}
	if err := r.SetQuota(t.Context(), "tenant", auth.Quota{Bytes: 1}); err != nil {
		t.Fatal(err)
	}
	passed := &settings.Document{LastPass: &settings.Pass{}, Awaited: settings.Awaited{Pass: time.Now()}}
	a.d.settings.newJobMetrics(a.node).update(passed, a.node.ActiveEpoch())
	a.await(t, "netsy_primary_snapshot_revision", "netsy_primary_tenant_quota_bytes", "etcd_network_peer_round_trip_time_seconds")
	listener := identity.ListenerTLSOptions{CertFile: a.d.TLS.Cert, KeyFile: a.d.TLS.Key, Metrics: a.d.tls}
	if _, err := identity.OpenListenerTLS(listener); err != nil {
		t.Fatal(err)
	}
	want := lists(t, a.d.metrics, b.d.metrics, compactor)
	page, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, found := strings.Cut(string(page), listsBegin)
	got, tail, ended := strings.Cut(rest, listsEnd)
	if !found || !ended {
		t.Fatalf("%s: the marks around the lists are gone", metricsPage)
	}
	if *update {
		got = want
		if err := os.WriteFile(metricsPage, []byte(head+listsBegin+want+listsEnd+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got != want {
		t.Errorf("%s is not what nodes and a compactor register: run go test ./pkg/server -update", metricsPage)
	}
	for _, name := range regexp.MustCompile(`netsy_[a-z_]+[a-z]`).FindAllString(head, -1) {
		if name = "`" + strings.TrimSuffix(name, "_bucket"); !strings.Contains(want, name+"`") && !strings.Contains(want, name+"{") {
			t.Errorf("%s speaks of %s, which there isn't", metricsPage, name)
		}
	}
}

// ranCompactor returns the metrics of a compactor that has written a snapshot.
func ranCompactor(t *testing.T, settings *config.Process) *prometheus.Registry {
	t.Helper()
	own := *settings.Cluster
	own.Snapshot.ThresholdRecords = 1
	d, err := newStoreProcess(t.Context(), silent(&config.Process{Cluster: &own}))
	if err == nil {
		err = d.decide(t.Context(), presence.Compactor)
	}
	if err != nil {
		t.Fatal(err)
	}
	if r, err := d.newCompactor(t.TempDir()).Once(t.Context()); err != nil || r.Written == 0 {
		t.Fatalf("the compactor's pass returned %+v (error: %v), want a written snapshot", r, err)
	}
	backup.NewMetrics(d.metrics)
	follow.NewMetrics(d.metrics)
	keyring.NewMetrics(d.metrics)
	return d.metrics
}

// described parses a metric's description, which the library exposes only as text.
var described = regexp.MustCompile(`^Desc\{fqName: "([^"]*)", help: "(.*?)", (?:unit: "[^"]*", )?constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)

// presentWhen documents when the metrics of each role are exported. TestRoles verifies it.
var presentWhen = map[string]string{
	"netsy_backup":   "Only in a process that keeps a second bucket.\n\n",
	"netsy_elector":  "Only while the elector leads.\n\n",
	"netsy_follower": "Only with `--follow-etcd`.\n\n",
	"netsy_job":      "Only while the node is the Primary, for [jobs](../internals/status.md#scheduled-jobs) that it doesn't run itself.\n\n",
	"netsy_keyring":  "Only in a process with a [master key](../secure/encryption.md).\n\n",
	"netsy_primary":  "Only while the node is the Primary.\n\n",
	"netsy_replica":  "Only while the node follows a Primary, or tries to.\n\n",
	"netsy_office":   "Only in a process with an elector.\n\n",
}

// plainer replaces the gRPC library's help texts with shorter ones.
var plainer = map[string]string{
	"grpc_server_handled_total":      "RPCs completed, by code.",
	"grpc_server_handling_seconds":   "Time to handle an RPC.",
	"grpc_server_msg_received_total": "Messages received.",
	"grpc_server_msg_sent_total":     "Messages sent.",
	"grpc_server_started_total":      "RPCs started.",
}

// lists renders a list of metrics for each subsystem. It uses descriptions instead of samples, because a metric with
// labels has no samples until it is first used.
func lists(t *testing.T, regs ...*prometheus.Registry) string {
	t.Helper()
	items, types := map[string][]string{}, map[string]string{} // items by part
	for _, reg := range regs {
		maps.Copy(types, typesOf(t, reg))
	}
	for _, reg := range regs {
		addItems(t, items, types, reg)
	}
	var b strings.Builder
	for _, part := range sorted(items) {
		slices.Sort(items[part])
		fmt.Fprintf(&b, "\n### `%s`\n\n%s%s\n", part, presentWhen[part], strings.Join(slices.Compact(items[part]), "\n"))
	}
	return b.String() + "\n"
}

func addItems(t *testing.T, items map[string][]string, types map[string]string, reg *prometheus.Registry) {
	t.Helper()
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		reg.Describe(descs)
	}()
	for d := range descs {
		m := described.FindStringSubmatch(d.String())
		if m == nil {
			t.Fatalf("can't read %s", d)
		}
		if name := m[1]; !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") {
			part := partOf(name)
			items[part] = append(items[part], item(t, name, types[name], constant(m[3])+m[4], cmp.Or(plainer[name], m[2])))
		}
	}
}

// item renders one metric. Only histograms are marked, because the page explains how to recognize the other types by
// name.
func item(t *testing.T, name, kind, labels, help string) string {
	t.Helper()
	if kind == "" && !strings.HasSuffix(name, "_total") { // the type is unknown for a metric without samples
		t.Errorf("%s has no value by which to know its type: make something happen that gives it one", name)
	}
	if kind == "gauge" && strings.HasPrefix(name, "etcd_") && strings.HasSuffix(name, "_total") { // etcd names these gauges like counters
		return fmt.Sprintf("- `%s` (gauge): %s", name, help)
	}
	if kind != "" && (kind == "counter") != strings.HasSuffix(name, "_total") {
		t.Errorf("%s is a %s: names in _total are those of counters", name, kind)
	}
	if labels != "" {
		name += "{" + labels + "}"
	}
	if kind == "histogram" {
		return fmt.Sprintf("- `%s` (histogram): %s", name, help)
	}
	return fmt.Sprintf("- `%s`: %s", name, help)
}

// constant strips the values from constant labels.
func constant(labels string) string {
	return regexp.MustCompile(`="[^"]*"`).ReplaceAllString(labels, "")
}

// partOf returns the first two words of a metric's name, which identify its subsystem.
func partOf(name string) string {
	words := strings.SplitN(name, "_", 3)
	return words[0] + "_" + words[1]
}

func typesOf(t *testing.T, reg *prometheus.Registry) map[string]string {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, f := range families {
		out[f.GetName()] = strings.ToLower(f.GetType().String())
	}
	return out
}

func sorted[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
