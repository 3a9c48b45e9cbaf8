package primary

import (
	"fmt"
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
)

// When n writers arrive one by one and nothing commits, the first two are submitted immediately, and at most log n + 1
// batches are in flight. A batch is submitted once it is as large as all earlier ones together, and large enough to
// amortize its cost.
func TestFewBatchesUnderWay(t *testing.T) {
	for n := 1; n <= 5000; n++ {
		batches, gathered, underWay := 0, 0, 0
		for range n {
			if gathered++; shouldSubmit(gathered, underWay) {
				batches, gathered, underWay = batches+1, 0, underWay+gathered
			}
		}
		if underWay < min(n, 2) || gathered >= max(underWay, amortized) || batches > bits.Len(uint(n)) {
			t.Fatalf("%d writers: %d batches of %d under way, %d wait", n, batches, underWay, gathered)
		}
	}
}

func TestSmallBatchesWait(t *testing.T) {
	for underWay, least := range map[int]int{0: 1, 1: 1, 2: 4, 5: 25, 6: amortized, amortized: amortized, 100: 100} {
		if !shouldSubmit(least, underWay) || least > 1 && shouldSubmit(least-1, underWay) {
			t.Errorf("with %d proposals under way, the least batch isn't one of %d", underWay, least)
		}
	}
}

// The first of many large writes are answered while the rest are being evaluated, although all would fit into one
// batch.
func TestLargeWritesDoNotMoveAsOne(t *testing.T) {
	const writers = 64
	for name, tc := range map[string]struct{ puts, size int }{
		"many records": {maxBatchProposals / writers / 2, 1},
		"large values": {1, maxBatchBytes / writers / 2},
	} {
		t.Run(name, func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
				m := newWorld(t).machine("p")
				m.mustStart()
				var (
					clients   sync.WaitGroup
					evaluated atomic.Int64
					seen      = make(chan int64, writers) // the number evaluated at the time of each response
				)
				for i := range writers {
					req := &pb.TxnRequest{}
					for j := range tc.puts {
						req.Success = append(req.Success, createTxn(fmt.Sprint(i, "/", j), strings.Repeat("v", tc.size)).Success...)
					}
					txn, err := m.term.cfg.Store.NewWriteTxn(req)
					testutil.Must(t, err)
					clients.Go(func() {
						_, err := m.term.propose(t.Context(), req, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
							time.Sleep(time.Millisecond) // let all other goroutines run until they block
							evaluated.Add(1)
							return w.Txn(txn, s)
						})
						if err != nil {
							t.Error(err)
						}
						seen <- evaluated.Load()
					})
				}
				clients.Wait()
				if n := <-seen; n == writers {
					t.Errorf("nobody was answered until all %d writes were evaluated", n)
				}
			})
		})
	}
}

func TestCommitInterval(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		const ms = time.Millisecond
		m := newWorld(t).machine("p")
		m.tune = func(c *Config) { c.Durability.CommitInterval = 100 * ms }
		m.mustStart()
		time.Sleep(time.Second)
		chunks, begun := m.chunks(), time.Now()
		var clients sync.WaitGroup
		for _, c := range []struct {
			what           string
			key            string
			size           int
			sent, answered time.Duration
		}{
			{"the first", "a", 1, 0, 0},
			{"one that changes nothing", "a", 1, 10 * ms, 10 * ms},
			{"the next", "b", 1, 20 * ms, 100 * ms},
			{"another in the interval", "c", 1, 90 * ms, 100 * ms},
			{"one that fills a batch", "d", maxBatchBytes, 110 * ms, 110 * ms},
			{"one after a quiet time", "e", 1, 250 * ms, 250 * ms},
		} {
			clients.Go(func() {
				time.Sleep(c.sent)
				_, err := m.term.Txn(t.Context(), createTxn(c.key, strings.Repeat("v", c.size)))
				if at := time.Since(begun); err != nil || at != c.answered {
					t.Errorf("%s: answered at %v, want %v; error %v", c.what, at, c.answered, err)
				}
			})
		}
		clients.Wait()
		if n := chunks(); n != 4 {
			t.Errorf("%d commits, want 4", n)
		}
	})
}
