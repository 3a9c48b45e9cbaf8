package traffic

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/kube"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestRowOf(t *testing.T) {
	var parser kube.Parser
	for _, c := range []struct {
		prefix         string
		depth          int
		key, row, kind string
	}{
		{"", 2, "/registry/pods/default/web", "/registry/pods/", "pods"},
		{"", 2, "/registry/minions/m1", "/registry/minions/", "nodes"},
		{"", 1, "/registry/services/specs/default/web", "/registry/services/specs/", "services"},
		{"", 2, "/registry/example.com/widgets/shop/w", "/registry/example.com/widgets/", "widgets.example.com"},
		{"", 3, "/app/jobs/7/state", "/app/jobs/7/", ""},
		{"", 2, "/tenant-a/masterleases/10.0.0.1", "/tenant-a/masterleases/", "masterleases"},
		{"", 2, "/tenant-a/secrets/shop/db", "/tenant-a/secrets/", "secrets"},
		{"/registry/", 2, "/registry/pods/default/web", "/registry/pods/", "pods"},
		{"/registry/pods/", 2, "/registry/pods/default/web", "/registry/pods/default/", "pods"},
		{"/registry/pods/default/", 2, "/registry/pods/default/web", "/registry/pods/default/web", "pods"},
		{"", 2, "/app/users/7/name", "/app/users/", ""},
		{"", 3, "/app/users/7/name", "/app/users/7/", ""},
		{"", 2, "app/lock", "app/", ""},
		{"/app", 1, "/app/users/7/name", "/app/users/", ""},
		{"", 2, "flat", "flat", ""},
		{"", 2, "/flat", "/flat", ""},
		{"", 2, "/", "/", ""},
		{"k", 2, "k", "k", ""},
	} {
		if got := (grouping{c.prefix, c.depth}).rowOf(&parser, c.key); got != (rowID{c.row, c.kind}) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func FuzzRowOf(f *testing.F) {
	f.Add("/registry/", "pods/a/b", uint8(2))
	f.Add("", "//\xff/", uint8(1))
	f.Fuzz(func(t *testing.T, prefix, rest string, depth uint8) {
		row := grouping{prefix, 1 + int(depth)%MaxDepth}.rowOf(&kube.Parser{}, prefix+rest)
		if !strings.HasPrefix(prefix+rest, row.name) || !strings.HasPrefix(row.name, prefix) {
			t.Errorf("the row of %q under %q is %q", prefix+rest, prefix, row.name)
		}
	})
}

func lines(rows []*pb.TopRow) string {
	var out []string
	for _, r := range rows {
		out = append(out, fmt.Sprintf("%s %s %d %d %d", r.Name, r.Detail, r.Puts, r.Deletes, r.Bytes))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func put(key string) *etcdpb.RequestOp {
	return &etcdpb.RequestOp{Request: &etcdpb.RequestOp_RequestPut{RequestPut: &etcdpb.PutRequest{Key: []byte(key), Value: []byte("vv")}}}
}

func TestMeterCountsWhatWasWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		alice, bob := Client{"alice", "10.0.0.1"}, Client{"bob", "10.0.0.2"}
		m.Put(alice, put("a/before").GetRequestPut())
		var all, some *pb.TopResponse
		var wg sync.WaitGroup
		wg.Go(func() { all, _ = m.count(t.Context(), time.Second, grouping{"", 1}) })
		wg.Go(func() { some, _ = m.count(t.Context(), time.Second, grouping{"b/", 1}) })
		synctest.Wait()
		if !m.Active() {
			t.Error("it is not active while it counts")
		}
		m.Put(alice, put("a/1").GetRequestPut())
		m.Delete(alice, &etcdpb.DeleteRangeRequest{Key: []byte("absent")}, &etcdpb.DeleteRangeResponse{})
		nested := &etcdpb.TxnRequest{Success: []*etcdpb.RequestOp{put("b/2")}, Failure: []*etcdpb.RequestOp{put("never")}}
		m.Txn(bob, &etcdpb.TxnRequest{
			Success: []*etcdpb.RequestOp{put("never")},
			Failure: []*etcdpb.RequestOp{
				{Request: &etcdpb.RequestOp_RequestDeleteRange{RequestDeleteRange: &etcdpb.DeleteRangeRequest{Key: []byte("a/")}}},
				{Request: &etcdpb.RequestOp_RequestTxn{RequestTxn: nested}},
			},
		}, &etcdpb.TxnResponse{Responses: []*etcdpb.ResponseOp{
			{Response: &etcdpb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: &etcdpb.DeleteRangeResponse{Deleted: 7}}},
			{Response: &etcdpb.ResponseOp_ResponseTxn{ResponseTxn: &etcdpb.TxnResponse{Succeeded: true, Responses: []*etcdpb.ResponseOp{{}}}}},
		}})
		wg.Wait()
		for got, want := range map[string]string{
			lines(all.Prefixes):  "a/  1 7 5; b/  1 0 5",
			lines(all.Clients):   "alice 10.0.0.1 1 0 5; bob 10.0.0.2 1 7 5",
			lines(some.Prefixes): "b/2  1 0 5",
			lines(some.Clients):  "bob 10.0.0.2 1 0 5",
		} {
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		if m.Active() || all.DurationNanos != int64(time.Second) {
			t.Errorf("active %v after %d ns", m.Active(), all.DurationNanos)
		}
	})
}

func TestSessionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		ctx, cancel := context.WithCancel(t.Context())
		for range maxSessions {
			go m.count(ctx, time.Hour, grouping{})
		}
		synctest.Wait()
		if _, err := m.count(ctx, time.Hour, grouping{}); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("one too many: %v", err)
		}
		cancel()
		if synctest.Wait(); m.Active() {
			t.Error("it counts for callers that have left")
		}
	})
}

// Heavy hitters are found even if they first appear after the table is full, and the total stays exact.
func TestTableIsBounded(t *testing.T) {
	const light = 20 * maxRows
	var tab table
	for i := range light {
		tab.add(rowID{name: fmt.Sprint(i, strings.Repeat("x", 1000))}, counts{puts: 1, bytes: 10})
		if i >= light/2 && i%10 == 0 {
			tab.add(rowID{name: "often"}, counts{puts: 1, bytes: 1})
		}
		if i == light/2 {
			tab.add(rowID{name: "large"}, counts{puts: 1, bytes: 1e6})
		}
	}
	rows, puts := tab.messages(), int64(0)
	for _, r := range rows {
		if puts += r.Puts; len(r.Name) > maxNameBytes {
			t.Fatalf("a name of %d bytes", len(r.Name))
		}
	}
	if len(rows) > maxRows+1 || puts != light+light/20+1 {
		t.Errorf("%d rows with %d puts", len(rows), puts)
	}
	often, large := tab.rows[rowID{name: "often"}], tab.rows[rowID{name: "large"}]
	if often == nil || often.puts < light/20-1 || large == nil {
		t.Errorf("often: %+v, large: %+v", often, large)
	}
}

func TestTimelineCoversADay(t *testing.T) {
	var line timeline
	start := time.Unix(1e9, 0)
	for i := range int(72 * time.Hour / sampleInterval) {
		age := time.Duration(i) * sampleInterval
		line.add(start.Add(age), Sample{Epoch: 1, Revision: record.Revision(50 * i), InUse: int64(i)})
		if i%997 != 1 {
			continue
		}
		var covered time.Duration
		periods := line.messages()
		for _, p := range periods {
			if covered += time.Duration(p.DurationNanos); p.Revisions != 10*p.DurationNanos/1e9 {
				t.Fatalf("after %s: %v is not 10 writes a second", age, p)
			}
		}
		if len(periods) > maxPeriods || covered < min(age, 24*time.Hour) || covered > 25*time.Hour || periods[len(periods)-1].InUseBytes != int64(i) {
			t.Fatalf("after %s: %d periods cover %s, the last is %v", age, len(periods), covered, periods[len(periods)-1])
		}
	}
}

