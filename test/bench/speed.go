package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// measureSpeed compares Netsy with its peers on data that is much larger than Netsy's value cache.
func measureSpeed(ctx context.Context, b *builds, o options, r *results) error {
	for _, nodes := range o.nodes {
		title := fmt.Sprintf("%s, %s values of %s bytes", nodesText(nodes), grouped(o.keys), grouped(o.size))
		r.attempt(ctx, o, title, func() error { return r.speed(ctx, b, o, title, nodes) })
	}
	return nil
}

// cacheMB is the value cache of Netsy's nodes: a sixteenth of the values, unless -cache sets it.
func (o options) cacheMB() int { return cmp.Or(o.cache, max(1, o.keys*o.size/16>>20)) }

// withCache sets the value cache, whose default depends on the machine.
func (o options) withCache(in newStorage) newStorage {
	return func(ctx context.Context, b *builds, dir string) (storage, error) {
		s, err := in(ctx, b, dir)
		s.env = append(s.env, fmt.Sprint("NETSY_VALUE_CACHE_MB=", o.cacheMB()))
		return s, err
	}
}

// speedKinds returns Netsy, and then the stores that it is compared with.
func (o options) speedKinds(nodes int) []kind {
	ks := []kind{{"netsy", "Netsy on an S3 server", netsyNodes(nodes, o.withCache(onS3))}}
	if o.beside != "" {
		ks = append(ks, kind{"beside", o.beside, nodesOf(o.beside, nodes, o.withCache(onS3))})
	}
	byDefault := len(o.peers) == 0 && o.beside == ""
	if slices.Contains(o.peers, etcdName) || byDefault {
		ks = append(ks, kind{etcdName, "etcd", etcdMembers(nodes)})
	}
	if slices.Contains(o.peers, t4Name) || byDefault && nodes == 1 {
		ks = append(ks, kind{t4Name, "T4 on an S3 server", t4(nodes)})
	}
	if slices.Contains(o.peers, kineName) && nodes == 1 {
		ks = append(ks, kind{kineName, "kine on SQLite", kine})
	}
	return ks
}

// jobs returns the loads that are asked for.
func (o options) jobs() (jobs []job) {
	for _, s := range shapes {
		if len(o.clients) > 0 {
			s.clients = o.clients
		}
		for _, clients := range s.clients {
			if contains(o.shapes, s.name) {
				jobs = append(jobs, o.job(s.name, clients))
			}
		}
	}
	return jobs
}

func (r *results) speed(ctx context.Context, b *builds, o options, title string, nodes int) error {
	var targets []*target
	defer func() { endAll(targets) }()
	table := newTable(o.out, fmt.Sprintf("%s, just written; Netsy's value cache has %d MiB", title, o.cacheMB()),
		"store", "memory of the largest member", "of it anonymous", "disk of a member", "× the values")
	for i, k := range o.speedKinds(nodes) {
		t, err := b.filled(ctx, o, k)
		if err != nil && (i == 0 || ctx.Err() != nil) {
			return err
		}
		if err != nil {
			table.row(k.name, r.fail(title+": "+k.name, err))
			continue
		}
		targets = append(targets, t)
		memory, disk := t.largest(), t.disk()
		table.row(k.name, mib(memory.RSS), mib(memory.Anon), mib(disk), fmt.Sprintf("%.2f", float64(disk)/float64(o.keys*o.size)))
	}
	r.compareAll(ctx, o, title, targets, o.jobs())
	for _, t := range targets {
		r.attempt(ctx, o, title+": the data of "+t.name+" at the end", func() error { return t.verify(ctx) })
	}
	return nil
}

// filled starts a target, and fills it with the keys that the options ask for.
func (b *builds) filled(ctx context.Context, o options, k kind) (*target, error) {
	t, err := b.fresh(ctx, k)
	if err != nil {
		return nil, err
	}
	if err := t.fill(ctx, o.keys, o.size); err != nil {
		t.end()
		return nil, fmt.Errorf("filling %s: %w", k.name, err)
	}
	return t, nil
}
