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
		title := fmt.Sprintf("%s, %s values of %s bytes, a cache of %d MiB", nodesText(nodes), grouped(o.keys), grouped(o.size), o.cacheMB())
		r.attempt(ctx, o, title, func() error { return r.speed(ctx, b, o, title, nodes) })
	}
	return nil
}

// cacheMB is the value cache of Netsy's nodes: a sixteenth of the values, unless -cache sets it.
func (o options) cacheMB() int { return cmp.Or(o.cache, max(1, o.keys*o.size/16>>20)) }

// withCache sets the value cache, whose default depends on the machine.
func (o options) withCache(in newStorage) newStorage {
	return withEnv(in, fmt.Sprint("NETSY_VALUE_CACHE_MB=", o.cacheMB()))
}

// speedKinds returns Netsy, and then the stores that it is compared with.
func (o options) speedKinds(nodes int) []kind {
	in, peers := o.withCache(onS3), []string{etcdName}
	if nodes == 1 {
		peers = append(peers, t4Name)
	}
	return append([]kind{{"netsy", "Netsy on an S3 server", netsyNodes(nodes, in)}}, o.peerKinds(nodes, in, peers...)...)
}

const besideName = "beside"

// peerKinds returns the stores that -beside and -peers name, or else the default ones.
func (o options) peerKinds(nodes int, in newStorage, byDefault ...string) (ks []kind) {
	peers := o.peers
	if o.beside != "" {
		ks = append(ks, kind{besideName, o.beside, nodesOf(o.beside, nodes, in)})
	} else if len(peers) == 0 {
		peers = byDefault
	}
	if slices.Contains(peers, etcdName) {
		ks = append(ks, kind{etcdName, "etcd", etcdMembers(nodes)})
	}
	if slices.Contains(peers, t4Name) {
		ks = append(ks, kind{t4Name, "T4 on an S3 server", t4(nodes)})
	}
	if slices.Contains(peers, kineName) && nodes == 1 {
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
	for i, k := range o.speedKinds(nodes) {
		t, err := b.filled(ctx, o, k)
		if err != nil && (i == 0 || ctx.Err() != nil) {
			return err
		}
		if err != nil {
			fmt.Fprintf(o.out, "\n%s: %s\n", k.name, r.fail(title+": "+k.name, err))
			continue
		}
		targets = append(targets, t)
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
