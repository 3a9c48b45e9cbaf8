package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// A recovery is something that a store does after a failure, with much data.
type recovery struct {
	name string
	rows []string
	// netsy starts a netsy-node, which is this checkout's if bin is empty.
	netsy func(bin string) starter
	etcd  starter
	// fill returns a function that measures one round, and returns the figures of the first rows.
	fill func(context.Context, *builds, options, *target) (recoveryRound, error)
}

type recoveryRound func(context.Context) ([]time.Duration, error)

var recoveryNames = []string{"leader", "watches", "region"}

func recoveries(o options, distant newStorage) []recovery {
	return []recovery{{
		name:  "leader",
		rows:  []string{fmt.Sprintf("the leader is killed, with %s Events and the bucket 20 ms away", grouped(o.events))},
		netsy: func(bin string) starter { return bucketNodes(bin, clusterNodes, distant) },
		etcd:  etcdMembers(clusterNodes),
		fill:  withEvents,
	}, {
		name:  "watches",
		rows:  []string{fmt.Sprintf("CPU for %s watches that resume after a restart", grouped(o.watches))},
		netsy: func(bin string) starter { return bucketNodes(bin, 1, onS3) },
		etcd:  etcdMembers(1),
		fill:  withWatchedKeys,
	}, {
		name: "region",
		rows: []string{
			fmt.Sprintf("from a lost region to the first write, with %s pods", grouped(o.pods)),
			"of that, the restore", "netsyctl pin add", "netsyctl du",
		},
		netsy: func(bin string) starter { return bucketNodes(bin, 1, withKeyInEnv(encrypted(onS3))) },
		etcd:  etcdMembers(1),
		fill:  withBackup,
	}}
}

func measureRecovery(ctx context.Context, b *builds, o options, r *results) error {
	gw, err := b.s3(ctx)
	if err != nil {
		return err
	}
	proxy, err := newDelayingProxy(gw)
	if err != nil {
		return err
	}
	defer proxy.Close()
	proxy.fixed = 20 * time.Millisecond
	distant := func(_ context.Context, _ *builds, dir string) (storage, error) {
		return gw.storage(filepath.Base(dir), proxy.URL)
	}
	kinds := slices.DeleteFunc(o.installations(etcdName), func(k kind) bool { return k.name == t4Name || k.name == twoNodesName })
	columns := append([]string{"recovery"}, mapped(kinds, func(k kind) string { return k.name })...)
	table := newTable(o.out, fmt.Sprintf("Recovery, in %d rounds", o.rounds), columns...)
	for _, rec := range recoveries(o, distant) {
		if !contains(o.recoveries, rec.name) {
			continue
		}
		starters := map[string]starter{"netsy": rec.netsy(""), besideName: rec.netsy(o.beside), etcdName: rec.etcd}
		rows := mapped(rec.rows, func(what string) []any { return []any{what} })
		for _, k := range kinds {
			k.start = starters[k.name]
			took, err := rec.measure(ctx, b, o, k)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			cells := mapped(took, func(rounds []time.Duration) string { return spreadOf(rounds, seconds) })
			if err != nil {
				cells[0] = r.fail("recovery: "+rec.name+": "+k.name, err)
			}
			for i := range rows {
				rows[i] = append(rows[i], cells[i])
			}
		}
		for _, row := range rows {
			table.row(row...)
		}
	}
	return nil
}

// measure returns the figures of one store, by row and round.
func (rec recovery) measure(ctx context.Context, b *builds, o options, k kind) ([][]time.Duration, error) {
	took := make([][]time.Duration, len(rec.rows))
	t, err := b.fresh(ctx, k)
	if err != nil {
		return took, err
	}
	defer t.end()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(2+o.rounds)*o.patience)
	defer cancel()
	round, err := rec.fill(ctx, b, o, t)
	if err != nil {
		return took, err
	}
	for range o.rounds {
		figures, err := round(ctx)
		if err != nil {
			return took, errors.Join(err, t.ended())
		}
		for row, d := range figures {
			took[row] = append(took[row], d)
		}
	}
	return took, nil
}

// createObjects fills the target with one of the clusterResources. It returns the last lease, if any.
func (t *target) createObjects(ctx context.Context, b *builds, name string, keys int) (lease int64, err error) {
	resources, err := clusterResources(ctx, b, fullPods)
	if err != nil {
		return 0, err
	}
	resources = slices.DeleteFunc(resources, func(r *resource) bool { return r.name != name })
	resources[0].keys = keys
	c, err := newControlPlane(t, resources)
	if err != nil {
		return 0, err
	}
	defer c.close()
	size, err := c.create(ctx)
	logf("%s has %s of %s", t.name, gb(size), name)
	return c.lease, err
}

// withEvents measures the time until Events can be written again, which need their lease.
func withEvents(ctx context.Context, b *builds, o options, t *target) (recoveryRound, error) {
	lease, err := t.createObjects(ctx, b, "events", o.events)
	probe := &pb.PutRequest{Key: []byte("/registry/events/probe"), Lease: lease}
	return func(ctx context.Context) ([]time.Duration, error) {
		for i, p := range t.procs {
			if p.running() {
				continue
			}
			if err := t.revive(ctx, i); err != nil {
				return nil, err
			}
		}
		if _, err := t.awaitIdle(ctx, time.Second); err != nil {
			return nil, err
		}
		took, err := t.outageAfter(ctx, b, kill, probe)
		return []time.Duration{took}, err
	}, err
}

// revive starts a member that was killed, and waits until it has answered a write.
func (t *target) revive(ctx context.Context, member int) error {
	p, err := t.procs[member].again()
	if err != nil {
		return err
	}
	t.procs[member] = p
	return t.await(ctx, startTimeout, func(ctx context.Context) error {
		c, err := t.connect(member) // a new connection has no back-off
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = pb.NewKVClient(c).Put(ctx, &pb.PutRequest{Key: []byte("/registry/first")}, grpc.WaitForReady(false))
		return err
	})
}
