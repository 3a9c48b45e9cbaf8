package standing

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

// fixture is a followed bucket with a snapshot at revision 1, and a node's cache of it.
type fixture struct {
	*testing.T
	bucket  *buckettest.Fixture
	network *fault.Store
	doc     registry.Cutover
	cache   *cache

	mu        sync.Mutex
	downloads int // of the snapshot
}

func inFixture(t *testing.T, test func(*fixture)) {
	testutil.Bubble(t, func(t *testing.T) {
		f := &fixture{T: t, bucket: buckettest.New(t)}
		f.bucket.Seal(1)
		f.bucket.Snapshot(0, 1)
		f.bucket.Remove(objectlog.ChunkKey(1))
		f.doc.Followed.Since = time.Now()
		f.doc.Followed.AddGap(registry.Gap{Before: 1})
		f.network = fault.New(f.bucket.Store)
		log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: f})
		f.cache = &cache{Disk: Disk{Dir: t.TempDir(), ClusterID: "c", NodeID: "n", Logger: log}}
		defer func() { testutil.Must(t, f.cache.close()) }()
		test(f)
	})
}

// Write receives the log.
func (f *fixture) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if strings.Contains(string(line), "event="+logevent.SnapshotLoaded) {
		f.downloads++
	}
	return len(line), nil
}

// put stores a chunk that creates a key with the given name, in place of any other in its slot.
func (f *fixture) put(slot record.Revision, key string) {
	header := datafile.Header{LeaderID: "follower", Epoch: 1, ChunkID: datafile.ChunkID(fmt.Sprintf("%16s", key))}
	body, err := datafile.EncodeChunk(header, []record.Record{
		{Revision: slot, Epoch: 1, Key: []byte(key), Created: true, CreateRevision: slot, Version: 1},
	})
	testutil.Must(f, err)
	f.bucket.Put(objectlog.ChunkKey(slot), body)
}

func (f *fixture) update() error {
	_, err := f.cache.update(f.Context(), f.network, f.doc)
	return err
}

func (f *fixture) restart() {
	testutil.Must(f, f.cache.close())
	f.cache = &cache{Disk: f.cache.Disk}
}

// has updates the cache, and compares the keys after the snapshot.
func (f *fixture) has(want string) {
	f.Helper()
	testutil.Must(f, f.update())
	var keys []string
	testutil.Must(f, f.cache.store.Records(f.Context(), 2, f.cache.store.Tail().Revision, func(r *record.Record) error {
		keys = append(keys, string(r.Key))
		return nil
	}))
	testutil.Equal(f, "the cache's keys", strings.Join(keys, " "), want)
}

func TestIntactCacheIsKept(t *testing.T) {
	inFixture(t, func(f *fixture) {
		testutil.Must(f, f.update())
		f.restart() // its last file is the snapshot
		f.put(2, "a")
		f.has("a")
		f.restart()

		f.network.Inject(fault.Fail(objectstore.ErrUnavailable))
		testutil.Equal(f, "an outage", bucket.IsOutage(f.update()), true)
		testutil.Equal(f, "an outage at the start", bucket.IsOutage(f.cache.DropStaleCache(f.Context(), f.network, f.doc)), true)
		f.network.Heal()
		testutil.Must(f, f.cache.DropStaleCache(f.Context(), f.network, f.doc))
		f.put(3, "b")
		f.has("a b")
		testutil.Equal(f, "the number of downloads", f.downloads, 1)
	})
}

func TestDamagedChunkCostsOneDownload(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.bucket.Put(objectlog.ChunkKey(2), []byte("damaged"))
		for range 3 {
			testutil.Equal(f, "damage", objectlog.Damaged(f.update()), true)
		}
		f.put(2, "a")
		f.has("a")
		testutil.Equal(f, "the number of downloads", f.downloads, 1)
	})
}

