package node

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// The text and the time of a node's warning about a missing elector depend on the lock in the bucket.
func TestMissingElector(t *testing.T) {
	for _, c := range []struct {
		name    string
		holder  string // the lock's holder, or "-" for no lock
		renews  bool
		after   time.Duration // when the warning is logged
		says    string
		hearsAt time.Duration // when an elector makes contact; 0 means never
	}{
		{"none was ever started", "-", false, 5 * time.Second, "start netsy-elector or use --with-elector", 0},
		{"it was stopped", "", false, 5 * time.Second, "start netsy-elector or use --with-elector", 0},
		{"it was killed", "e1", false, 13 * time.Second, "e1 was the last one", 0},
		{"it doesn't reach this node", "e1", true, 33 * time.Second, "can it connect to NETSY_ADVERTISE_PEER?", 0},
		{"it is only starting", "-", false, 0, "", 4 * time.Second},
		{"it looks for new nodes now and then", "e1", true, 0, "", 20 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var (
					mu  sync.Mutex
					log strings.Builder
				)
				began := time.Now()
				n := &Node{started: began, state: newState(), log: hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &mu}),
					o: Options{Store: memstore.New(time.Now), ClusterID: "c1", HeartbeatInterval: 500 * time.Millisecond}}
				defer n.state.close()
				ctx, cancel := context.WithCancel(t.Context())
				var warning sync.WaitGroup
				warning.Go(func() { n.warnWithoutElector(ctx) })
				said := time.Duration(0)
				for at := time.Duration(0); at < time.Minute; at += time.Second / 2 {
					if c.holder != "-" && (at == 0 || c.renews) {
						lock := fmt.Sprintf(`{"cluster_id":"c1","leader_id":%q,"seq":1,"write_id":"%v"}`, c.holder, at)
						if _, err := n.o.Store.Put(ctx, bucket.ElectorLockKey, []byte(lock), objectstore.Always()); err != nil {
							t.Fatal(err)
						}
					}
					if c.hearsAt > 0 && at >= c.hearsAt {
						n.lastContact.Store(int64(time.Since(n.started)))
					}
					time.Sleep(time.Second / 2)
					synctest.Wait()
					mu.Lock()
					if said == 0 && log.Len() > 0 {
						said = time.Since(began)
					}
					mu.Unlock()
				}
				cancel()
				warning.Wait()
				if said != c.after || !strings.Contains(log.String(), c.says) || strings.Count(log.String(), "event=no_elector") > 1 {
					t.Errorf("after %v, want %v:\n%s", said, c.after, log.String())
				}
			})
		})
	}
}
