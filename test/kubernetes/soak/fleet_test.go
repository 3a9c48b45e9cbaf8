package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// shortRetention keeps as little history as Netsy allows, so that the buckets reach their full size early in the soak.
const shortRetention = `{"snapshot": {"retention": "10m", "keep": 2, "restore_window": "0", "keep_daily": 0, "threshold_records": 2000}}`

// fleet is three encrypted nodes of netsy-node --bucket with a second bucket.
type fleet struct {
	*cluster.Cluster
	t            *testing.T
	bucket, copy *bucket

	survivor     *cluster.Member // is never replaced, because a new process would hide a leak
	older, newer *cluster.Member // are replaced in turn

	steps, replaced, primariesReplaced, failedTransfers int
}

func startFleet(t *testing.T) *fleet {
	config := filepath.Join(t.TempDir(), "cluster.jsonc")
	must(t, os.WriteFile(config, []byte(shortRetention), 0o644))
	f := &fleet{t: t, bucket: startBucket(t), copy: startBucket(t)}
	f.Cluster = cluster.Start(t, cluster.Nodes(3), cluster.Store(f.bucket.Bucket), cluster.Encrypted(),
		cluster.NodeArgs("--config", config, "--backup-bucket", f.copy.URL(), "--enable-pprof"))
	f.survivor, f.older, f.newer = f.Nodes()[0], f.Nodes()[1], f.Nodes()[2]
	t.Logf("%s stays, with its metrics and profiles at http://%s", f.survivor, f.survivor.HealthAddr)
	return f
}

// step chooses the Primary and replaces a machine, in turn. Every third machine dies as the Primary. Otherwise the
// survivor is the Primary, so that it collects whatever either role leaks.
func (f *fleet) step() {
	f.steps++
	switch {
	case f.steps%2 == 0:
		f.replaceOlder()
	case f.replaced%3 == 0:
		f.transferTo(f.older)
	default:
		f.transferTo(f.survivor)
	}
}

func (f *fleet) transferTo(m *cluster.Member) {
	if f.Primary() == m {
		return
	}
	if err := f.ctl("cluster", "transfer", m.ID); err != nil {
		f.failedTransfers++
		note(f.t, "%v", err)
	}
}

// replaceOlder kills a node, deletes its disk, and starts a node with a new name. The new node takes over the address
// for clients, as behind a load balancer, because kube-apiserver's list of endpoints is fixed.
func (f *fleet) replaceOlder() {
	if !eventually(f.t, "all nodes vote", f.allVote) {
		return
	}
	old, primary, elector := f.older, f.Primary(), f.LeadingNode()
	old.Wipe()
	f.Remove(old)
	f.replaced++
	if old == primary {
		f.primariesReplaced++
	}
	f.older, f.newer = f.newer, f.Node(fmt.Sprint("node-", 3+f.replaced))
	f.newer.PlainAddr = old.PlainAddr
	f.newer.Start()
	note(f.t, "%s replaces %s; the Primary was %v, and the leading elector %v", f.newer, old, primary, elector)
}

func (f *fleet) allVote() error {
	state, err := f.State()
	if err != nil {
		return err
	}
	for _, m := range f.Nodes() {
		if !state.IsVoter(m) {
			return fmt.Errorf("%s is no voter: %+v", m, state.Durability)
		}
	}
	return nil
}

// revive fails the test if a node has exited on its own, and restarts it.
func (f *fleet) revive() {
	for _, m := range f.Nodes() {
		if !m.Running() {
			f.t.Errorf("%s ended by itself: %v", m.Name, m.State())
			m.Start()
		}
	}
}

func (f *fleet) ctl(args ...string) error {
	if r := f.TryCtl(args...); r.Status != 0 {
		return fmt.Errorf("netsyctl %v: exit status %d: %s%s", args, r.Status, r.Stdout, r.Stderr)
	}
	return nil
}

// nodeMetrics are the metrics of a node that a sample holds, by their names in the sample.
var nodeMetrics = map[string]string{
	"memory":      "process_resident_memory_bytes",
	"heap":        "go_memstats_next_gc_bytes", // follows the live heap, without the garbage
	"goroutines":  "go_goroutines",
	"files":       "process_open_fds",
	"cpu_seconds": "process_cpu_seconds_total",
	"revision":    "netsy_node_revision",
	"epoch":       "netsy_node_epoch",
	"keys":        "netsy_mvcc_keys",
	"copy_lag":    "netsy_backup_lag_seconds",
}

func (f *fleet) measure(s sample) {
	s["replaced"], s["primaries_replaced"] = float64(f.replaced), float64(f.primariesReplaced)
	s["failed_transfers"] = float64(f.failedTransfers)
	f.bucket.measure(s, "bucket")
	f.copy.measure(s, "copy")
	f.measureNode(s, "survivor", f.survivor)
	f.measureNode(s, "older", f.older)
}

func (f *fleet) measureNode(s sample, name string, m *cluster.Member) {
	eachFile(m.DataDir, func(_ string, size float64) { s[name+".disk"] += size })
	_, page, err := proc.Page(f.t.Context(), m.HealthAddr, "/metrics")
	if err != nil {
		note(f.t, "no metrics of %s: %v", m, err)
		return
	}
	for short, long := range nodeMetrics {
		s[name+"."+short] = metric(page, long)
	}
}
