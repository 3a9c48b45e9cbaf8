package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// RunCompactor runs a compactor and its health port until ctx is done or a fatal error occurs. dir holds each snapshot
// while it is built.
func RunCompactor(ctx context.Context, o Options, interval time.Duration, dir string) error {
	o.Interval = interval
	return restartWithKey(ctx, o, func() error { return runCompactor(ctx, o, dir) })
}

func runCompactor(ctx context.Context, o Options, dir string) error {
	d, err := newStoreProcess(ctx, o)
	if err != nil {
		return unlessStopped(ctx, o.Logger, err)
	}
	health, err := d.openHealth()
	if err != nil {
		return err
	}
	defer d.leave(ctx)
	if err := d.admit(ctx, keyring.RoleCompactor); err != nil {
		return errors.Join(unlessStopped(ctx, o.Logger, err), health.close())
	}
	if err := retry.Prove(ctx, d.store, d.log); err != nil {
		return errors.Join(unlessStopped(ctx, o.Logger, err), health.close())
	}
	c := d.newCompactor(dir)
	g, ctx := errgroup.WithContext(ctx)
	defer d.withdrawReport(ctx)
	g.Go(func() error { return d.followSettings(ctx, nil) })
	g.Go(func() error { return d.followKeys(ctx) })
	g.Go(func() error { return c.Run(ctx, o.Interval) })
	g.Go(func() error { return d.keepCopy(ctx, dir) })
	g.Go(func() error { return d.notifyManager(ctx, func() (bool, string) { return true, compactorLine(c) }) })
	g.Go(func() error { return health.serve(ctx, d.compactorHealth(c)) })
	return g.Wait()
}

// errNoCluster makes a timer with a mistyped bucket fail, instead of succeeding for ever.
var errNoCluster = errors.New("no cluster has begun")

func noClusterIn(store any) error {
	return fmt.Errorf("%w in %s: check the bucket and its prefix, or start the nodes first", errNoCluster, store)
}

// CompactOnce runs a single compaction pass.
func CompactOnce(ctx context.Context, o Options, dir string) (compactor.Report, error) {
	if cfg := o.Settings.Cluster.Storage.Open(); o.Store == nil && cfg.MissingDir() {
		return compactor.Report{Outcome: compactor.NoCluster}, noClusterIn(cfg.Bucket)
	}
	d, err := newStoreProcess(ctx, o)
	if err != nil {
		return compactor.Report{}, err
	}
	d.scheduled = true
	err = retry.Request(ctx, func() error { return d.decide(ctx, keyring.RoleCompactor) })
	if err == nil {
		err = d.readKeys(ctx)
	}
	switch {
	case errors.Is(err, admission.ErrMovePending), errors.Is(err, admission.ErrCutoverPending):
		return compactor.Report{Outcome: compactor.NoCluster}, nil
	case errors.Is(err, errNoCluster):
		return compactor.Report{Outcome: compactor.NoCluster}, err
	case err != nil:
		return compactor.Report{}, err
	}
	if err := objectstore.Recheck(ctx, d.store); err != nil { // the cluster's nodes have probed the store
		return compactor.Report{}, err
	}
	stop := d.handoff.KeepBytes()
	defer stop()
	report, err := d.newCompactor(dir).Once(ctx)
	if report.Outcome == compactor.NoCluster {
		return report, err
	}
	_, copyErr := d.copyOnce(ctx, dir, true)
	return report, errors.Join(err, copyErr)
}

// PlanCompaction returns the plan of a compaction pass without executing it.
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
	d.readRecord = readDocument
	return d.newCompactor("").Plan(ctx)
}

// compactInNode runs a compactor in a node's process until ctx is done. If the compactor fails, the node continues.
func (d *process) compactInNode(ctx context.Context, n *node.Node) error {
	o := d.compactorOptions(d.DataDir) // the node has already registered the snapshot and log metrics
	o.Logger, o.Metrics, o.Node = d.log.Named("compactor"), compactor.NewMetrics(d.metrics), n
	_ = compactor.New(adjusted(o, d.options.Adjust.Compactor)).Run(ctx, compactor.DefaultInterval) // Run has logged the failure
	return nil
}

func (d *process) newCompactor(dir string) *compactor.Compactor {
	o := d.compactorOptions(dir)
	o.Metrics = compactor.NewMetrics(d.metrics)
	o.SnapshotMetrics, o.LogMetrics = snapshot.NewMetrics(d.metrics), objectlog.NewMetrics(d.metrics)
	return compactor.New(adjusted(o, d.options.Adjust.Compactor))
}

func (d *process) compactorOptions(dir string) compactor.Options {
	return compactor.Options{
		Store:     d.store,
		ClusterID: d.Cluster.ClusterID,
		ID:        d.compactorID(),
		Policy:    &retention{d: d},
		Handoff:   &d.handoff,
		Dir:       dir,
		Logger:    d.log,
	}.WithRules(d.cluster().Snapshot)
}

// compactorID returns a name for the process. Safety doesn't depend on its being unique.
func (d *process) compactorID() string {
	if d.NodeID != "" {
		return d.NodeID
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
func (d *process) compactorHealth(c *compactor.Compactor) http.Handler {
	return d.upkeepHealth(func() map[string]any {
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
