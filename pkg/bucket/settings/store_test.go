package settings_test

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestConcurrentReportsAreAllKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const processes = 8
		st := memstore.New(time.Now)
		var wg sync.WaitGroup
		for i := range processes {
			wg.Go(func() {
				_, err := settings.Update(t.Context(), st, func(d *settings.Document) error {
					time.Sleep(time.Millisecond)
					d.Report(settings.Process{Role: presence.Node, Name: fmt.Sprint(i), File: map[string]string{}})
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		d, err := settings.Read(t.Context(), st)
		if err != nil || len(d.Processes) != processes || d.Processes[0].File == nil {
			t.Errorf("got %+v (%v), want %d reports, each with an empty file", d, err, processes)
		}
		if !bucket.IsLeftover(settings.Key) {
			t.Error("the document would keep a restore out of an empty bucket")
		}
	})
}

// FuzzDocument checks that any content is either read, or replaced by the mirror in cluster.json.
func FuzzDocument(f *testing.F) {
	for _, seed := range []string{"", "{", "[]", `{"seq":3,"values":{"a":{"value":"1"}},"processes":[null]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		ctx, st := t.Context(), memstore.New(time.Now)
		var r settings.Record
		r.Put("quota_mb", settings.Value{Value: "5", From: settings.Command})
		reg := registry.New(st, "c")
		c, err := reg.EnsureCluster(ctx, 0)
		if err == nil {
			_, err = reg.SwapCluster(ctx, c, func(c *registry.Cluster) error { c.SetSettings(r.JSON()); return nil })
		}
		if err == nil {
			_, err = st.Put(ctx, settings.Key, content, objectstore.Always())
		}
		if err != nil || c.Settings() != nil {
			t.Fatalf("%v; the old version of cluster.json has the settings %s, want none", err, c.Settings())
		}
		d, err := settings.Update(ctx, st, func(*settings.Document) error { return nil })
		if err != nil || !json.Valid(content) && !d.Equal(r) {
			t.Errorf("got %+v (%v), want the mirrored record %+v", d, err, r)
		}
	})
}
