package etcdapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/kv/watch"
)

func (b *budgeted) resume(key string) unread {
	create := &pb.WatchCreateRequest{Key: []byte(key), StartRevision: 1}
	return b.ask("/etcdserverpb.Watch/Watch",
		&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
}

// awaitValue returns how long a watch took to deliver its value.
func (b *budgeted) awaitValue(u unread) time.Duration {
	b.Helper()
	defer time.AfterFunc(time.Hour, u.cancel).Stop()
	start := time.Now()
	var r pb.WatchResponse
	for len(r.Events) == 0 {
		must(b.T, u.RecvMsg(&r))
	}
	if got := r.Events[0].Kv.Value; !bytes.Equal(got, largeValue) {
		b.Errorf("got %d bytes, want the large value", len(got))
	}
	return time.Since(start)
}

// stalledWriter is an HTTP client that stops reading at the first event.
type stalledWriter struct {
	*httptest.ResponseRecorder
	until <-chan struct{}
}

func (w stalledWriter) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("events")) {
		<-w.until
		runtime.KeepAlive(p)
		return 0, io.ErrClosedPipe
	}
	return len(p), nil
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestWatchersShareALargeValue(t *testing.T) {
	const pairs = 30
	withBudget(t, 1<<20, func(b *budgeted) {
		before, gateway := liveHeap(), b.api.HTTP(b.grpc)
		var stalled unread
		for range pairs {
			stalled = b.resume("k0")
			body := strings.NewReader(`{"create_request": {"key": "azA=", "start_revision": 1}}`)
			go gateway.ServeHTTP(stalledWriter{httptest.NewRecorder(), b.Context().Done()},
				httptest.NewRequestWithContext(b.Context(), http.MethodPost, "/v3/watch", body))
		}
		synctest.Wait()
		if each := (liveHeap() - before) / pairs; each > int64(len(largeValue)) {
			b.Errorf("two stalled watches take %d bytes, want less than a copy of their value", each)
		}
		if took := b.awaitValue(b.resume("k1")); took > 0 {
			b.Errorf("another watch waited for %v, want no delay", took)
		}
		time.Sleep(time.Minute)
		b.awaitValue(stalled)
	})
}

func TestStalledStreamsEncodeOnlyTheirShare(t *testing.T) {
	const streams, window, value = 256, 64 << 10, 2 << 10
	withBudget(t, 1<<20, func(b *budgeted) {
		client := pb.NewWatchClient(b.dial())
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("small")}}
		for range streams {
			s, err := client.Watch(b.Context())
			must(b.T, err)
			must(b.T, s.Send(&pb.WatchRequest{RequestUnion: create}))
		}
		synctest.Wait()
		heapAfterWindow := func() int64 {
			for range window / value {
				_, err := b.kv.Put(b.Context(), &pb.PutRequest{Key: []byte("small"), Value: make([]byte, value)})
				must(b.T, err)
				synctest.Wait()
			}
			runtime.GC() // it takes two collections to empty a sync.Pool
			return liveHeap()
		}
		before := heapAfterWindow() // the client buffers the first
		if each := (heapAfterWindow() - before) / streams; each > window/4 {
			b.Errorf("a stalled stream takes %d bytes, want at most %d", each, window/4)
		}
	})
}

func TestStalledWatchersMakeRoom(t *testing.T) {
	withBudget(t, 1<<20, func(b *budgeted) {
		for i := 1; i < largeKeys; i++ {
			b.resume(fmt.Sprint("k", i))
		}
		if took := b.awaitValue(b.resume("k0")); took > (largeKeys-2)*(watchStallTimeout+paceInterval) {
			b.Errorf("a reading client waited for %v, want at most one stall timeout for each client before it", took)
		}
		if testutil.ToFloat64(b.dropped) == 0 {
			b.Error("no stalled client was dropped, want those that hold a value")
		}
	})
}

// A value is one buffer, which a slow link takes minutes to carry.
func TestFramesCountAsProgress(t *testing.T) {
	for _, megabytes := range []int{1, 15} { // the marks of the larger one are over a minute apart
		inBubble(t, watch.Options{BudgetBytes: 1 << 20, RingEvents: 1}, func(b *bubble) {
			const clients, rate = 4, 1800 // the last one waits
			s := newStreet(b, 0)
			s.givesUpAfter = time.Duration(megabytes) * time.Hour
			s.writeDistinct(clients, megabytes*1e6)
			for i := range clients {
				stream := s.open(s.dial(s.admins, rate, 1), wholePast(i))
				s.readers.Go(func() { s.expect(stream, 1, s.givesUpAfter) })
			}
			s.readers.Wait()
		})
	}
}

