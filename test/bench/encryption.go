package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// encrypted switches encryption on, with a key file.
func encrypted(in newStorage) newStorage {
	return func(ctx context.Context, b *builds, dir string) (storage, error) {
		s, err := in(ctx, b, dir)
		if err != nil {
			return s, err
		}
		key, file := make([]byte, 32), filepath.Join(dir, "master.key")
		rand.Read(key)
		s.encryption = map[string]any{"key": file}
		return s, os.WriteFile(file, []byte(base64.StdEncoding.EncodeToString(key)), 0o600)
	}
}

// measureEncryption compares clusters that differ only in whether they encrypt what they upload.
func measureEncryption(ctx context.Context, b *builds, o options, r *results) error {
	title := fmt.Sprintf("Encryption, %s values of %s bytes", grouped(o.keys), grouped(o.size))
	table := newTable(o.out, title, "", "encrypted", "plain", "encrypted ÷ plain")
	for _, nodes := range o.nodes {
		if err := r.encryption(ctx, b, o, table, nodes); err != nil && ctx.Err() == nil {
			table.row(nodesText(nodes), r.fail(title+": "+nodesText(nodes), err))
		}
	}
	return nil
}

func (r *results) encryption(ctx context.Context, b *builds, o options, table table, nodes int) error {
	var pair []*target
	defer func() { endAll(pair) }()
	in := o.withCache(onS3)
	for _, k := range []kind{
		{"encrypted", "Netsy with encryption", netsyNodes(nodes, encrypted(in))},
		{"plain", "Netsy without encryption", netsyNodes(nodes, in)},
	} {
		t, err := b.filled(ctx, o, k)
		if err != nil {
			return err
		}
		pair = append(pair, t)
	}
	// The starts come first, while both hold the same data.
	var starts [2][]time.Duration
	for range o.rounds {
		for i, t := range pair {
			took, err := t.startFromBucket(ctx)
			if err != nil {
				return fmt.Errorf("starting a node of %s on an empty disk: %w", t.name, err)
			}
			starts[i] = append(starts[i], took)
		}
	}
	table.row(nodesText(nodes)+": start on an empty disk", seconds(median(starts[0])), seconds(median(starts[1])), ratios(starts[0], starts[1]))

	o.rounds *= 2 // the difference is smaller than that between rounds
	rs := r.compare(ctx, o, "Encryption, "+nodesText(nodes), pair, o.job("create", 64))
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	r.Loads = append(r.Loads, rs...)
	with, without := figures(rs[0], rateOf), figures(rs[1], rateOf)
	table.row(nodesText(nodes)+": creates a second, 64 clients", rs[0].rate(), rs[1].rate(), ratios(with, without))
	return pair[0].verify(ctx)
}

// startFromBucket starts a replica, or the only node, on an empty disk, and returns the time until it was ready.
func (t *target) startFromBucket(ctx context.Context) (time.Duration, error) {
	node, err := t.replica(ctx)
	if err != nil {
		return 0, err
	}
	took, err := t.restart(ctx, node, emptyDisk)
	if err != nil {
		return 0, err
	}
	return took, t.await(ctx, time.Minute, t.votersReady)
}
