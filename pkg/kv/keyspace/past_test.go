package keyspace

import (
	"fmt"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// historyReads returns how many reads at a past revision found no state in memory.
func (b *begun) historyReads(t *testing.T) uint64 {
	var m dto.Metric
	testutil.Must(t, b.metrics.oldRangeSeconds.Write(&m))
	return m.Histogram.GetSampleCount()
}

// rewritten returns a store whose keys k000 to k199 were written in one revision, which it also returns, and then again.
func rewritten(t *testing.T) (b *begun, old int64) {
	b = begin(t)
	old = b.rewrite(t, "old")
	b.rewrite(t, "new")
	return b, old
}

// rewrite writes the keys k000 to k199 in one revision, and returns it.
func (b *begun) rewrite(t *testing.T, value string) int64 {
	txn := &etcdserverpb.TxnRequest{}
	for i := range 200 {
		put := &etcdserverpb.PutRequest{Key: fmt.Appendf(nil, "k%03d", i), Value: []byte(value)}
		txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
	}
	_, ch, err := writeTxn(b.w, txn, b.stamp)
	testutil.Must(t, err)
	b.commit(t, ch.Records...)
	return int64(b.w.Revision())
}

func TestPagesOfAPastRevisionScanOnce(t *testing.T) {
	b, old := rewritten(t)
	for i := 0; i < 200; i += 20 {
		page := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: fmt.Appendf(nil, "k%03d", i), RangeEnd: []byte("l"), Limit: 20, Revision: old})
		testutil.Equal(t, "the page", fmt.Sprintf("%d %d %s", page.Count, len(page.Kvs), page.Kvs[19].Value), fmt.Sprint(200-i, " 20 old"))
	}
	testutil.Equal(t, "the reads of the history", b.historyReads(t), 1)
}

// A pinned state can be as large as the current one, so a read that has no next page leaves none behind.
func TestWholeAnswersOfAPastRevisionPinNothing(t *testing.T) {
	b, old := rewritten(t)
	for range 2 {
		testutil.Equal(t, "an absent key", b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("k-"), Revision: old}).Count, 0)
		testutil.Equal(t, "the count", b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Revision: old, CountOnly: true}).Count, 200)
		list := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Revision: old})
		testutil.Equal(t, "the value", string(list.Kvs[0].Value), "old")
	}
	testutil.Equal(t, "the pins", b.pins.added.Load(), 0)
}

func TestPastValuesStayOutOfTheCache(t *testing.T) {
	b, old := rewritten(t)
	_, deletion, err := b.w.DeleteRange(&etcdserverpb.DeleteRangeRequest{Key: []byte("k000")}, b.stamp)
	testutil.Must(t, err)
	b.commit(t, deletion.Records...)
	before := b.values.cache.bytes
	for _, when := range []string{"from the history", "from a pinned state"} {
		for _, key := range []string{"k000", "k100"} {
			testutil.Equal(t, key+" "+when, string(b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte(key), Revision: old}).Kvs[0].Value), "old")
		}
		testutil.Equal(t, "the cached bytes after reads "+when, b.values.cache.bytes, before)
		b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 1, Revision: old})
	}
}

func TestPinnedPastStatesAreNoLargerThanTheStore(t *testing.T) {
	for name, c := range map[string]struct {
		end  string
		kept int
	}{
		"all 200 keys": {"l", 1},
		"a quarter":    {"k050", 4},
		"a few":        {"k010", maxPins - 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := begin(t)
			var revisions []record.Revision
			for range maxPins {
				revisions = append(revisions, record.Revision(b.rewrite(t, "v")))
			}
			present := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 1}).Header.Revision
			b.rewrite(t, "v")
			revisions = revisions[:len(revisions)-1] // the last is that of the list above
			for _, rev := range revisions {
				b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte(c.end), Limit: 1, Revision: int64(rev)})
			}
			for i, rev := range revisions {
				pinned := b.pins.at(rev, kvbase.NewKeyRange([]byte("k"), []byte(c.end))) != nil
				testutil.Equal(t, fmt.Sprint("revision ", rev, " is pinned"), pinned, i >= len(revisions)-c.kept)
			}
			testutil.Equal(t, "the list that began in the present is pinned", b.pins.at(record.Revision(present), kvbase.Everything) != nil, true)
		})
	}
}