func TestReplacedSnapshotIsLoadedAgain(t *testing.T) {
	inFixture(t, func(f *fixture) {
		testutil.Must(f, f.update())
		f.bucket.Recs[0].Value = []byte("other")
		f.bucket.Snapshot(0, 1)
		testutil.Must(f, f.update())
		testutil.Equal(f, "the number of downloads", f.downloads, 2)
	})
}

// The log's end is written again just before each request of a load in turn. From there on the
// bucket either works, or is away until the node has been restarted.
func TestRewriteDuringALoad(t *testing.T) {
	testutil.Heavy(t)
	for _, restarts := range []bool{false, true} {
		for n, happened := 1, true; happened; n++ {
			inFixture(t, func(f *fixture) {
				f.put(2, "lost")
				f.has("lost")
				f.put(3, "lost-too")
				happened = false
				anyRequest := func(*fault.Request) bool { return true }
				f.network.Inject(fault.Nth(anyRequest, n, 1, fault.Hook(func(*fault.Request) {
					happened = true
					f.put(2, "a")
					f.put(3, "b")
				})))
				if restarts {
					f.network.Inject(fault.Nth(anyRequest, n+3, 1000, fault.Fail(objectstore.ErrUnavailable)))
				}
				_ = f.update() // it may notice the change, or the outage
				f.network.Heal()
				if restarts {
					f.restart()
				}
				if happened {
					f.Logf("before request %d; restarts: %v", n, restarts)
					f.has("a b")
				}
			})
		}
	}
}

// 0.9.0 named no last file, and may have kept lost records below a chunk that the bucket has.
func TestCacheOfEarlierReleaseIsLoadedAgain(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.put(2, "lost")
		f.put(3, "b")
		f.has("lost b")
		lineage, err := json.Marshal(map[string]any{"followed": f.doc.FollowedLog()})
		testutil.Must(f, err)
		testutil.Must(f, f.cache.store.SetLineage(lineage))
		f.restart()
		f.put(2, "a")
		f.has("a b")
	})
}

func TestRenamedNodeLoadsAgain(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.put(2, "a")
		f.has("a")
		f.cache.NodeID = "renamed"
		f.restart()
		f.has("a")
	})
}

func TestJoinedDiskIsNeverDeleted(t *testing.T) {
	joins := map[string]func(*fixture) error{
		"by a promise": func(f *fixture) error {
			_, err := f.cache.store.Promise(f.Context(), 100)
			return err
		},
		"by a history's id": func(f *fixture) error {
			lineage, err := json.Marshal(map[string]any{"id": "h", "followed": f.doc.FollowedLog()})
			testutil.Must(f, err)
			return f.cache.store.SetLineage(lineage)
		},
	}
	for how, join := range joins {
		inFixture(t, func(f *fixture) {
			f.put(2, "a")
			f.has("a")
			testutil.Must(f, join(f))
			f.restart()
			f.bucket.Remove(objectlog.ChunkKey(2))
			testutil.Must(f, f.cache.DropStaleCache(f.Context(), f.network, f.doc))
			if err := f.cache.remove(f.Context(), "it was a cache a moment ago"); err == nil || !disklog.Exists(f.cache.Dir) {
				f.Errorf("a disk that has joined %s is deleted, with the error %v", how, err)
			}
		})
	}
}

func TestWhyStale(t *testing.T) {
	log := registry.FollowedLog{History: "h", Origin: 1}
	loaded := registry.StandbyLineage{Followed: log, Last: registry.LoadedFile{Revision: 5}}
	for _, now := range []registry.FollowedLog{log, {}, {History: "h", Origin: 2}, {History: "h", Origin: 1, Taken: 1}, {History: "i", Origin: 1}} {
		for _, tail := range []record.Revision{0, 4, 5, 6} {
			for _, isOwn := range []bool{false, true} {
				what := fmt.Sprintf("for the log %v, the tail %d and an own disk: %v, keeping", now, tail, isOwn)
				testutil.Equal(t, what, whyStale(loaded, tail, isOwn, now) == "", now == log && tail == 5 && isOwn)
			}
		}
	}
}
