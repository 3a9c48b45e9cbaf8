package server

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// RunCompactor runs a compactor with its health port until ctx ends or it can't go on. dir
// is for the snapshot in the making.
func RunCompactor(ctx context.Context, o Options, interval time.Duration, dir string) error {
	return againWithKey(ctx, o, func() error { return runCompactor(ctx, o, interval, dir) })
}

func runCompactor(ctx context.Context, o Options, interval time.Duration, dir string) error {
	d, err := newStoreProcess(ctx, o)
	if err != nil {
		return unlessGivenUp(ctx, o.Logger, err)
	}
	health, err := d.openHealth()
	if err != nil {
		return err
	}
	defer d.leave(ctx)
	if err := d.admit(ctx, keyring.RoleCompactor); err != nil {
		return errors.Join(unlessGivenUp(ctx, o.Logger, err), health.close())
	}
	if err := retry.Prove(ctx, d.store, d.log); err != nil {
		return errors.Join(unlessGivenUp(ctx, o.Logger, err), health.close())
	}
	c := d.newCompactor(dir)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return d.followKeys(ctx) })
	g.Go(func() error { return c.Run(ctx, interval) })
	g.Go(func() error { return d.keepCopy(ctx, dir, nil) })
	g.Go(func() error { return d.tellManager(ctx, func() (bool, string) { return true, compactorLine(c) }) })
	g.Go(func() error { return health.serve(ctx, d.compactorHealth(c)) })
	return g.Wait()
}

// CompactOnce makes one pass.
func CompactOnce(ctx context.Context, o Options, dir string) (compactor.Report, error) {
	d, err := newStoreProcess(ctx, o)
	if err != nil {
		return compactor.Report{}, err
	}
	err = retry.Request(ctx, func() error { return d.decide(ctx, keyring.RoleCompactor) })
	if err == nil {
		err = d.readKeys(ctx)
	}
	if errors.Is(err, admission.ErrMovePending) {
		return compactor.Report{Outcome: compactor.NoCluster}, nil
	} else if err != nil {
		return compactor.Report{}, err
	}
	if err := retry.Probe(ctx, d.store, d.log); err != nil {
		return compactor.Report{}, err
	}
	report, err := d.newCompactor(dir).Once(ctx)
	if report.Outcome == compactor.NoCluster {
		return report, err
	}
	_, copyErr := d.copyOnce(ctx, dir, true)
	return report, errors.Join(err, copyErr)
}

// PlanCompaction says what a pass would do. It changes nothing.
func PlanCompaction(ctx context.Context, o Options) (compactor.Plan, error) {
	d, err := newStoreProcess(ctx, o)
	if err != nil {
		return compactor.Plan{}, err
	}
	if err := d.learnClusterID(ctx); err != nil {
		return compactor.Plan{}, err
	}
	if err := d.readKeys(ctx); err != nil {
		return compactor.Plan{}, err
	}
	return d.newCompactor("").Plan(ctx)
}

// compactBesideNode runs a compactor in a node's process until ctx ends. The node goes on if the compactor can't.
func (d *process) compactBesideNode(ctx context.Context, n *node.Node) error {
	o := d.compactorOptions(d.DataDir) // the node has the metrics of snapshots and of the log
	o.Logger, o.Metrics, o.Node = d.log.Named("compactor"), compactor.NewMetrics(d.metrics), n
	_ = compactor.New(adjusted(o, d.options.Adjust.Compactor)).Run(ctx, compactor.DefaultInterval) // it has logged the pass that failed
	return nil
}

func (d *process) newCompactor(dir string) *compactor.Compactor {
	o := d.compactorOptions(dir)
	o.Metrics = compactor.NewMetrics(d.metrics)
	o.SnapshotMetrics, o.LogMetrics = snapshot.NewMetrics(d.metrics), objectlog.NewMetrics(d.metrics)
	return compactor.New(adjusted(o, d.options.Adjust.Compactor))
}

func (d *process) compactorOptions(dir string) compactor.Options {
	s := d.Cluster.Snapshot
	return compactor.Options{
		Store: d.store, ClusterID: d.Cluster.ClusterID, ID: d.compactorID(),
		Thresholds: compactor.Thresholds{
			Records: int64(s.ThresholdRecords), Size: int64(s.ThresholdSizeMB) << 20, Age: time.Duration(s.ThresholdAgeMinutes) * time.Minute,
		},
		Retention: s.Retention, Keep: s.Keep, RestoreWindow: s.RestoreWindow, KeepDaily: s.KeepDaily,
		Dir: dir, Logger: d.log,
	}
}

// compactorID names the process to people; nothing depends on it.
func (d *process) compactorID() string {
	if d.NodeID != "" {
		return d.NodeID
	}
	if name, err := os.Hostname(); err == nil && name != "" {
		return name
	}
	return "compactor"
}

// compactorLine is how the compactor is, for people.
func compactorLine(c *compactor.Compactor) string {
	last := c.Last()
	switch {
	case last == nil:
		return "at the first pass"
	case last.Err != nil:
		return "the last pass failed: " + last.Err.Error()
	}
	return "last pass " + last.At.UTC().Format(time.RFC3339) + ": " + string(last.Report.Outcome)
}

// compactorHealth: a restart mends nothing that a compactor could suffer from, so it is
// alive as long as it answers. It is ready unless its last pass failed.
func (d *process) compactorHealth(c *compactor.Compactor) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		writeHealth(w, true, map[string]any{"ok": true, "code": "ok", "reason": ""})
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		ok, state := true, map[string]any{"ok": true, "code": "ok", "reason": ""}
		if last := c.Last(); last != nil {
			state["last_pass"], state["last_pass_at"] = last.Report, last.At
			if last.Err != nil {
				ok = false
				state["ok"], state["code"], state["reason"] = false, "pass_failed", last.Err.Error()
			}
		}
		writeHealth(w, ok, state)
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(d.metrics, promhttp.HandlerOpts{}))
	return mux
}
