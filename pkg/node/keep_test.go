package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// An isolated node is replaced only while the bucket shows a cluster that has worked without it for a while.
func TestKeeperNeedsAWorkingCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &Options{Store: memstore.New(time.Now), ClusterID: "c1"}
		put := func(key, body string) {
			if _, err := o.Store.Put(t.Context(), key, []byte(body), objectstore.Always()); err != nil {
				t.Fatal(err)
			}
		}
		var k replacementProbe
		var needed atomic.Bool
		go k.run(t.Context(), func(ctx context.Context) machineFault {
			if !k.clusterWorks(ctx, o) {
				return machineFault{}
			}
			return machineFault{Readied: Readied{Code: codeCutOff}, after: replaceAfter}
		}, func(context.Context) error {
			if needed.Load() {
				return ErrDiskNeeded
			}
			return nil
		})
		for _, step := range []struct {
			what    string
			needed  bool
			reach   string
			seconds int
			replace bool
		}{
			{"an elector of an earlier version", false, "null", 60, false},
			{"no Primary", false, `{"serving":false}`, 60, false},
			{"a Primary, but not for long", false, `{"serving":true}`, 25, false},
			{"a Primary", false, `{"serving":true}`, 10, true},
			{"the elector has died", false, "", 10, false},
			{"it is back", false, `{"serving":true}`, 35, true},
			{"the disk is needed", true, `{"serving":true}`, 3, false},
		} {
			needed.Store(step.needed)
			for range step.seconds {
				if step.reach != "" {
					put(bucket.ElectorLockKey, fmt.Sprintf(`{"cluster_id":"c1","seq":1,"write_id":"%v","reach":%s}`, time.Now(), step.reach))
				}
				time.Sleep(time.Second)
			}
			if why := k.replace.Load(); (why != nil) != step.replace {
				t.Errorf("%s: %+v", step.what, why)
			}
		}
	})
}
