package cost

import (
	"context"
	"math"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// hourly returns a cluster with 512 MiB, whose 10,000 empty chunks an hour cause a snapshot.
func hourly(now time.Time) Cluster {
	c := Cluster{Rules: config.BucketDefaults().Snapshot}
	c.Contents = bucket.Contents{Snapshots: []objectlog.File{{Info: objectstore.Info{Size: gb / 2}}}}
	for i := range record.Revision(10_010) {
		f := objectlog.File{Revision: i + 1, Info: objectstore.Info{Modified: now.Add(-time.Hour)}}
		c.Contents.Chunks = append(c.Contents.Chunks, f)
	}
	return c
}

func TestForesee(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	c := hourly(now)
	for retention, want := range map[time.Duration]int64{time.Hour: 14, 30 * day: 720, 90 * day: 2160} {
		c.Rules.Retention = retention
		if f, ok := Foresee(c.Contents, c.Rules, now); !ok || f.Snapshots != want || int64(f.Bytes/gb) != want/2 {
			t.Errorf("%v: got %+v, want %d snapshots of half a GiB", retention, f, want)
		}
	}
}

func TestTrafficOfTheFirstBucket(t *testing.T) {
	did := []Measured{{Seconds: 3600, Counts: Counts{Usage: map[Kind]Amount{
		logWrite:                           {Requests: 10_010},
		{usage.Second, usage.Other, "get"}: {},
	}}}}
	const dailyCheck, written = 14.25 / 23, 730 / 2
	for name, layout := range map[string]struct {
		builtIn    bool
		compactors int
		downloads  float64
	}{
		"one node":  {true, 1, 2},
		"a service": {false, 1, 3},
		"a timer":   {false, 0, 4 + 1.0/3},
	} {
		c := hourly(time.Now())
		c.BuiltIn, c.Compactors, c.CopiedToDisk = layout.builtIn, layout.compactors, true
		e := Settle(did, c, Prices{ReadGB: 1, WriteGB: 2})
		if !near(e.WrittenCost, 2*written) || !near(e.ReadCost, (layout.downloads+dailyCheck)*written) {
			t.Errorf("%s: writing costs %v and reading %v, want %v downloads", name, e.WrittenCost, e.ReadCost, layout.downloads)
		}
		if e.Overhead == 0 || !near(e.Total, e.ReadCost+e.WrittenCost+e.Overhead) {
			t.Errorf("%s: got %+v, want the total of all traffic", name, e)
		}
	}
}

// The requests of a copier that can't be measured are assumed, so compare them with a real one's.
func TestCopiersPolls(t *testing.T) {
	t.Run("plain", func(t *testing.T) { checkPolls(t, false, copierGets) })
	t.Run("encrypted", func(t *testing.T) { checkPolls(t, true, copierGets+copierKeyringGets) })
}

// encrypt gives an empty bucket a keyring, and returns the file of its master key.
func encrypt(t *testing.T, b *buckettest.Fixture) (keyFile string) {
	keyFile = filepath.Join(t.TempDir(), "key")
	_, err := keyring.GenerateKeyFile(keyFile)
	testutil.Must(t, err)
	master, err := keyring.ParseMaster(keyFile)
	testutil.Must(t, err)
	ring, err := keyring.Join(t.Context(), keyring.Options{Store: b.Store, Master: master, Role: presence.Node, Name: "node-1"})
	testutil.Must(t, err)
	b.Key, err = ring.WriteKey(t.Context())
	testutil.Must(t, err)
	return keyFile
}

func checkPolls(t *testing.T, encrypted bool, gets float64) {
	synctest.Test(t, func(t *testing.T) {
		const minutes = 60
		var mu sync.Mutex
		got := map[string]float64{}
		count := fault.Hook(func(r *fault.Request) {
			mu.Lock()
			defer mu.Unlock()
			if kind := (Kind{usage.Second, usage.ObjectOf(r.Key), r.Op}); !kind.derived() {
				got[classes[r.Op]] += 1.0 / minutes
			}
		})
		b, keyFile := buckettest.New(t), ""
		if encrypted {
			keyFile = encrypt(t, b)
		}
		_, err := registry.New(b.WriteLong().Store, "demo").UpdateCluster(t.Context(), func(c *registry.Cluster) error {
			c.HistoryID, c.Encrypted = "history", encrypted
			return nil
		})
		testutil.Must(t, err)
		copier := backup.New(backup.Options{
			Source:    keyring.OpenReadOnly(t.Context(), fault.New(b.Store, count), keyFile),
			Copy:      fault.New(memstore.New(nil), count),
			ClusterID: "demo", Report: true, Name: "copier", Dir: t.TempDir(),
		})
		ctx, stop := context.WithTimeout(t.Context(), minutes*time.Minute)
		defer stop()
		var running sync.WaitGroup
		running.Go(func() { copier.Run(ctx) })
		for ; ctx.Err() == nil; time.Sleep(10 * time.Second) {
			b.Write("key")
			b.Flush()
		}
		running.Wait()
		for class, want := range map[string]float64{"put": copierPuts, "list": copierLists, "get": gets} {
			if math.Abs(got[class]-want) > 1 {
				t.Errorf("%.1f requests of class %s a minute, want %v", got[class], class, want)
			}
		}
	})
}
