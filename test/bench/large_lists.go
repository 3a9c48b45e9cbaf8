package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
)

// listCold reads all keys in pages of 10,000, as kube-apiserver does when it starts, with nothing in the page cache.
// A list that takes too long is cut short, and its rate so far is reported.
func (l *largeRun) listCold(ctx context.Context) (string, error) {
	const enough = 4 * time.Minute
	sequential, err := sequentialRate(l.t.dataDir(0))
	if err != nil {
		return "", err
	}
	c, err := l.t.connect(0)
	if err != nil {
		return "", err
	}
	defer c.Close()
	req := &pb.RangeRequest{Key: []byte(largePrefix), RangeEnd: end(largePrefix), Limit: 10_000}
	begun, got, more := time.Now(), 0, true
	err = l.t.within(ctx, 2*enough, func(ctx context.Context) error {
		for more && time.Since(begun) < enough {
			resp, err := pb.NewKVClient(c).Range(ctx, req)
			if err != nil {
				return err
			}
			for _, kv := range resp.Kvs {
				if len(kv.Value) != l.size {
					return fmt.Errorf("%s has %d bytes, not %d", kv.Key, len(kv.Value), l.size)
				}
			}
			if req.Revision == 0 {
				req.Revision = resp.Header.Revision
			}
			if got, more = got+len(resp.Kvs), resp.More; more {
				req.Key = append(slices.Clone(resp.Kvs[len(resp.Kvs)-1].Key), 0)
			}
		}
		if !more && got < l.have {
			return fmt.Errorf("%d keys were written, and %d are listed", l.have, got)
		}
		return nil
	})
	took := time.Since(begun)
	what := seconds(took)
	if more {
		what = fmt.Sprintf("cut short after %s, at %s keys", what, grouped(got))
	}
	rate := float64(got*l.size) / took.Seconds()
	return fmt.Sprintf("%s, %s MB/s; the disk reads %s MB/s in sequence: %.2f of that",
		what, grouped(rate/1e6), grouped(sequential/1e6), rate/sequential), err
}

// sequentialRate returns the bytes a second at which the disk reads the largest file below dir from its beginning. It
// leaves none of the files in the page cache.
func sequentialRate(dir string) (float64, error) {
	const enough = 4 << 30
	largest, size := "", int64(0)
	for path, info := range filesIn(dir) {
		if info.Size() > size {
			largest, size = path, info.Size()
		}
	}
	if err := uncacheAll(dir); err != nil {
		return 0, err
	}
	f, err := os.Open(largest)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	begun, read, buf := time.Now(), 0, make([]byte, 1<<20)
	for read < enough && err != io.EOF {
		var n int
		if n, err = f.Read(buf); err != nil && err != io.EOF {
			return 0, err
		}
		read += n
	}
	return float64(read) / time.Since(begun).Seconds(), uncacheAll(dir)
}

// listers is how many clients list at once. Each asks for 1.5 % of the keys, which is 300 MB at the full size.
const listers = 64

// listAtOnce lets many clients ask one node for a large answer at the same moment, and watches the node's memory.
func (l *largeRun) listAtOnce(ctx context.Context) (string, error) {
	if l.have == 0 {
		return "", errNotFilled
	}
	keys := max(1, l.have*15/1000)
	req, err := (&pb.RangeRequest{Key: []byte(largePrefix), RangeEnd: end(largePrefix), Limit: int64(keys)}).Marshal()
	if err != nil {
		return "", err
	}
	list := func(ctx context.Context) error {
		c, err := l.t.connect(0)
		if err != nil {
			return err
		}
		defer c.Close()
		var size int
		if err := c.Invoke(ctx, "/etcdserverpb.KV/Range", req, &size, grpc.ForceCodecV2(sizeCodec{})); err != nil {
			return err
		}
		if size < keys*l.size {
			return fmt.Errorf("a list of %d values of %d bytes has %d bytes", keys, l.size, size)
		}
		return nil
	}
	pid := l.t.procs[0].cmd.Process.Pid
	begun, before := time.Now(), residenceOf(pid).RSS
	peak := watchMemory(ctx, pid)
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

// watchMemory samples the resident memory of a process until the returned function is called, which returns the highest.
func watchMemory(ctx context.Context, pid int) (peak func() residence) {
	ctx, stop := context.WithCancel(ctx)
	var sampler sync.WaitGroup
	var most residence
	sampler.Go(func() {
		for last := false; !last; {
			last = pause(ctx, 20*time.Millisecond) != nil
			now := residenceOf(pid)
			most = residence{max(most.RSS, now.RSS), max(most.Anon, now.Anon)}
		}
	})
	return func() residence {
		stop()
		sampler.Wait()
		return most
	}
}

// sizeCodec sends bytes as they are, and keeps only the size of an answer. Decoded answers would take the memory that
// the node needs.
type sizeCodec struct{}

func (sizeCodec) Name() string { return "proto" }

func (sizeCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (sizeCodec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*int) = data.Len()
	return nil
}
