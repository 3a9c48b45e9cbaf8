package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const clusterNodes = 3

// defaultRate is about as many writes a second as three members of each store carry on two cores.
const defaultRate = 720

// clusterResources returns the objects of a cluster of 5,000 nodes, scaled to a number of pods.
func clusterResources(ctx context.Context, b *builds, pods int) ([]*resource, error) {
	const nodeSize = 15_000
	pod, err := b.podMaker(ctx, 0)
	if err != nil {
		return nil, err
	}
	node, err := b.podMaker(ctx, nodeSize)
	if err != nil {
		return nil, err
	}
	resources := []*resource{
		{name: "pods", keys: fullPods, size: len(pod.stored), maker: pod},
		{name: "events", keys: 150_000, size: 700, maker: pod},
		{name: "minions", keys: 5000, size: nodeSize, maker: node},
		{name: "leases", keys: 5000, size: leaseSize, maker: pod},
		{name: "deployments", keys: 16_000, size: 6000, maker: pod},
		{name: "replicasets", keys: 16_000, size: 6000, maker: pod},
		{name: "endpointslices", keys: 8000, size: 2000, maker: pod},
		{name: "services", keys: 8000, size: 1000, maker: pod},
		{name: "configmaps", keys: 16_000, size: 500, maker: pod},
		{name: "secrets", keys: 16_000, size: 500, maker: pod},
	}
	for _, r := range resources {
		r.keys = max(1, r.keys*pods/fullPods)
	}
	return resources, nil
}

// idleTraffic is that of 5,000 kubelets, at the default rate.
func idleTraffic(rate int) traffic {
	return traffic{map[string]float64{"leases": 503, "minions": 17}, 100, min(1, float64(rate)/defaultRate)}
}

// busyTraffic is that of a cluster that starts 100 pods a second, scaled to a rate of writes.
func busyTraffic(rate int) traffic {
	return traffic{map[string]float64{
		"leases": 503, "minions": 17, "pods": 600, "events": 700,
		"deployments": 75, "replicasets": 75, "endpointslices": 50,
	}, 300, float64(rate) / 2020}
}

// A phase is a span of traffic, during which a task may be timed.
type phase struct {
	name, what string
	traffic    func(rate int) traffic
	routine    bool // it begins with a compaction, and lasts at least a period
	task       func(*kubernetesRun, context.Context) error
}

var busyPhase = phase{"busy", "pods are starting", busyTraffic, true, nil}

var phases = []phase{
	busyPhase,
	{"check", "busy, and one API server lists everything at a past revision", busyTraffic, true, (*kubernetesRun).check},
	{"idle", "only the kubelets write", idleTraffic, true, nil},
	{"lists", "busy, and all API servers list everything at once", busyTraffic, false, (*kubernetesRun).listAtOnce},
	{"replace", "busy, and the leader dies with its disk, until a new member votes", busyTraffic, false, (*kubernetesRun).replaceLeader},
}

func phaseNames() []string { return mapped(phases, func(p phase) string { return p.name }) }

// phaseResult holds the figures of one store in one phase.
type phaseResult struct {
	Store string        `json:"target"`
	Phase string        `json:"phase"`
	Task  time.Duration `json:"task_ns"`
	Error string        `json:"error,omitempty"`
	service
	spending
}

// kubernetesRun takes one store through the phases.
type kubernetesRun struct {
	*controlPlane
	t     *target
	begun int64 // the revision at which the current phase began
}

// measureKubernetes runs one store at a time, because the disk's counters can't tell stores apart.
func measureKubernetes(ctx context.Context, b *builds, o options, r *results) error {
	for _, store := range o.installations(etcdName, t4Name) {
		r.attempt(ctx, o, "kubernetes: "+store.name, func() error {
			return withFilledStore(ctx, b, o, store, func(ctx context.Context, k *kubernetesRun) error { return k.runPhases(ctx, o, r) })
		})
	}
	printPhases(o, r.Kubernetes)
	return nil
}

// twoNodesName names a Netsy of two nodes. It survives the loss of a machine, so it is compared with three members of etcd.
const twoNodesName = "two-nodes"

// installations returns three and two nodes of netsy-node --bucket, and the stores that they are compared with.
func (o options) installations(byDefault ...string) []kind {
	if len(o.stores) > 0 {
		o.peers = o.stores
	}
	kinds := []kind{
		{"netsy", "netsy-node --bucket", bucketNodes("", clusterNodes, onS3)},
		{twoNodesName, "netsy-node --bucket on two machines", bucketNodes("", 2, onS3)},
	}
	for _, k := range o.peerKinds(clusterNodes, onS3, byDefault...) {
		if k.name == besideName {
			k.start = bucketNodes(o.beside, clusterNodes, onS3)
		}
		kinds = append(kinds, k)
	}
	return slices.DeleteFunc(kinds, func(k kind) bool { return !contains(o.stores, k.name) })
}

// withFilledStore starts a store, gives it a cluster's objects, calls do, and stops the store.
func withFilledStore(ctx context.Context, b *builds, o options, store kind, do func(context.Context, *kubernetesRun) error) error {
	resources, err := clusterResources(ctx, b, o.pods)
	if err != nil {
		return err
	}
	k := &kubernetesRun{}
	if k.t, err = b.fresh(ctx, store); err != nil {
		return err
	}
	defer k.t.end()
	if k.controlPlane, err = newControlPlane(k.t, resources); err != nil {
		return err
	}
	defer k.close()
	ctx, stop := untilShortage(ctx, k.t.dir)
	defer stop()
	if err := k.t.within(ctx, 2*o.patience, func(ctx context.Context) error { return k.prepare(ctx, o) }); err != nil {
		return err
	}
	return do(ctx, k)
}

