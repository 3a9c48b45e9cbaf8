package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// withWatchedKeys measures the CPU time for watches of one key each, which have missed one event each.
// It uses etcd's client, which resumes the watches of a stream one after another.
func withWatchedKeys(ctx context.Context, _ *builds, o options, t *target) (recoveryRound, error) {
	const valueSize, otherRevisions = 256, 100
	client := func() (*clientv3.Client, error) {
		return clientv3.New(clientv3.Config{Endpoints: t.endpoints, TLS: t.tls, Logger: zap.NewNop()})
	}
	c, err := client()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var revision int64
	writeAll := func(keys []int, atOnce int) error {
		for batch := range slices.Chunk(keys, atOnce) {
			puts := mapped(batch, func(i int) clientv3.Op { return clientv3.OpPut(string(dataKey(i)), string(valueOf(i, valueSize))) })
			resp, err := c.Txn(ctx).Then(puts...).Commit()
			if err != nil {
				return err
			}
			revision = resp.Header.Revision
		}
		return nil
	}
	if err := writeAll(shuffled(o.watches, 0), 100); err != nil {
		return nil, err
	}
	resumeAt := revision + 1
	if err := writeAll(shuffled(o.watches, 1), 100); err != nil {
		return nil, err
	}
	if err := writeAll(slices.Repeat([]int{o.watches}, otherRevisions), 1); err != nil {
		return nil, err
	}

	return func(ctx context.Context) ([]time.Duration, error) {
		t.procs[0].kill()
		if err := t.revive(ctx, 0); err != nil {
			return nil, err
		}
		c, err := client()
		if err != nil {
			return nil, err
		}
		defer c.Close()
		profiled := t.profile(ctx, o.profiles, "resume", 5*time.Second)
		before, err := t.used()
		if err != nil {
			return nil, err
		}
		if err := resume(ctx, c, o.watches, resumeAt); err != nil {
			return nil, err
		}
		after, err := t.used()
		return []time.Duration{after.servers() - before.servers()}, errors.Join(err, profiled())
	}, nil
}

// resume watches each of the first keys from a revision on, and waits for its update.
func resume(ctx context.Context, c *clientv3.Client, keys int, revision int64) error {
	watches := make([]clientv3.WatchChan, keys)
	for i := range watches {
		watches[i] = c.Watch(ctx, string(dataKey(i)), clientv3.WithRev(revision))
	}
	for i, w := range watches {
		resp := <-w
		if len(resp.Events) != 1 || !resp.Events[0].IsModify() || !bytes.Equal(resp.Events[0].Kv.Key, dataKey(i)) {
			return fmt.Errorf("%w: the watch of %s got %d events and error %v", errWrong, dataKey(i), len(resp.Events), resp.Err())
		}
	}
	return nil
}
