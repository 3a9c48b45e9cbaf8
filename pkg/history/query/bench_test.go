package query_test

import (
	"context"
	"encoding/hex"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/undo"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/file"
	"github.com/netsy-io/netsy/pkg/record"
)

var (
	benchKeys = flag.Int("day.keys", 1_000_000, "keys of BenchmarkDay; it makes 8.64 changes for each")
	benchDir  = flag.String("day.dir", "", "a directory in which BenchmarkDay keeps its bucket for the next run, and for netsyctl --bucket")
)

func dayKey(i int) string {
	return fmt.Sprintf("/registry/configmaps/namespace-%d/object-%d", i%500, i)
}

// writeDay writes a snapshot with 1 KiB values, then a day of random changes at 100 writes per second in one-minute
// chunks, with a second snapshot ten minutes before the end. Finally it deletes the last of the 500 namespaces.
func writeDay(b *testing.B, st objectstore.Store, keys int) {
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	const perChunk = 6000
	rnd, start := rand.New(rand.NewPCG(1, 2)), time.Now().Add(-24*time.Hour)
	filler := strings.Repeat(`"f:metadata":{"f:labels":{".":{},"f:app":{}}},`, 20)[:896]
	created, modified, versions := make([]record.Revision, keys), make([]record.Revision, keys), make([]int64, keys)
	recordOf := func(i int, rev, prev record.Revision) record.Record {
		var random [64]byte
		_, _ = rand.NewChaCha8([32]byte{byte(rev), byte(rev >> 8), byte(rev >> 16), byte(rev >> 24)}).Read(random[:])
		return record.Record{
			Revision: rev, Epoch: 1, Key: []byte(dayKey(i)), Value: hex.AppendEncode([]byte(filler), random[:]), Created: versions[i] == 1,
			CreateRevision: created[i], PrevRevision: prev, Version: versions[i], CreatedAt: start.Add(time.Duration(int(rev)-keys) * 10 * time.Millisecond),
		}
	}
	var written []int // the key of each revision
	writeSnapshot := func() {
		builder := snapshot.NewBuilder(snapshot.BuildOptions{})
		defer builder.Close()
		must(builder.Begin(snapshot.Base{Purged: record.Revision(len(written) - 1)}))
		for n, i := range written {
			if rev := record.Revision(n + 1); modified[i] == rev {
				r := recordOf(i, rev, 0)
				must(builder.Add(&r))
			}
		}
		d, err := builder.Finish("")
		must(err)
		defer d.Close()
		_, err = snapshot.New(st, snapshot.Options{}).Publish(b.Context(), d, nil)
		must(err)
	}
	for i := range keys {
		written, created[i], modified[i], versions[i] = append(written, i), record.Revision(i+1), record.Revision(i+1), 1
	}
	writeSnapshot()
	writeChunk := func(recs []record.Record) {
		body, err := datafile.EncodeChunk(datafile.Header{Epoch: 1}, recs)
		must(err)
		_, err = st.Put(b.Context(), objectlog.ChunkKey(recs[0].Revision), body, objectstore.IfAbsent())
		must(err)
	}
	for left := keys * 864 / 100 / perChunk; left > 0; left-- {
		recs := make([]record.Record, perChunk)
		for n := range recs {
			i := rnd.IntN(keys)
			written, versions[i] = append(written, i), versions[i]+1
			recs[n] = recordOf(i, record.Revision(len(written)), modified[i])
			modified[i] = recs[n].Revision
		}
		if writeChunk(recs); left == 11 {
			writeSnapshot()
		}
	}
	var deletion []record.Record
	next := record.Revision(len(written) + 1)
	add := func(key, value string, created, prev record.Revision, version int64) {
		r := recordOf(0, next+record.Revision(len(deletion)), prev)
		r.Key, r.Value, r.CreateRevision, r.Version, r.Created, r.Deleted = []byte(key), []byte(value), created, version, version == 1, version == 0
		deletion = append(deletion, r)
	}
	const namespace = "/registry/namespaces/namespace-499"
	add(namespace, kubetest.Object{Kind: "Namespace"}.Protobuf(), next, 0, 1)
	add(namespace, kubetest.Object{Kind: "Namespace", Deleting: true}.Protobuf(), next, next, 2)
	for i := 499; i < keys; i += 500 {
		add(dayKey(i), "", created[i], modified[i], 0)
	}
	add(namespace, "", next, next+1, 0)
	writeChunk(deletion)
}

// noKeys is a fake node on which no key exists.
type noKeys struct{ pb.KVClient }

func (noKeys) Range(context.Context, *pb.RangeRequest, ...grpc.CallOption) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{}, nil
}

func planUndo(ctx context.Context, src replay.Source) error {
	state, err := undo.ReadDeletion(ctx, src, query.Selection{Namespace: "namespace-499"}, undo.Span{}, "")
	if err != nil {
		return err
	}
	defer state.Close()
	plan, err := undo.MakePlan(ctx, state, undo.NewCluster(noKeys{}), undo.Options{})
	if err == nil && len(plan.Steps) != *benchKeys/500+1 {
		err = fmt.Errorf("the plan has %d steps", len(plan.Steps))
	}
	return err
}

// BenchmarkDay measures the commands on a million keys and a day of 100 writes a second, in a local directory.
func BenchmarkDay(b *testing.B) {
	dir := *benchDir
	if dir == "" {
		dir = b.TempDir()
	}
	_, missing := os.Stat(filepath.Join(dir, objectlog.SnapshotKey(record.Revision(*benchKeys))))
	st, err := file.Open(b.Context(), file.Config{Dir: dir})
	if err != nil {
		b.Fatal(err)
	}
	if missing != nil {
		writeDay(b, st, *benchKeys)
	}
	src, morning := replay.Source{Store: st}, replay.Target{Revision: record.Revision(*benchKeys)}
	run := func(name string, command func() error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := command(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("undo", func() error { return planUndo(b.Context(), src) })
	run("history", func() error {
		_, _, err := query.History(b.Context(), src, query.Selection{Object: dayKey(7)}, 0)
		return err
	})
	run("du", func() error {
		_, _, err := query.Measure(b.Context(), src, query.UsageOptions{Depth: 2, Top: 20})
		return err
	})
	run("diff", func() error {
		_, _, err := query.Diff(b.Context(), src, query.Selection{}, morning, replay.Target{})
		return err
	})
}
