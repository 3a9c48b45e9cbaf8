package resync

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func created(rev record.Revision, key, value string) record.Record {
	return record.Record{Revision: rev, Epoch: 1, Key: []byte(key), Value: []byte(value), Created: true, CreateRevision: rev, Version: 1}
}

// history returns records that include a lease with the given TTL.
func history(ttl string) []record.Record {
	return []record.Record{
		record.EpochStart(1, 1, "0", record.KeyState{}, time.Now()),
		created(2, "gone", "v"),
		{Revision: 3, Epoch: 1, Key: []byte("gone"), Deleted: true, CreateRevision: 2, PrevRevision: 2},
		created(4, string(record.LeaseKey(7)), ttl),
		created(5, "key", "v"),
	}
}

func storeWith(t testing.TB, recs []record.Record) *mvcc.Store {
	s, err := mvcc.Open(t.Context(), mvcc.Options{Dir: t.TempDir(), ClusterID: "c", NodeID: "n"})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	for batch := range slices.Chunk(recs, 2000) {
		must(t, s.AppendLogged(t.Context(), batch))
	}
	w, err := s.NewWorking(t.Context())
	must(t, err)
	must(t, s.Publish(w.Snapshot()))
	s.SetLogged(1, s.Tail())
	return s
}

func TestSumCoversKeysLeasesAndUsers(t *testing.T) {
	seen, all := map[uint64]bool{0: true}, digest{}
	for _, key := range []string{"key", string(record.LeaseKey(7)), record.AuthKey, record.AuthPrefix + "user"} {
		for i, change := range []func(*record.Record){
			func(r *record.Record) { all.add(r) },
			func(r *record.Record) { r.Value = nil },
			func(r *record.Record) { r.Revision++ },
			func(r *record.Record) { r.CreateRevision++ },
			func(r *record.Record) { r.Version++ },
			func(r *record.Record) { r.Lease++ },
		} {
			r, d := created(2, key, "v"), digest{}
			change(&r)
			if d.add(&r); seen[d.sum()] {
				t.Errorf("change %d of %q goes unnoticed", i, key)
			}
			seen[d.sum()] = true
		}
	}
	if all.sum() != 0x1603b13d775c3a2d {
		t.Errorf("the sum %#x is not the one that other versions compute", all.sum())
	}
}

// Each digit is the TTL that one copy has for a lease. The first node is the Primary.
func TestTheBucketDecides(t *testing.T) {
	for _, c := range []struct{ bucket, nodes, want string }{
		{"", "111", "agrees agrees agrees"}, // the bucket isn't read
		{"1", "112", "agrees agrees reloads"},
		{"1", "211", "reloads agrees agrees"},
		{"1", "221", "different different agrees"},
		{"1", "223", "different different different"},
		{"", "112", "disputed disputed disputed"},
		{"1", "2", ""},
	} {
		testutil.Bubble(t, func(t *testing.T) {
			bucket := memstore.New(nil)
			if c.bucket != "" {
				chunk, err := datafile.EncodeChunk(datafile.Header{LeaderID: "0", Epoch: 1, ChunkID: "id"}, history(c.bucket))
				must(t, err)
				_, err = bucket.Put(t.Context(), objectlog.ChunkKey(1), chunk, objectstore.IfAbsent())
				must(t, err)
			}
			healers, ends := make([]*Healer, len(c.nodes)), make([]error, len(c.nodes))
			for i, ttl := range c.nodes {
				store := storeWith(t, history(string(ttl)))
				must(t, store.Compact(t.Context(), record.Revision(3+i))) // each node keeps a different part of the history
				healers[i] = New(Config{
					Store: store, Bucket: bucket, Logger: hclog.NewNullLogger(),
					Cluster: func(context.Context) (registry.Cluster, error) { return registry.Cluster{}, nil },
					Members: func() int { return len(healers) }, SuspectBucket: func() {},
					Ask: func(context.Context, *pb.GetNodeStateRequest, time.Duration) []*pb.NodeState {
						return slices.Delete(statesOf(healers), i, i+1)
					},
					Leads:  func() bool { return i == 0 },
					GiveUp: func(err error) { ends[i] = err },
				})
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*sumEvery+askEvery/2)
			defer cancel()
			var wg sync.WaitGroup
			for _, h := range healers {
				wg.Go(func() { h.Run(ctx) })
				time.Sleep(time.Second)
			}
			wg.Wait()
			var got []string
			for i, h := range healers {
				r := h.Report()
				if got = append(got, r.State); errors.Is(ends[i], disklog.ErrCorrupt) {
					got[i] = "reloads"
				}
				if recent := time.Since(time.Unix(0, r.ComparedUnixNano)) < sumEvery; r.State == Agrees && !recent {
					t.Errorf("%+v: node %d was compared only once", c, i)
				}
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%+v: %v", c, got)
			}
		})
	}
}

func statesOf(healers []*Healer) (states []*pb.NodeState) {
	for _, h := range healers {
		states = append(states, &pb.NodeState{Health: pb.Health_HEALTH_HEALTHY, Copy: h.Report()})
	}
	states[0].PrimaryState = pb.PrimaryState_PRIMARY_STATE_ACTIVE
	return states
}

func TestLoneNodeNamesItsDamagedFile(t *testing.T) {
	h := New(Config{Store: storeWith(t, history("1")), Ask: func(context.Context, *pb.GetNodeStateRequest, time.Duration) []*pb.NodeState { return nil }})
	path := filepath.Join(h.cfg.Store.Dir(), "netsy.db.aside-20260501T110000")
	must(t, os.WriteFile(path, []byte("data"), 0o600))
	advice, err := h.makeRoom(t.Context(), 0)
	must(t, err)
	if kept, _ := os.ReadFile(path); !strings.Contains(advice, path) || string(kept) != "data" {
		t.Errorf("the file has %q, and the advice is %q", kept, advice)
	}
}

// BenchmarkSum checksums 100,000 values of 2 KiB. It reports the resulting share of one core, both at the normal
// interval and for a database so large that restFactor sets the interval.
func BenchmarkSum(b *testing.B) {
	recs, value := make([]record.Record, 100_000), make([]byte, 2048)
	for i := range recs {
		recs[i] = created(record.Revision(i+1), fmt.Sprintf("/registry/pods/default/pod-%d", i), "")
		recs[i].Value = value
	}
	store := storeWith(b, recs)
	used := func() time.Duration {
		var u syscall.Rusage
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := used()
	for b.Loop() {
		_, err := sumOfCopy(b.Context(), store, 0)
		must(b, err)
	}
	cpu, wall := (used()-before).Seconds()/float64(b.N), b.Elapsed().Seconds()/float64(b.N)
	b.ReportMetric(cpu, "cpu-s/op")
	b.ReportMetric(100*cpu/max(sumEvery.Seconds(), (restFactor+1)*wall), "%core")
	b.ReportMetric(100*cpu/((restFactor+1)*wall), "%core-if-large")
}
