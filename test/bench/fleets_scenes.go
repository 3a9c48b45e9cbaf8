package main

import (
	"bytes"
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
)

// A scene is a fleet of clients, each with its own connection and one watch stream.
type scene struct {
	name, what string
	past       *past
	oneIn      int                                // if set, only that fraction of the fleet takes part
	client     func(i int, now int64) fleetClient // now is the store's revision

	before, during fleetWrites // of the watches' creation; both may be nil
}

// A past is what a store holds before it is restarted for a scene. Consecutive scenes share it.
type past struct{ write fleetWrites }

type fleetWrites func(ctx context.Context, kv pb.KVClient, clients int) error

const deletedKeys, smallWrites, keysPerClient = 10_000, 3000, 160

var (
	noPast      = &past{putsOf(1, 1, 1, 1)}
	smallValues = &past{putsOf(smallWrites, 1, smallWrites, 4000)}
	largeValues = &past{func(ctx context.Context, kv pb.KVClient, clients int) error {
		return putsOf(clients, 1, clients, 1e6)(ctx, kv, clients)
	}}
	largeDeletion = &past{func(ctx context.Context, kv pb.KVClient, clients int) error {
		if err := putsOf(deletedKeys, 100, deletedKeys, 150)(ctx, kv, clients); err != nil {
			return err
		}
		return deleteFleetKeys(ctx, kv, clients)
	}}
)

var scenes = []scene{
	{name: "deletion", what: "all see 3,000 keys deleted, with previous values", past: noPast,
		before: putsOf(3000, 100, 3000, 400), during: deleteFleetKeys,
		client: func(_ int, now int64) fleetClient {
			c := prefixClient(now+1, 3000)
			c.watch.PrevKv = true
			return c
		}},
	{name: "singlekeys", what: "one in 9 has a watch for each of its 160 keys, and all keys are deleted", past: noPast, oneIn: 9,
		before: func(ctx context.Context, kv pb.KVClient, clients int) error {
			keys := max(1, clients/9) * keysPerClient
			return putsOf(keys, keysPerClient/2, keys, 1)(ctx, kv, clients)
		},
		during: deleteFleetKeys,
		client: func(i int, now int64) fleetClient {
			c := fleetClient{events: keysPerClient}
			c.watch = &pb.WatchCreateRequest{Key: fleetKey(i * keysPerClient), StartRevision: now + 1}
			for k := 1; k < keysPerClient; k++ {
				c.more = append(c.more, &pb.WatchCreateRequest{Key: fleetKey(i*keysPerClient + k), StartRevision: now + 1})
			}
			return c
		}},
	{name: "livesmall", what: "one in 18 sees 3,000 values of 4 KB", past: noPast, oneIn: 18, during: smallValues.write,
		client: func(_ int, now int64) fleetClient { return prefixClient(now+1, smallWrites) }},
	{name: "live20k", what: "one in 90 sees 2,000 values of 20 KB", past: noPast, oneIn: 90, during: putsOf(2000, 1, 50, 20_000),
		client: func(_ int, now int64) fleetClient { return prefixClient(now+1, 2000) }},
	{name: "ranges", what: "overlapping ranges resume over 10,000 deleted keys", past: largeDeletion,
		client: func(i int, _ int64) fleetClient {
			const each = 4000
			c, first := prefixClient(0, each), i%(deletedKeys-each)
			c.watch.Key, c.watch.RangeEnd, c.watch.PrevKv = fleetKey(first), fleetKey(first+each), true
			return c
		}},
	{name: "fragments", what: "all resume over that deletion in fragments, and one in 9 reads", past: largeDeletion,
		client: func(i int, _ int64) fleetClient {
			c := prefixClient(0, deletedKeys)
			c.watch.PrevKv, c.watch.Fragment, c.hangs = true, true, i%9 != 0
			return c
		}},
	{name: "json", what: "all resume over it through the JSON gateway, and one in 9 reads", past: largeDeletion,
		client: func(i int, _ int64) fleetClient {
			c := prefixClient(0, deletedKeys)
			c.json, c.hangs = true, i%9 != 0
			return c
		}},
	{name: "smallhung", what: "all resume over 3,000 values of 4 KB, and hang", past: smallValues,
		client: func(i int, _ int64) fleetClient {
			c := prefixClient(int64(1+i), 0)
			c.hangs = true
			return c
		}},
	{name: "fast", what: "each resumes over its own value of 1 MB", past: largeValues, client: ownValue(0, false)},
	{name: "slow", what: "the same at 125 kB/s", past: largeValues, client: ownValue(125_000, false)},
	{name: "crawl", what: "the same at 20 kB/s", past: largeValues, client: ownValue(20_000, false)},
	{name: "hung", what: "the same, and all hang", past: largeValues, client: ownValue(0, true)},
}

func sceneNames() []string { return mapped(scenes, func(s scene) string { return s.name }) }

func fleetKey(i int) []byte { return fmt.Appendf(nil, "r/%06d", i) }

// prefixClient watches all keys of the fleet. A start of 0 stands for the last revision of the scene's past.
func prefixClient(start int64, events int) fleetClient {
	watch := &pb.WatchCreateRequest{Key: []byte("r/"), RangeEnd: []byte("r0"), StartRevision: start}
	return fleetClient{watch: watch, events: events}
}

func ownValue(rate int, hangs bool) func(int, int64) fleetClient {
	return func(i int, _ int64) fleetClient {
		return fleetClient{watch: &pb.WatchCreateRequest{Key: fleetKey(i), StartRevision: 1}, events: 1, rate: rate, hangs: hangs}
	}
}

// putsOf writes n values to the given number of keys, perTxn in each revision.
func putsOf(n, perTxn, keys, size int) fleetWrites {
	return func(ctx context.Context, kv pb.KVClient, _ int) error {
		const mostWriters, mostBytes = 200, 4_000_000
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(min(mostWriters, keys, mostBytes/size))
		value := bytes.Repeat([]byte("v"), size)
		for i := 0; i < n; i += perTxn {
			txn := &pb.TxnRequest{}
			for j := range perTxn {
				put := &pb.PutRequest{Key: fleetKey((i + j) % keys), Value: value}
				txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
			}
			g.Go(func() error {
				_, err := kv.Txn(ctx, txn)
				return err
			})
		}
		return g.Wait()
	}
}

func deleteFleetKeys(ctx context.Context, kv pb.KVClient, _ int) error {
	_, err := kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("r/"), RangeEnd: []byte("r0")})
	return err
}