func TestCatchingUpAndJumpsAreNoWrites(t *testing.T) {
	var line timeline
	for i, s := range []Sample{{0, 0, 0}, {0, 500, 0}, {1, 900, 0}, {1, 903, 0}, {2, 1e9, 0}, {2, 1e9 + 4, 0}} {
		line.add(time.Unix(int64(i), 0), s)
	}
	var got []int64
	for _, p := range line.messages() {
		got = append(got, p.Revisions)
	}
	if want := []int64{0, 0, 3, 0, 4}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

type keySizes map[string]int64

func (k keySizes) Has(key string) bool { _, ok := k[key]; return ok }

func (k keySizes) Sizes() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for _, key := range slices.Sorted(maps.Keys(k)) {
			if !yield(key, k[key]) {
				return
			}
		}
	}
}

func TestLargestNamesOnlyKinds(t *testing.T) {
	const definitions = "/apiextensions.k8s.io/customresourcedefinitions/"
	groups, rest := largest(keySizes{
		"/registry/pods/shop/a": 500, "/registry/pods/shop/b": 400,
		"/registry" + definitions + "widgets.example.com": 1, "/registry/example.com/widgets/shop/w": 800,
		"/acme" + definitions + "rockets.acme.com": 1, "/acme/pods/shop/a": 100, "/acme/space.acme.com/none/shop/r": 1,
		"/acme" + definitions + "rockets.space.com": 1, "/acme/space.com/rockets/shop/r": 700,
		"/registry/alice.example.com/passwords/x": 300, "/registry/bob/x": 300, // look like kinds, but none is defined
		"/vault/secrets/a/b": 500, // not Kubernetes
		"flat":               9,
	})
	var got []string
	for _, g := range append(groups, rest) {
		got = append(got, fmt.Sprintf("%s %d %d", g.Kind, g.Keys, g.Bytes))
	}
	want := []string{
		"custom resources 2 1500", "pods 3 1000", " 2 600", " 1 500", "customresourcedefinitions 3 3", " 1 1", " 1 9",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestLargestIsBounded(t *testing.T) {
	keys := keySizes{}
	for i := range int64(100) {
		keys[fmt.Sprintf("tenant-%d/key", i)] = i
	}
	groups, rest := largest(keys)
	if len(groups) != maxGroups || groups[0].Bytes != 99 || rest.Keys != 100-maxGroups || rest.Bytes != 91*92/2 {
		t.Errorf("%v, and %v", groups, rest)
	}
}

type source struct{ walks atomic.Int64 }

func (s *source) Sample() Sample { return Sample{Epoch: 1, InUse: 7} }
func (s *source) Keys() Keys     { s.walks.Add(1); return keySizes{"a/b": 3} }

func TestKeysAreWalkedOnlyOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &source{}
		s := NewServer(&Meter{}, src)
		go s.Run(t.Context())
		time.Sleep(time.Minute + time.Second)
		if n := src.walks.Load(); n != 0 {
			t.Errorf("%d walks while nobody asked", n)
		}
		for range 10 {
			o, err := s.GetOverview(t.Context(), nil)
			if err != nil || len(o.Timeline) != 12 || len(o.Largest) != 1 || src.walks.Load() != 1 {
				t.Fatalf("%v, %v, after %d walks", o, err, src.walks.Load())
			}
		}
	})
}

func TestTopRefusesWrongRequests(t *testing.T) {
	for _, req := range []*pb.TopRequest{{Depth: 1}, {DurationNanos: int64(time.Hour), Depth: 1}, {DurationNanos: 1e9}, {DurationNanos: 1e9, Depth: 1 << 30}} {
		if err := NewServer(&Meter{}, nil).Top(req, nil); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%v: %v", req, err)
		}
	}
}

// BenchmarkMicroTop measures the overhead that netsyctl top adds to one put.
func BenchmarkMicroTop(b *testing.B) {
	var m Meter
	m.begin(&session{grouping: grouping{depth: 2}})
	req := put("/registry/pods/default/web-5d9c7b6f4-x2x7q").GetRequestPut()
	for b.Loop() {
		m.Put(Client{"kube-apiserver", "10.0.0.1"}, req)
	}
}
