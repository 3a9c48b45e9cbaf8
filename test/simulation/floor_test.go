package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/history/verify"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// TestStoppedClusterLosesChunks stops every node cleanly, and deletes the last chunk. Nodes with empty disks must not
// serve, whichever way out the operator then takes.
func TestStoppedClusterLosesChunks(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, way := range []string{"put-back", "kept-disk", "accepted"} {
			t.Run(fmt.Sprint(way, "-", nodes), func(t *testing.T) {
				if way == "accepted" && (testing.Short() || nodes > 1) {
					t.Skip("the jump takes some seconds")
				}
				s := calmSwarm(nodes + 1) // the last node is the one that may keep its disk
				s.Quorum = min(0, 2-nodes)
				script(t, s, func(d *drill) { d.loseLastChunk(way) })
			})
		}
	}
}

// Without a quorum, no change of the durability rule records the log's end. The stopping Primary must do so by itself,
// whether or not the others stay, and must not hold up the election that writes are waiting for.
func TestLogEndIsRecordedAfterTheElection(t *testing.T) {
	for _, othersStay := range []bool{true, false} {
		t.Run(fmt.Sprint("others-stay-", othersStay), func(t *testing.T) {
			s := calmSwarm(3)
			s.Quorum = 0
			script(t, s, func(d *drill) {
				d.write()
				time.Sleep(20 * time.Second)
				old, before := d.primary(), d.cluster()
				var stops sync.WaitGroup
				for _, m := range d.nodes {
					if m == old || !othersStay {
						stops.Go(func() { m.halt() })
					}
				}
				c := before
				for end := time.Now().Add(time.Minute); c.Logged == before.Logged && time.Now().Before(end); c = d.cluster() {
					time.Sleep(time.Millisecond)
				}
				stops.Wait()
				switch {
				case c.Logged.Epoch < before.Epoch:
					_ = d.fail("cluster.json records %v as the log's end, want a position of epoch %d", c.Logged, before.Epoch)
				case othersStay && c.Primary == before.Primary:
					_ = d.fail("the log's end was recorded before the successor was named")
				}
				for _, m := range d.nodes {
					if m == old || !othersStay {
						m.start()
					}
				}
			})
		})
	}
}

func (d *drill) loseLastChunk(way string) {
	ctx, all := context.Background(), d.nodes
	d.write()
	time.Sleep(20 * time.Second)
	keeper := d.primary()
	d.nodes = slices.DeleteFunc(slices.Clone(all), func(m *machine) bool { return m == keeper })
	for _, m := range d.nodes {
		m.halt()
		if err := m.wipe(); err != nil {
			_ = d.fail("%v", err)
		}
	}
	d.tryWrite(keeper, time.Minute)
	keeper.halt()
	whole := d.bucket.mem.Clone()
	lost := d.deleteLastChunk(whole)
	if report, err := verify.Run(ctx, verify.Options{Store: d.bucket.mem.Clone()}); err != nil || report.Intact() {
		_ = d.fail("verify passes without the last chunk: %v", err)
	}
	for _, m := range d.nodes {
		m.start()
	}
	time.Sleep(time.Minute)
	epoch := d.cluster().Epoch
	for _, m := range d.nodes {
		if r := m.node.Load().Readiness(); r.Code != node.CodeHistory || !strings.Contains(r.Reason, "netsyctl cluster recover") {
			_ = d.fail("%s doesn't name the cause and the rescue: %s", m.name, r.Line())
		}
	}
	if d.tryWrite(d.nodes[0], time.Minute) || d.cluster().Epoch != epoch {
		_ = d.fail("the cluster serves or holds elections without the last chunk")
	}
	switch way {
	case "put-back":
		d.putBack(whole, lost.Key)
	case "kept-disk":
		keeper.start()
	case "accepted":
		d.acked = d.acked[:len(d.acked)-1]
		if err := d.acceptLoss(ctx); err != nil {
			_ = d.fail("accepting the loss: %v", err)
		}
		if next, _ := d.client.until(ctx, d.nodes[0].name, keyPrefix+"next"); next <= int64(lost.Last.Revision)+1 {
			_ = d.fail("revision %d was lost, and the history continues at %d", lost.Last.Revision, next)
		}
		return // verifying the jump's records takes long
	}
	d.expectAllWrites()
	d.expectIntactBucket()
}

func (d *drill) deleteLastChunk(whole *memstore.Store) objectlog.LogEnd {
	end, err := objectlog.FindEnd(context.Background(), whole)
	if err != nil {
		_ = d.fail("%v", err)
	}
	d.replace(end.Key, nil)
	return end
}

func (d *drill) putBack(from *memstore.Store, key string) {
	body, _, err := objectstore.ReadAll(context.Background(), from, key, 1<<30)
	if err == nil {
		_, err = d.bucket.mem.Put(context.Background(), key, body, objectstore.Always())
	}
	if err != nil {
		_ = d.fail("%v", err)
	}
}