func (k *kubernetesRun) runPhases(ctx context.Context, o options, r *results) error {
	for _, p := range phases {
		if !contains(o.phases, p.name) {
			continue
		}
		result, err := k.measure(ctx, o, p)
		if err != nil {
			result.Error = r.fail("kubernetes: "+k.t.name+": "+p.name, err)
		}
		logf("%s", result)
		if r.Kubernetes = append(r.Kubernetes, result); ctx.Err() != nil || k.t.ended() != nil {
			break
		}
	}
	return r.save(o.json)
}

// prepare creates the objects, and lets the members finish with them.
func (k *kubernetesRun) prepare(ctx context.Context, o options) error {
	begun := time.Now()
	size, err := k.create(ctx)
	if err != nil {
		return err
	}
	logf("%s: %s created in %s; a member has %s of disk", k.t.name, gb(size), seconds(time.Since(begun)), gb(k.t.disk()))
	if err := k.renewLeases(ctx, min(snapshotAfter, o.pods)); err != nil {
		return err
	}
	cost, err := k.t.spend(ctx, func() error { return k.settle(ctx, o) })
	logf("%s: the first compaction and snapshot took %s of CPU, and wrote %s", k.t.name, seconds(cost.CPU), gb(cost.Written))
	if err == nil && k.t.name == etcdName {
		err = k.listAtOnce(ctx) // unless etcd's file is in memory, a compaction stalls all writes
	}
	return err
}

// snapshotAfter is the number of writes after which Netsy and etcd take a snapshot. Until then, etcd
// keeps the fill's few large transactions in memory, which it wouldn't in a cluster that grew slowly.
const snapshotAfter = 10_000

func (k *kubernetesRun) renewLeases(ctx context.Context, n int) error {
	leases := k.resources[slices.IndexFunc(k.resources, func(r *resource) bool { return r.name == "leases" })]
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(64)
	for server := range n {
		i := leases.next()
		g.Go(func() error { return retry(ctx, func() error { return k.write(ctx, server, leases, i) }) })
	}
	return g.Wait()
}

// settle waits for the work that the fill has left behind.
func (k *kubernetesRun) settle(ctx context.Context, o options) error {
	revision, err := k.revision(ctx)
	if err != nil {
		return err
	}
	k.begun = revision - 1 // so that the first three compactions differ
	if err := compact(ctx, k.pods().kv(0), revision-2); err != nil {
		return err
	}
	if isNetsy := k.t.name != etcdName && k.t.name != t4Name; isNetsy && revision > snapshotAfter {
		if err := k.t.awaitMetric(ctx, snapshotsMetric, 1); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, o.period)
	defer cancel()
	if _, err := k.t.awaitIdle(ctx, time.Second); err != nil {
		logf("%s is still busy after the fill", k.t.name)
	}
	return nil
}

// measure runs a phase with a time limit. It returns the figures even with an error.
func (k *kubernetesRun) measure(ctx context.Context, o options, p phase) (phaseResult, error) {
	result := phaseResult{Store: k.t.name, Phase: p.name}
	err := k.t.within(ctx, o.period+o.patience, func(ctx context.Context) error { return k.run(ctx, o, p, &result) })
	return result, err
}

func (k *kubernetesRun) run(ctx context.Context, o options, p phase, result *phaseResult) (err error) {
	previous := k.begun
	if k.begun, err = k.revision(ctx); err != nil {
		return err
	}
	work := func(ctx context.Context) error {
		var g errgroup.Group
		if p.routine {
			g.Go(func() error { return compact(ctx, k.pods().kv(0), previous) })
			g.Go(func() error { return pause(ctx, o.period) })
		}
		err := pause(ctx, o.period/30) // so that the task meets traffic
		if err == nil && p.task != nil {
			begun := time.Now()
			err = p.task(k, ctx)
			result.Task = time.Since(begun)
		}
		return errors.Join(err, g.Wait())
	}
	profiled := func() error { return nil }
	if p.name != "replace" { // a killed member returns no profile
		profiled = k.t.profile(ctx, o.profiles, p.name, o.period)
	}
	result.spending, err = k.t.spend(ctx, func() (err error) {
		result.service, err = k.during(ctx, p.traffic(o.rate), work)
		return err
	})
	return errors.Join(err, profiled())
}

// check is the list with which each kube-apiserver checks its cache every five to seven minutes.
func (k *kubernetesRun) check(ctx context.Context) error {
	_, err := k.list(ctx, 0, k.begun)
	return err
}

// listAtOnce is what API servers do when they start.
func (k *kubernetesRun) listAtOnce(ctx context.Context) error {
	revision, err := k.revision(ctx)
	if err != nil {
		return err
	}
	var g errgroup.Group
	for server := range apiservers {
		g.Go(func() error { _, err := k.list(ctx, server, revision); return err })
	}
	return g.Wait()
}

func (k *kubernetesRun) replaceLeader(ctx context.Context) error {
	leader, err := k.t.leader(ctx)
	if err != nil {
		return err
	}
	k.t.procs[leader].retire()
	return k.t.join(ctx)
}
