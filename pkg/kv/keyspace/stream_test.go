package keyspace

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"weak"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// merged is the protobuf merge of a stream's parts, which is the result of decoding their concatenation. It also checks
// that each field is in the right part.
type merged struct {
	etcdserverpb.RangeResponse
	parts int
}

func (m *merged) add(part *etcdserverpb.RangeResponse) error {
	if m.Header != nil {
		return fmt.Errorf("part %v after the last", part)
	}
	if last := part.Header != nil; !last && (part.More || part.Count != 0) || len(part.Kvs) == 0 && (!last || m.parts > 0) {
		return fmt.Errorf("part %d is %v", m.parts, part)
	}
	b, err := proto.Marshal(part)
	if err != nil {
		return err
	}
	m.parts++
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(b, &m.RangeResponse)
}

// streamOnce compares the streamed response to req with the response of Range.
func (m *machine) streamOnce(t *rapid.T, req *etcdserverpb.RangeRequest, want *etcdserverpb.RangeResponse, wantErr error) {
	if !inKeyOrder(req) || filtered(req) {
		wantErr = ErrUnsupported
	}
	bounds := streamBounds{part: rapid.IntRange(1, 300).Draw(t, "part"), read: rapid.IntRange(1, 4).Draw(t, "read")}
	var got merged
	err := m.s.rangeStream(ctx, m.s.Snapshot(), req, bounds, got.add)
	if !errors.Is(err, wantErr) || (err != nil) != (wantErr != nil) {
		t.Fatalf("stream of %v: error %v, want %v", req, err, wantErr)
	}
	if err != nil {
		return
	}
	same(t, "stream of "+req.String(), &got.RangeResponse, want)
	old := req.Revision > 0 && req.Revision < m.published()
	m.saw("parts", got.parts > 1)
	m.saw("parts, old", got.parts > 1 && old && m.s.pins.at(record.Revision(req.Revision), kvbase.Everything) == nil)
}

// putMany writes n keys with values of the given size at once.
func (b *begun) putMany(t testing.TB, n, size int) {
	t.Helper()
	recs := make([]record.Record, n)
	for i := range recs {
		ch, err := putChange(b, fmt.Sprintf("k%04d", i), strings.Repeat("v", size))
		if err != nil {
			t.Fatal(err)
		}
		recs[i] = ch.Records[0]
	}
	b.commit(t, recs...)
}

// No part exceeds the size limit, and no value is read before its part is needed.
func TestStreamIsBounded(t *testing.T) {
	const keys, size = 500, 50_000
	b := beginBounded(t, noValues)
	b.putMany(t, keys, size)
	var got merged
	before := b.reads()
	err := b.RangeStream(t.Context(), b.Snapshot(), &everyKey, func(part *etcdserverpb.RangeResponse) error {
		if n := proto.Size(part); n > defaultBounds.part+100 || n < defaultBounds.part/2 && part.Header == nil {
			t.Errorf("a part has %d bytes", n)
		}
		if err := got.add(part); err != nil {
			return err
		}
		if ahead := int(b.reads()-before) - len(got.Kvs); ahead > 0 {
			t.Errorf("%d values are read ahead", ahead)
		}
		return nil
	})
	if err != nil || got.Count != keys || len(got.Kvs) != keys || got.parts < keys*size/defaultBounds.part {
		t.Errorf("%d of %d keys in %d parts, %v", len(got.Kvs), got.Count, got.parts, err)
	}
}

// A stalled client blocks no writes, sees a single revision, and keeps that revision in memory only until it is
// compacted.
func TestStreamWhileWriting(t *testing.T) {
	for _, old := range []bool{false, true} {
		t.Run(fmt.Sprintf("old=%v", old), func(t *testing.T) {
			b := begin(t)
			b.putMany(t, 3, defaultBounds.part)
			req, want := proto.CloneOf(&everyKey), b.Snapshot().Revision()
			if old {
				req.Revision = int64(want)
				b.put(t, "k0001", "not yet")
			}
			state := weak.Make(b.Snapshot())
			var got merged
			err := b.RangeStream(t.Context(), b.Snapshot(), req, func(part *etcdserverpb.RangeResponse) error {
				b.put(t, "k0002", "later")
				if got.parts == 1 {
					b.compact(want + 1)
					if runtime.GC(); state.Value() != nil {
						t.Error("the compacted state is still in memory")
					}
				}
				return got.add(part)
			})
			if !errors.Is(err, kvbase.ErrCompacted) || got.parts != 2 || len(got.Kvs[1].Value) != defaultBounds.part {
				t.Errorf("%d parts, %v", got.parts, err)
			}
			if len(b.streams.states) != 0 {
				t.Error("the stream has left its state behind")
			}
		})
	}
}

// Like Range, a stream of the current state restarts on a newer state if it is compacted before its first part.
func TestStreamOvertaken(t *testing.T) {
	b := begin(t)
	b.putMany(t, 3, defaultBounds.part)
	before := b.Snapshot()
	b.put(t, "k0002", "later")
	b.compact(b.Snapshot().Revision())
	var got merged
	err := b.RangeStream(t.Context(), before, &everyKey, got.add)
	if err != nil || got.Header.Revision != int64(b.Snapshot().Revision()) || string(got.Kvs[2].Value) != "later" {
		t.Errorf("%v, %v", got.Header, err)
	}
	req := proto.CloneOf(&everyKey)
	req.Revision = int64(before.Revision())
	if err := b.RangeStream(t.Context(), before, req, got.add); !errors.Is(err, kvbase.ErrCompacted) {
		t.Error(err)
	}
}

// After a stream is cut short by its limit, the next page is served from memory.
func TestPagesOfStreams(t *testing.T) {
	b := begin(t)
	b.putMany(t, 3, 1)
	req := proto.CloneOf(&everyKey)
	req.Limit = 2
	var first, second merged
	if err := b.RangeStream(t.Context(), b.Snapshot(), req, first.add); err != nil || !first.More {
		t.Fatal(&first, err)
	}
	b.put(t, "k0002", "later")
	b.log.lose(1, 4) // remove the records from the history
	req.Key, req.Revision = []byte("k0002"), first.Header.Revision
	if err := b.RangeStream(t.Context(), b.Snapshot(), req, second.add); err != nil || second.Count != 1 || string(second.Kvs[0].Value) != "v" {
		t.Error(&second, err)
	}
}
