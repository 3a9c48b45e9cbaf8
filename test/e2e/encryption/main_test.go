//go:build linux

package encryption

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) { os.Exit(proc.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ok returns v, or panics.
func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// writer writes new keys, and remembers those that are acknowledged.
type writer struct {
	t *testing.T
	c *cluster.Cluster

	mu     sync.Mutex
	sent   int
	acked  []string
	failed []error
}

// during writes through a node while fn runs, and for some writes before and after it.
func (w *writer) during(node *cluster.Member, fn func()) {
	w.t.Helper()
	etcd, stop := node.Etcd(), make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(stop)
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(10 * time.Millisecond):
				w.write(etcd)
			}
		}
	})
	w.awaitMore()
	fn()
	w.awaitMore()
}

func (w *writer) write(etcd *clientv3.Client) {
	ctx, cancel := context.WithTimeout(w.t.Context(), proc.EventTimeout)
	defer cancel()
	w.sent++
	key := fmt.Sprint("written/", w.sent)
	_, err := etcd.Put(ctx, key, key)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failed = append(w.failed, err)
	} else {
		w.acked = append(w.acked, key)
	}
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

func (w *writer) awaitMore() {
	w.t.Helper()
	want := w.count() + 3
	w.c.Await("writes are acknowledged", func(context.Context) error {
		if n := w.count(); n < want {
			return fmt.Errorf("%d of %d", n, want)
		}
		return nil
	})
}

// check fails the test unless the cluster has every acknowledged write.
func (w *writer) check() {
	w.t.Helper()
	have := map[string]string{}
	for _, kv := range ok(w.c.Etcd().Get(w.t.Context(), "written/", clientv3.WithPrefix())).Kvs {
		have[string(kv.Key)] = string(kv.Value)
	}
	for _, key := range w.acked {
		if have[key] != key {
			w.t.Fatalf("%s was acknowledged, and is now %q", key, have[key])
		}
	}
}