// A fleet of watchers shares a large revision, so what each of them adds must not grow with it.
func TestMarksOfALargeMessageAreFew(t *testing.T) {
	block := mem.SliceBuffer(make([]byte, 1<<20))
	allocations := func(blocks int) float64 {
		data := slices.Repeat(mem.BufferSlice{block}, blocks)
		return testing.AllocsPerRun(1, func() { (&watchMessage{sender: &watchSender{}}).trackProgress(data) })
	}
	if small, large := allocations(1), allocations(48); large > 2*small {
		t.Errorf("a stream allocates %v objects for 48 MiB, and %v for 1 MiB", large, small)
	}
}

func TestTurnsToMark(t *testing.T) {
	for size, want := range map[int]int64{1: 1, 1 << 20: 1, 2 << 20: 2, 32 << 20: 8} {
		if got := turnsToMark(int64(markStep(size))); got != want {
			t.Errorf("a message of %d bytes: got %d, want %d", size, got, want)
		}
	}
}

func TestHasStalled(t *testing.T) {
	for _, c := range []struct {
		stream, connection time.Duration // seconds
		streams            int64
		want               bool
	}{
		{19, 3600, 1, false}, {20, 20, 1, true}, {20, 20, 1000, true},
		{59, 19, 1, false}, {60, 0, 1, true}, {599, 0, 10, false}, {600, 0, 10, true},
	} {
		if got := hasStalled(c.stream*time.Second, c.connection*time.Second, c.streams); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// expiringWriter is a stalledWriter whose write ends at its deadline.
type expiringWriter struct {
	stalledWriter
	expire func()
}

func (w expiringWriter) SetWriteDeadline(time.Time) error {
	w.expire()
	return nil
}

func TestStalledGatewayWatchersMakeRoom(t *testing.T) {
	withBudget(t, 1<<20, func(b *budgeted) {
		gateway, ended := b.api.HTTP(b.grpc), make(chan struct{}, largeKeys)
		for _, key := range []string{"azE=", "azI=", "azM="} {
			deadline, expire := context.WithCancel(b.Context())
			w := expiringWriter{stalledWriter{httptest.NewRecorder(), deadline.Done()}, expire}
			body := strings.NewReader(`{"create_request": {"key": "` + key + `", "start_revision": 1}}`)
			go func() {
				gateway.ServeHTTP(w, httptest.NewRequestWithContext(b.Context(), http.MethodPost, "/v3/watch", body))
				ended <- struct{}{}
			}()
		}
		time.Sleep(time.Minute)
		if took := b.awaitValue(b.resume("k0")); took > 0 {
			b.Errorf("a reading client waited for %v, want no delay", took)
		}
		synctest.Wait()
		if len(ended) != 1 {
			b.Errorf("%d requests have ended, want one", len(ended))
		}
	})
}

type countingBuffer struct {
	text   []byte
	writes int
}

func (b *countingBuffer) Write(p []byte) (int, error) {
	b.text = append(b.text, p...)
	b.writes++
	return len(p), nil
}

func TestEventsAreWrittenAsByProtojson(t *testing.T) {
	keyValue := rapid.Custom(func(t *rapid.T) *mvccpb.KeyValue {
		number := func() int64 { return rapid.Int64().Draw(t, "number") }
		key := rapid.SliceOfN(rapid.Byte(), 0, 7).Draw(t, "key")
		if rapid.Bool().Draw(t, "absent") {
			return nil
		}
		return &mvccpb.KeyValue{
			Key: key, Value: bytes.Repeat(key, rapid.IntRange(0, 30_000).Draw(t, "size")),
			CreateRevision: number(), ModRevision: number(), Version: number(), Lease: number(),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		r := &pb.WatchResponse{Header: &pb.ResponseHeader{}, WatchId: 1, Fragment: rapid.Bool().Draw(t, "fragment")}
		for i := range rapid.IntRange(1, 4).Draw(t, "events") {
			r.Events = append(r.Events, &mvccpb.Event{
				Type: mvccpb.Event_EventType(i % 2), Kv: keyValue.Draw(t, "kv"), PrevKv: keyValue.Draw(t, "previous"),
			})
		}
		compact := func(text []byte, err error) string {
			var out bytes.Buffer
			if err != nil || json.Compact(&out, text) != nil {
				t.Fatalf("got %.300s, %v, want JSON", text, err)
			}
			return out.String()
		}
		var out countingBuffer
		line := eventsLine{watch.Response{Own: r}}
		err := line.write(&out)
		want := `{"result":` + compact(jsonFormat.Marshal(r)) + "}"
		if got := compact(out.text, err); got != want {
			t.Fatalf("got %.500s, want %.500s", got, want)
		}
		if size, err := line.size(); size != len(out.text) || err != nil {
			t.Fatalf("the line has %d bytes, but its size is %d: %v", len(out.text), size, err)
		}
		maxSize := line.maxSize()
		if len(out.text) > maxSize {
			t.Fatalf("the line has %d bytes, want at most %d", len(out.text), maxSize)
		}
		if maxSize <= progressBytes && out.writes != 1 { // writeChunk joins the writes of a longer line
			t.Fatalf("%d bytes took %d writes, want one", len(out.text), out.writes)
		}
	})
}
