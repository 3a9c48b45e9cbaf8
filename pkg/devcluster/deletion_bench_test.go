package devcluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	clientpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/netsy-io/netsy/pkg/devcluster"
)

// BenchmarkLargeDeletion deletes many keys while another client writes sequentially, on three nodes in one process. It
// reports that client's longest write, its median without the deletion, and the CPU time of all nodes from the request
// until half a second after the response.
func BenchmarkLargeDeletion(b *testing.B) {
	for _, keys := range []int{10_000, 100_000} {
		b.Run(fmt.Sprintf("keys=%d", keys), func(b *testing.B) { benchLargeDeletion(b, keys) })
	}
}

func benchLargeDeletion(b *testing.B, keys int) {
	c, err := devcluster.Start(b.Context(), devcluster.Options{Dir: b.TempDir(), Nodes: 3})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	tlsConfig, err := c.ClientTLS()
	if err != nil {
		b.Fatal(err)
	}
	client := func() clientpb.KVClient {
		conn, err := grpc.NewClient("passthrough:///"+c.Endpoints()[0][len("https://"):], grpc.WithTransportCredentials(credentials.NewTLS(tlsConfig)))
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { conn.Close() })
		return clientpb.NewKVClient(conn)
	}
	deleter, writer := client(), client()
	var longest, median, processor, deletion []time.Duration
	for b.Loop() {
		b.StopTimer()
		fillKeys(b, deleter, keys)
		time.Sleep(time.Second)
		median = append(median, writeUntil(b, writer, time.After(300*time.Millisecond))[0])
		deleted, before := make(chan time.Time, 1), processorTime(b)
		b.StartTimer()
		go func() {
			start := time.Now()
			if _, err := deleter.DeleteRange(b.Context(), &clientpb.DeleteRangeRequest{Key: []byte("/registry/"), RangeEnd: []byte("/registry0")}); err != nil {
				b.Error(err)
			}
			deletion = append(deletion, time.Since(start))
			time.Sleep(500 * time.Millisecond)
			deleted <- time.Now()
		}()
		longest = append(longest, writeUntil(b, writer, deleted)[1])
		processor = append(processor, processorTime(b)-before)
	}
	for name, all := range map[string][]time.Duration{
		"longest-write-ms": longest, "median-write-ms": median, "deletion-ms": deletion, "processor-ms": processor,
	} {
		slices.Sort(all)
		b.ReportMetric(float64(all[len(all)/2].Microseconds())/1000, name)
	}
}

func fillKeys(b *testing.B, kv clientpb.KVClient, keys int) {
	b.Helper()
	var g errgroup.Group
	g.SetLimit(16)
	for i := 0; i < keys; i += 100 {
		txn := &clientpb.TxnRequest{}
		for j := range 100 {
			put := &clientpb.PutRequest{Key: fmt.Appendf(nil, "/registry/things/namespace/%08d", i+j), Value: make([]byte, 64)}
			txn.Success = append(txn.Success, &clientpb.RequestOp{Request: &clientpb.RequestOp_RequestPut{RequestPut: put}})
		}
		g.Go(func() error {
			_, err := kv.Txn(b.Context(), txn)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		b.Fatal(err)
	}
}

// writeUntil writes keys sequentially, and returns the median and maximum latency.
func writeUntil(b *testing.B, kv clientpb.KVClient, end <-chan time.Time) [2]time.Duration {
	b.Helper()
	var took []time.Duration
	for {
		start := time.Now()
		if _, err := kv.Put(b.Context(), &clientpb.PutRequest{Key: []byte("/other"), Value: []byte("v")}); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(start))
		select {
		case <-end:
			slices.Sort(took)
			return [2]time.Duration{took[len(took)/2], took[len(took)-1]}
		default:
		}
	}
}

// processorTime returns the CPU time that the process has used so far.
func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t); err != nil {
		b.Fatal(err)
	}
	return time.Duration(t.Nano())
}
