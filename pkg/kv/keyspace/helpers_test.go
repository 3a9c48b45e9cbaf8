package keyspace

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.uber.org/goleak"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

var ctx = context.Background()

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testNow = time.Date(2025, 1, 2, 3, 4, 5, 6, time.UTC)

// noValues is a cache size that is too small for any value.
const noValues = 1

func begin(t testing.TB) *begun {
	t.Helper()
	return beginBounded(t, 0)
}

func (b *begun) apply(t testing.TB, r *record.Record) *mvccpb.Event {
	t.Helper()
	ev, err := b.w.Apply(r)
	if err != nil {
		t.Fatal(err)
	}
	return ev
}

// stateOf returns all keys and values of a snapshot.
func stateOf(t testing.TB, s *Keyspace, sn *Snapshot) []*mvccpb.KeyValue {
	t.Helper()
	resp, err := s.Range(ctx, sn, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil {
		t.Fatal(err)
	}
	return resp.Kvs
}

func (b *begun) put(t testing.TB, key, value string) *Change {
	t.Helper()
	_, ch, err := b.w.Put(&etcdserverpb.PutRequest{Key: []byte(key), Value: []byte(value)}, b.stamp)
	if err != nil {
		t.Fatal(err)
	}
	b.commit(t, ch.Records[0])
	return ch
}

func (b *begun) del(t testing.TB, key string) *Change {
	t.Helper()
	_, ch, err := b.w.DeleteRange(&etcdserverpb.DeleteRangeRequest{Key: []byte(key)}, b.stamp)
	if err != nil || ch == nil {
		t.Fatalf("delete %q: %v, %v", key, ch, err)
	}
	b.commit(t, ch.Records[0])
	return ch
}

func putChange(b *begun, key, value string) (*Change, error) {
	_, ch, err := b.w.Put(&etcdserverpb.PutRequest{Key: []byte(key), Value: []byte(value)}, b.stamp)
	return ch, err
}

func (b *begun) rangeReq(t testing.TB, req *etcdserverpb.RangeRequest) *etcdserverpb.RangeResponse {
	t.Helper()
	resp, err := b.Range(t.Context(), b.Snapshot(), req)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

var everyKey = etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}

// metricValue returns the value of a counter or gauge.
func metricValue(t interface{ Fatal(args ...any) }, m prometheus.Metric) float64 {
	var out dto.Metric
	if err := m.Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.GetCounter().GetValue() + out.GetGauge().GetValue()
}

// writeTxn takes a transaction through all its steps. The state that it reads from disk must be published.
func writeTxn(w *Working, req *etcdserverpb.TxnRequest, stamp Stamp) (*etcdserverpb.TxnResponse, *Change, error) {
	txn, err := w.keyspace.NewWriteTxn(req)
	if err != nil {
		return nil, nil, err
	}
	defer txn.Close()
	resp, ch, err := w.Txn(txn, stamp)
	for errors.Is(err, ErrReadAhead) {
		if err = txn.ReadAhead(ctx); err == nil {
			resp, ch, err = w.Txn(txn, stamp)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	return resp, ch, txn.Finish(ctx)
}

func benchKey(i int) []byte {
	return fmt.Appendf(nil, "/registry/pods/namespace-%05d/pod-%03d", i/200, i%200)
}

var benchValue = []byte(testutil.Incompressible(1024))

// filled returns a store with the keys /k/0000000 and up, each with a 1 KiB value, plus one key that sorts after them.
func filled(b *testing.B, keys int) *begun {
	s := begin(b)
	value := []byte(testutil.Incompressible(1024))
	var recs []record.Record
	for i := range keys {
		_, ch, err := s.w.Put(&etcdserverpb.PutRequest{Key: fmt.Appendf(nil, "/k/%07d", i), Value: value}, s.stamp)
		if err != nil {
			b.Fatal(err)
		}
		if recs = append(recs, ch.Records[0]); len(recs) == 5000 {
			s.commit(b, recs...)
			recs = nil
		}
	}
	s.commit(b, recs...)
	s.put(b, "/z", "")
	return s
}

// fewKeys is a low threshold for large deletions, which keeps tests fast.
const fewKeys = 3

// fill writes n keys at one revision.
func (b *begun) fill(t testing.TB, n int) {
	t.Helper()
	rev := b.w.Revision() + 1
	recs := make([]record.Record, n)
	for i := range recs {
		recs[i] = record.Record{
			Revision: rev, Sub: int32(i), Epoch: b.stamp.Epoch, Key: fmt.Appendf(nil, "k%06d", i), Value: fmt.Appendf(nil, "v%d", i),
			Created: true, CreateRevision: rev, Version: 1, CreatedAt: testNow, LeaderID: "n1",
		}
		b.apply(t, &recs[i])
	}
	b.commit(t, recs...)
}

// begun is a Keyspace on a history in memory. It has started epoch 1 and published revision 1.
type begun struct {
	*Keyspace
	log   *memoryHistory
	w     *Working
	stamp Stamp
}

// beginBounded is like begin, but limits the value cache.
func beginBounded(t testing.TB, valueCache int64) *begun {
	t.Helper()
	return (&begun{log: new(memoryHistory), stamp: Stamp{LeaderID: "n1", Now: testNow}}).restarted(t, valueCache)
}

// restarted returns a new Keyspace on b's history, with an empty value cache of the given size, in the next epoch.
func (b *begun) restarted(t testing.TB, valueCache int64) *begun {
	t.Helper()
	again := &begun{Keyspace: New(b.log, Options{ValueCache: valueCache}), log: b.log, stamp: b.stamp}
	again.term(t, b.stamp.Epoch+1)
	return again
}

// term starts an epoch on top of the stored history.
func (b *begun) term(t testing.TB, e record.Epoch) {
	t.Helper()
	w, err := b.NewWorking(t.Context())
	testutil.Must(t, err)
	b.w, b.stamp.Epoch = w, e
	r := record.EpochStart(w.Revision()+1, e, "n1", record.KeyState{}, testNow)
	b.apply(t, &r)
	b.commit(t, r)
}

func (b *begun) NewWorking(ctx context.Context) (*Working, error) {
	return b.WorkingFrom(ctx, b.Snapshot(), b.log.tail())
}

// commit stores recs and publishes the working state.
func (b *begun) commit(t testing.TB, recs ...record.Record) {
	t.Helper()
	testutil.Must(t, b.log.append(recs))
	b.Publish(b.w.Snapshot())
}

func (b *begun) compact(rev record.Revision) {
	b.log.compacted = rev
	b.DropCompacted()
}

// reads returns how many values have been read from the history.
func (b *begun) reads() float64 { return float64(b.log.reads.Load()) }
