package node

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestWhyReplaceExhaustively(t *testing.T) {
	self, earlier := registry.NodeRef{NodeID: "a", Incarnation: "2"}, registry.NodeRef{NodeID: "a", Incarnation: "1"}
	rule := func(mode registry.Mode, voter registry.NodeRef, lone *registry.Local) *registry.Cluster {
		return &registry.Cluster{Durability: registry.Durability{Mode: mode, Voters: []registry.NodeRef{voter}, Local: lone}}
	}
	for name, c := range map[string]struct {
		cluster *registry.Cluster
		spare   bool
	}{
		"the bucket is away":          {nil, false},
		"a voter":                     {rule(registry.ModeQuorum, self, nil), false},
		"its earlier disk votes":      {rule(registry.ModeQuorum, earlier, nil), true},
		"all is in the bucket":        {rule(registry.ModeObjectStorage, self, nil), true},
		"a lone node with a window":   {rule(registry.ModeQuorum, self, &registry.Local{Node: self}), false},
		"a lone node, given up":       {rule(registry.ModeObjectStorage, earlier, &registry.Local{Node: self}), false},
		"it has the first lost write": {&registry.Cluster{Loss: registry.Loss{After: 99, Until: 200}}, false},
		"it has the last lost write":  {&registry.Cluster{Loss: registry.Loss{After: 50, Until: 100}}, false},
		"it has no lost write":        {&registry.Cluster{Loss: registry.Loss{After: 100, Until: 200}}, true},
		"it has followed since":       {&registry.Cluster{Loss: registry.Loss{After: 50, Until: 99}}, true},
	} {
		for _, code := range Codes {
			for _, isolated := range []bool{false, true} {
				for _, leftOut := range []time.Duration{0, cutOffAfter - 1, cutOffAfter} {
					got := whyReplace(standing{self, 100, Readiness{Code: code}, isolated, c.cluster, leftOut})
					if want := c.spare && (code == CodeDisk || isolated && leftOut == cutOffAfter); (got.Code != "") != want {
						t.Errorf("%s, %s, isolated %t for %v: %+v", name, code, isolated, leftOut, got)
					}
				}
			}
		}
	}
}

// An isolated node is replaced only while the bucket shows a cluster that has worked without it for a while.
func TestKeeperNeedsAWorkingCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &Options{Store: memstore.New(time.Now), ClusterID: "c1", Reach: &instrumented.Reach{}}
		put := func(key, body string) {
			if _, err := o.Store.Put(t.Context(), key, []byte(body), objectstore.Always()); err != nil {
				t.Fatal(err)
			}
		}
		const cluster = `{"cluster_id":"c1","seq":1,"write_id":"w","office":1,"epoch":1,"compaction_revision":0,"origin":0,
			"primary":{"node_id":"b","incarnation":"1"},"durability":{"mode":"object-storage","quorum":-1,"voters":[]}}`
		var k keeper
		go k.run(t.Context(), o, registry.New(o.Store, "c1"), func(context.Context) standing { return standing{isolated: true} })
		for _, step := range []struct {
			what, cluster, reach string
			seconds              int
			replace              bool
		}{
			{"an elector of an earlier version", cluster, "null", 60, false},
			{"no Primary", cluster, `{"serving":false}`, 60, false},
			{"a Primary, but not for long", cluster, `{"serving":true}`, 25, false},
			{"a Primary", cluster, `{"serving":true}`, 10, true},
			{"the elector has died", cluster, "", 10, false},
			{"it is back", cluster, `{"serving":true}`, 35, true},
			{"cluster.json can't be read", "{", `{"serving":true}`, 3, false},
		} {
			put(registry.ClusterKey, step.cluster)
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
