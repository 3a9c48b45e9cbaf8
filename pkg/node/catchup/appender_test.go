package catchup

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// largeChunks writes n chunks of one record, each of which fills a transaction.
func (w *world) largeChunks(epoch record.Epoch, n int) {
	for range n {
		w.puts = run(w.puts, epoch, 1)
		last := w.puts[len(w.puts)-1:]
		last[0].Value = make([]byte, appendBytes)
		w.chunk(epoch, last)
	}
}

func TestChunksBeforeALaterEpochAreKept(t *testing.T) {
	w := newWorld(t)
	w.largeChunks(1, 1)
	w.write(1, 2, 3)
	w.write(2, 1)
	cfg := w.config()
	cfg.Limit = 1
	if _, err := CatchUp(t.Context(), cfg); !errors.As(err, new(*HigherEpochError)) {
		t.Fatal(err)
	}
	if slot, pos, _ := w.local.Logged(); slot != 4 || pos.Revision != 6 || w.local.Tail() != pos {
		t.Errorf("the copy ends at %v, and remembers %v in slot %d", w.local.Tail(), pos, slot)
	}
	w.catchUp()
}

// The log is longer than the queue, so the reader must not block on the queue after storing has failed.
func TestAStoreThatFailsEndsTheRead(t *testing.T) {
	w := newWorld(t)
	w.largeChunks(1, queuedBytes/appendBytes+2)
	w.must(w.local.Close())
	l := &loader{Config: w.config()}
	l.Logger = hclog.NewNullLogger()
	if _, _, err := l.readLog(t.Context(), 0); !errors.Is(err, disklog.ErrClosed) {
		t.Errorf("got %v, want the store's error", err)
	}
}

func TestSmallChunksShareATransaction(t *testing.T) {
	w := newWorld(t)
	w.write(1, slices.Repeat([]int{1}, 100)...)
	cfg := w.config()
	reg := prometheus.NewRegistry()
	st, err := mvcc.Open(t.Context(), mvcc.Options{Dir: t.TempDir(), ClusterID: "c", NodeID: "n", Logger: hclog.NewNullLogger(), Metrics: disklog.NewMetrics(reg)})
	w.must(err)
	defer st.Close()
	cfg.Store = st
	_, err = CatchUp(t.Context(), cfg)
	w.must(err)
	families, err := reg.Gather()
	w.must(err)
	var appends uint64
	for _, f := range families {
		if f.GetName() == "netsy_mvcc_append_records" {
			appends = f.GetMetric()[0].GetHistogram().GetSampleCount()
		}
	}
	if appends != 1 || st.Tail().Revision != 100 {
		t.Errorf("%d transactions stored %d revisions", appends, st.Tail().Revision)
	}
}

// BenchmarkMicroCatchUp measures the start of an empty copy from a log without snapshots, until its keys can be read.
// One operation is the whole log, with values of 1 KiB.
func BenchmarkMicroCatchUp(b *testing.B) {
	for _, c := range []struct{ chunks, records int }{{3000, 1}, {50, 4000}} {
		b.Run(fmt.Sprintf("chunks=%d/records=%d", c.chunks, c.records), func(b *testing.B) {
			must := func(err error) {
				if err != nil {
					b.Fatal(err)
				}
			}
			bucket, value, rev := memstore.New(nil), make([]byte, 1024), record.Revision(0)
			for range c.chunks {
				recs := make([]record.Record, c.records)
				for i := range recs {
					rev++
					recs[i] = record.Record{Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "k%d", rev), Value: value, Created: true, CreateRevision: rev, Version: 1}
				}
				body, err := datafile.EncodeChunk(datafile.Header{LeaderID: "p", Epoch: 1, ChunkID: "id"}, recs)
				must(err)
				_, err = bucket.Put(b.Context(), objectlog.ChunkKey(recs[0].Revision), body, objectstore.IfAbsent())
				must(err)
			}
			for b.Loop() {
				st, err := mvcc.Open(b.Context(), mvcc.Options{Dir: b.TempDir(), ClusterID: "c", NodeID: "n", Logger: hclog.NewNullLogger()})
				must(err)
				_, err = CatchUp(b.Context(), Config{
					Store: st, Log: objectlog.New(bucket, objectlog.Options{}), Snapshots: snapshot.New(bucket, snapshot.Options{}), Limit: AnyEpoch,
				})
				must(err)
				_, err = st.NewWorking(b.Context())
				must(errors.Join(err, st.Close()))
			}
		})
	}
}
