package main

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// listers is how many clients list at once. Each asks for 1.5 % of the keys.
const listers = 64

// listAtOnce lets many clients ask one node for a large answer at the same moment, and watches the node's memory.
func (l *clusterRun) listAtOnce(ctx context.Context) (string, error) {
	keys := max(1, l.keys*15/1000)
	req, err := proto.Marshal(&pb.RangeRequest{Key: []byte(largePrefix), RangeEnd: end(largePrefix), Limit: int64(keys)})
	if err != nil {
		return "", err
	}
	list := func(ctx context.Context) error {
		c, err := l.t.connect(0)
		if err != nil {
			return err
		}
		defer c.Close()
		var seen listed
		if err := c.Invoke(ctx, "/etcdserverpb.KV/Range", req, &seen, grpc.ForceCodecV2(pageCodec{})); err != nil {
			return err
		}
		if seen.bytes < keys*l.size {
			return fmt.Errorf("a list of %d values of %d bytes has %d bytes", keys, l.size, seen.bytes)
		}
		return nil
	}
	pid := l.t.procs[0].cmd.Process.Pid
	begun, before := time.Now(), residenceOf(pid).RSS
	peak := watchMemory(ctx, 20*time.Millisecond, l.t.procs[0])
	err = l.t.within(ctx, 5*time.Minute, func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		for range listers {
			g.Go(func() error { return list(ctx) })
		}
		return g.Wait()
	})
	figures := fmt.Sprintf("the node's memory goes from %s to at most %s", mib(before), mib(peak().RSS))
	if err != nil {
		return "", fmt.Errorf("%s: %w", figures, err)
	}
	return fmt.Sprintf("%s each, all in %s; %s", gb(int64(keys*l.size)), seconds(time.Since(begun)), figures), nil
}
