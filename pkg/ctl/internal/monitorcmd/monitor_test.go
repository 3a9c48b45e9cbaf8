package monitorcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func TestTopSumsNodes(t *testing.T) {
	top := &top{
		nodes: []registry.Node{{NodeID: "a"}, {NodeID: "b"}, {NodeID: "old"}}, listed: time.Now(), interval: 2 * time.Second, limit: 2,
		ask: func(_ context.Context, n registry.Node, _ *peerpb.TopRequest) (*peerpb.TopResponse, error) {
			if n.NodeID == "old" {
				return nil, status.Error(codes.Unimplemented, "unknown service")
			}
			return &peerpb.TopResponse{
				DurationNanos: 2e9,
				Prefixes: []*peerpb.TopRow{
					{Name: []byte("/registry/pods/"), Detail: "pods", Puts: 30, Deletes: 10, Bytes: 3000},
					{Name: []byte("\x1b[2J\t\n\xff\u202e"), Puts: 5, Bytes: 2e6},
					{Name: []byte("light/"), Puts: 2, Bytes: 20},
					{Puts: 1, Bytes: 10},
				},
				Clients: []*peerpb.TopRow{{Name: []byte("api-" + n.NodeID), Detail: "10.0.0.1", Puts: 38, Deletes: 10, Bytes: 2003030}},
			}, nil
		},
	}
	r, err := top.measure(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r.At = time.Unix(0, 0)
	var b bytes.Buffer
	r.Table(&b)
	want := `1970-01-01T00:00:00Z, over 2s, on 2 of 3 nodes: 48 writes/s, 1.9 MiB/s

WRITES/S|DELETES/S|BYTES/S|KIND|PREFIX
40|10|2.9 KiB|pods|/registry/pods/
5|0|1.9 MiB|-|\x1b[2J\t\n\xff\u202e
3|0|30 B|-|(all others)

WRITES/S|DELETES/S|BYTES/S|ADDRESS|CLIENT
24|5|978 KiB|10.0.0.1|api-a
24|5|978 KiB|10.0.0.1|api-b

old is not counted: it runs a version without top, and needs an upgrade
`
	if got := strings.ReplaceAll(b.String(), "\t", "|"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	top.byBytes = true
	if r, err = top.measure(t.Context()); err != nil || r.Prefixes[0].Bytes != 2e6 {
		t.Errorf("by bytes: %+v, %v", r, err)
	}
}

func TestEvery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 11*time.Second)
		defer cancel()
		n := 0
		if err := every(ctx, 2*time.Second, func(context.Context) error { n++; return nil }); err != nil || n != 6 {
			t.Errorf("%v after %d", err, n)
		}
		ended, end := context.WithCancel(t.Context())
		if err := every(ended, time.Second, func(ctx context.Context) error { end(); return ctx.Err() }); err != nil {
			t.Error(err)
		}
		broken := errors.New("broken pipe")
		if err := every(t.Context(), time.Second, func(context.Context) error { return broken }); !errors.Is(err, broken) {
			t.Error(err)
		}
	})
}

func TestCostFindsProcesses(t *testing.T) {
	v := &clusterview.View{Nodes: make([]clusterview.Node, 4), Elector: &clusterview.Leader{Address: "n0:2381"}}
	for i := range v.Nodes {
		v.Nodes[i].NodeID, v.Nodes[i].PeerURLs = fmt.Sprint(i), []string{fmt.Sprintf("https://n%d:2381", i)}
	}
	v.Processes = []settings.Process{
		{Role: presence.Node, Name: "0", Health: ":9000"},
		{Role: presence.Node, Name: "1", Health: "127.0.0.1:9001"}, // on two machines
		{Role: presence.Node, Name: "2", Health: "127.0.0.1:9001"},
		{Role: presence.Elector, Address: "e:1", Health: "[::]:9002"},
		{Role: presence.Elector, Address: "f:1", Health: "127.0.0.1:9003"},
		{Role: presence.Compactor, Name: "c", Health: "0.0.0.0:9004"},
		{Role: presence.Compactor, Scheduled: true},
	}
	got := strings.Join(healthAddresses(v, "8080"), " ")
	if want := "n0:9000 n1:9001 n2:9001 e:9002 127.0.0.1:9003 c:9004 n3:8080"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
