package replication

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

func benchRecords(first record.Revision, n int) []record.Record {
	recs := make([]record.Record, n)
	value := []byte(testutil.Incompressible(1024))
	for i := range recs {
		rev := first + record.Revision(i)
		recs[i] = record.Record{
			Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "/registry/pods/namespace-%d/pod-%d", rev%50, rev%5000), Value: value,
			Version: 1, CreateRevision: rev, Created: true, CreatedAt: testNow, LeaderID: "p",
		}
	}
	return recs
}

// BenchmarkMicroMessage measures one follow-stream message with n records of 1 KiB. "encode" is the Primary's shared
// work plus that for one replica. "decode" is the replica's work before it stores the records.
func BenchmarkMicroMessage(b *testing.B) {
	for _, n := range []int{1, 64, 512} {
		recs := benchRecords(2, n)
		want := appendMessage(b, recs)
		b.Run(fmt.Sprintf("encode/records=%d", n), func(b *testing.B) {
			b.SetBytes(int64(len(want)))
			b.ReportAllocs()
			var got []byte
			for b.Loop() {
				got = appendMessage(b, recs)
			}
			if !bytes.Equal(got, want) {
				b.Error("it came out differently")
			}
		})
		b.Run(fmt.Sprintf("decode/records=%d", n), func(b *testing.B) {
			b.SetBytes(int64(len(want)))
			b.ReportAllocs()
			for b.Loop() {
				var m peerpb.FollowResponse
				if err := proto.Unmarshal(want, &m); err != nil {
					b.Fatal(err)
				}
				e, err := decode(m.GetAppend().GetRecords())
				if err != nil || len(e.recs) != n || e.recs[n-1].Revision != recs[n-1].Revision {
					b.Fatalf("%d records: %v", len(e.recs), err)
				}
			}
		})
	}
}

func appendMessage(b *testing.B, recs []record.Record) []byte {
	msgs, last := gather([]*batch{newBatch(recs)}, recs[0].Revision-1, maxAppend)
	if len(msgs) != len(recs) {
		b.Fatalf("%d records of %d fit into one message", len(msgs), len(recs))
	}
	msg, err := proto.Marshal(&peerpb.FollowResponse{Message: &peerpb.FollowResponse_Append{Append: &peerpb.Append{
		Records: msgs, CommittedRevision: int64(last), CompactionRevision: 1,
	}}})
	if err != nil {
		b.Fatal(err)
	}
	return msg
}

// BenchmarkMicroReplicate measures one batch of n records of 1 KiB: sent over an in-memory stream, stored by a replica
// with an fsync, acknowledged, committed and published. It excludes the Primary's own disk.
func BenchmarkMicroReplicate(b *testing.B) {
	for _, n := range []int{1, 64, 512} {
		b.Run(fmt.Sprintf("records=%d", n), func(b *testing.B) { benchReplicate(b, n) })
	}
}

func benchReplicate(b *testing.B, n int) {
	p, r := newNode(b, "p"), newNode(b, "r")
	f := p.term(1)
	l := &link{serve: f.Serve, peer: "r", window: 16}
	b.Cleanup(l.wg.Wait)
	following := r.follow(1, l)
	following.mustAgree()
	rev := record.Revision(1)
	r.awaitAck(f, rev)
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		recs := benchRecords(rev+1, n)
		b.StartTimer()
		rev += record.Revision(n)
		f.Send(recs)
		f.Stored(rev)
		r.awaitAck(f, rev)
		f.Committed(rev, 0)
		r.awaitPublished(rev)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(int(rev)-1), "ns/record")
	following.stop() // watches are notified just after readers see a revision
	if r.st.Tail().Revision != rev || r.st.Snapshot().Revision() != rev || r.hub.Revision() != rev {
		b.Errorf("the follower stored up to %d, published up to %d, of %d", r.st.Tail().Revision, r.st.Snapshot().Revision(), rev)
	}
}

// BenchmarkMicroFollowDeletion measures one deletion of 100,000 keys on a replica. It reports the CPU time until the
// ack, which delays all later writes, and until publication, which delays this replica's clients.
func BenchmarkMicroFollowDeletion(b *testing.B) {
	const keys = 100_000
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	n := newNode(b, "r")
	w, err := n.st.NewWorking(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	n.applier.working = w
	var store, publish time.Duration
	for rev := record.Revision(1); b.Loop(); rev += 2 {
		b.StopTimer()
		puts, tombstones := make([]record.Record, keys), make([]record.Record, keys)
		for i := range puts {
			puts[i] = record.Record{
				Revision: rev, Sub: int32(i), Epoch: 1, Key: fmt.Appendf(nil, "/registry/things/namespace/%08d", i), Value: make([]byte, 64), Created: true,
				CreateRevision: rev, Version: 1,
			}
			tombstones[i] = record.Record{Revision: rev + 1, Sub: int32(i), Epoch: 1, Key: puts[i].Key, Deleted: true, CreateRevision: rev, PrevRevision: rev}
		}
		msgs, _ := gather([]*batch{newBatch(rangedel.Pack(tombstones, rangedel.Large))}, rev, maxAppend)
		n.store(puts)
		n.applier.Stored(b.Context(), puts)
		if err := n.applier.Committed(b.Context(), rev, 0); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		start := processorTime(b)
		e, err := decode(msgs)
		if err == nil {
			err = n.st.AppendFollowed(b.Context(), 1, e.recs)
		}
		stored := processorTime(b)
		n.applier.Stored(b.Context(), e.recs)
		if err = errors.Join(err, n.applier.Committed(b.Context(), rev+1, 0)); err != nil || n.st.Snapshot().Len() != 0 {
			b.Fatal(err)
		}
		store, publish = store+stored-start, publish+processorTime(b)-stored
	}
	b.ReportMetric(float64(store.Microseconds())/1000/float64(b.N), "store-cpu-ms/op")
	b.ReportMetric(float64(publish.Microseconds())/1000/float64(b.N), "publish-cpu-ms/op")
}

// processorTime returns the CPU time that this thread has used.
func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		b.Fatal(err)
	}
	return time.Duration(t.Nano())
}
