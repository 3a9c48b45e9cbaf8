package witness

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

// A Primary has crashed before its first check of the log, which has a chunk for each revision.
func TestRestartChecksOnlyTheChunksAfterTheSnapshot(t *testing.T) {
	const snapshot, end = 5, 9
	for lost := record.Revision(2); lost < end; lost++ {
		bucket := buckettest.New(t)
		bucket.Seal(1)
		for range end - 1 {
			bucket.Write("key")
			bucket.Flush()
		}
		bucket.Snapshot(0, snapshot)
		bucket.Remove(objectlog.ChunkKey(2))
		bucket.Remove(objectlog.ChunkKey(lost))
		store := fault.New(bucket.Store, fault.If(fault.Ops(objectlog.ChunkPrefix, "get"), fault.Hook(func(r *fault.Request) {
			if r.Key < objectlog.ChunkKey(snapshot) {
				t.Errorf("%s is downloaded, although the snapshot covers it", r.Key)
			}
		})))
		witness := New(Config{Bucket: store, Log: objectlog.New(store, objectlog.Options{})})
		got, err := witness.firstGapAfter(t.Context(), 0)
		testutil.Must(t, err)
		want := lost
		if lost <= snapshot {
			want = 0
		}
		testutil.Equal(t, "the first gap, without "+objectlog.ChunkKey(lost), got, want)
	}
}

// A node follows the chain only at its start, so a request that fails once must not hide a gap.
func TestRestartFindsAGapDespiteAFailedListing(t *testing.T) {
	bucket := buckettest.New(t)
	bucket.Seal(1)
	for range 3 {
		bucket.Write("key")
		bucket.Flush()
	}
	bucket.Remove(objectlog.ChunkKey(3))
	store := fault.New(bucket.Store, fault.Once(fault.Ops(objectlog.SnapshotPrefix, "list"), fault.Fail(objectstore.ErrUnavailable)))
	witness := New(Config{Bucket: store, Log: objectlog.New(store, objectlog.Options{})})
	got, err := witness.firstGapAfter(t.Context(), 0)
	testutil.Must(t, err)
	testutil.Equal(t, "the first gap", got, 3)
}
