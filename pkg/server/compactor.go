package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// RunCompactor runs a compactor and its health port until ctx is done or a fatal error occurs. dir holds each snapshot
// while it is built.
func RunCompactor(ctx context.Context, o Options, interval time.Duration, dir string) error {
	o.Interval = interval
	return restartWithKey(ctx, o, func() error { return runCompactor(ctx, o, dir) })
}

func runCompactor(ctx context.Context, o Options, dir string) error {
	proc, err := newStoreProcess(ctx, o)
	if err != nil {
		return unlessStopped(ctx, o.Logger, err)
	}
	health, err := proc.openHealth()
	if err != nil {
		return err
	}
	defer proc.leave(ctx)
	if err := proc.admit(ctx, presence.Compactor); err != nil {
		return errors.Join(unlessStopped(ctx, o.Logger, err), health.close())
	}
	if err := retry.Prove(ctx, proc.store, proc.log); err != nil {
		return errors.Join(unlessStopped(ctx, o.Logger, err), health.close())
	}
	c := proc.newCompactor(dir)
	g, ctx := errgroup.WithContext(ctx)
	defer proc.settings.withdrawReport(ctx)
	g.Go(func() error { return proc.settings.run(ctx, nil) })
	g.Go(func() error { return proc.watchForDefects(ctx) })
	g.Go(func() error { return proc.trackKeys(ctx) })
	g.Go(func() error { return c.Run(ctx, o.Interval) })
	g.Go(func() error { return secondCopy{proc, dir}.keep(ctx) })
	g.Go(func() error { return proc.notifyManager(ctx, func() (bool, string) { return true, compactorLine(c) }) })
	g.Go(func() error { return health.serve(ctx, compactorHealth(proc.metrics, c)) })
	return g.Wait()
}

// noClusterIn makes a timer with a mistyped bucket fail, instead of succeeding for ever.
func noClusterIn(store any) error {
	return fmt.Errorf("%w in %s: check the bucket and its prefix, or start the nodes first", admission.ErrNoCluster, store)
}

// CompactOnce runs a single compaction pass.
func CompactOnce(ctx context.Context, o Options, dir string) (compactor.Report, error) {
	if cfg := o.Settings.Cluster.Storage.Open(); o.Store == nil && cfg.MissingDir() {
		return compactor.Report{Outcome: compactor.NoCluster}, noClusterIn(cfg.Bucket)
	}
	proc, err := newStoreProcess(ctx, o)
	if err != nil {
		return compactor.Report{}, err
	}
	proc.scheduled = true
	err = retry.Request(ctx, func() error { return proc.decide(ctx, presence.Compactor) })
	if err == nil {
		err = proc.readKeys(ctx)
	}
	switch {
	case errors.Is(err, admission.ErrMovePending), errors.Is(err, admission.ErrRestorePending), errors.Is(err, admission.ErrCutoverPending):
		return compactor.Report{Outcome: compactor.NoCluster}, nil
	case errors.Is(err, admission.ErrNoCluster):
		return compactor.Report{Outcome: compactor.NoCluster}, err
	case err != nil:
		return compactor.Report{}, err
	}
	if err := objectstore.Recheck(ctx, proc.store); err != nil { // the cluster's nodes have probed the store
		return compactor.Report{}, err
	}
	stop := proc.handoff.KeepBytes()
	defer stop()
	report, err := proc.newCompactor(dir).Once(ctx)
	if report.Outcome == compactor.NoCluster {
		return report, err
	}
	_, copyErr := secondCopy{proc, dir}.once(ctx, true)
	return report, errors.Join(err, copyErr)
}

// PlanCompaction returns the plan of a compaction pass without executing it.
func PlanCompaction(ctx context.Context, o Options) (compactor.Plan, error) {
	proc, err := newStoreProcess(ctx, o)
	if err != nil {
		return compactor.Plan{}, err
	}
	if err := proc.learnClusterID(ctx); err != nil {
		return compactor.Plan{}, err
	}
	if err := proc.readKeys(ctx); err != nil {
		return compactor.Plan{}, err
	}
	proc.readRecord = readDocument
	return proc.newCompactor("").Plan(ctx)
}

// compactInNode runs a compactor in a node's process until ctx is done. If the compactor fails, the node continues.
func (proc *nodeProcess) compactInNode(ctx context.Context, n *node.Node) error {
	o := proc.compactorOptions(proc.DataDir) // the node has already registered the snapshot and log metrics
	o.Logger, o.Metrics, o.Node = proc.log.Named("compactor"), compactor.NewMetrics(proc.metrics), n
	_ = compactor.New(adjusted(o, proc.options.Adjust.Compactor)).Run(ctx, compactor.DefaultInterval) // Run has logged the failure
	return nil
}

func (proc *process) newCompactor(dir string) *compactor.Compactor {
	o := proc.compactorOptions(dir)
	o.Metrics = compactor.NewMetrics(proc.metrics)
	o.SnapshotMetrics, o.LogMetrics = snapshot.NewMetrics(proc.metrics), objectlog.NewMetrics(proc.metrics)
	return compactor.New(adjusted(o, proc.options.Adjust.Compactor))
}

func (proc *process) compactorOptions(dir string) compactor.Options {
	return compactor.Options{
		Store:     proc.store,
		ClusterID: proc.Cluster.ClusterID,
		ID:        proc.compactorID(),
		Policy:    &retention{proc: proc},
		Handoff:   &proc.handoff,
		Dir:       dir,
		Logger:    proc.log,
	}.WithRules(proc.settings.cluster().Snapshot)
}

// compactorID returns a name for the process. Safety doesn't depend on its being unique.
func (proc *process) compactorID() string {
	if proc.NodeID != "" {
		return proc.NodeID
	}
	if name, err := os.Hostname(); err == nil && name != "" {
		return name
	}
	return "compactor"
}

// compactorLine returns a one-line status for the service manager.
func compactorLine(c *compactor.Compactor) string {
	last := c.Last()
	switch {
	case last == nil:
		return "running the first pass"
	case last.Err != nil:
		return "the last pass failed: " + last.Err.Error()
	}
	return "last pass " + last.At.UTC().Format(time.RFC3339) + ": " + string(last.Report.Outcome)
}

// compactorHealth serves the compactor's health port. It is ready unless its last pass failed.
func compactorHealth(metrics *prometheus.Registry, c *compactor.Compactor) http.Handler {
	return upkeepHealth(metrics, func() map[string]any {
		state := map[string]any{"code": "ok", "reason": ""}
		if last := c.Last(); last != nil {
			state["last_pass"], state["last_pass_at"] = last.Report, last.At
			if last.Err != nil {
				state["code"], state["reason"] = "pass_failed", last.Err.Error()
			}
		}
		return state
	})
}
