package ctl

import (
	"bytes"
	"context"
	"encoding/json"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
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
	r.table(&b)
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

func TestTopWrongUse(t *testing.T) {
	for _, args := range []string{"--interval 1ms", "--interval 1h", "--depth 0", "--depth 99", "--sort size", "--limit -1", "--count -1"} {
		_, err := run(t, append([]string{"top"}, strings.Fields(args)...)...)
		if flag, _, _ := strings.Cut(args, " "); ExitStatus(err) != 2 || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

// Writes through the Primary and through a replica are both seen, and only by an admin.
func TestTopRealCluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), realTimeout)
	c, err := devcluster.Start(ctx, devcluster.Options{Dir: t.TempDir(), Nodes: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for i, key := range []string{"/registry/configmaps/shop/settings", "/app/jobs/7/state"} {
		client := kv(t, c, i)
		wg.Go(func() {
			for wait.For(ctx, 10*time.Millisecond) == nil {
				_, _ = client.Put(ctx, &clientpb.PutRequest{Key: []byte(key), Value: make([]byte, 1000-len(key))})
			}
		})
	}
	var r topReport
	for len(r.Prefixes) < 2 && ctx.Err() == nil {
		out, err := runOn(t, c, c, "top", "--interval", "200ms", "-o", "json")
		if err != nil || json.Unmarshal([]byte(out), &r) != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	kinds := map[string]string{}
	for _, p := range r.Prefixes {
		kinds[p.Prefix] = p.Kind
	}
	if kind, ok := kinds["/app/jobs/"]; !ok || kind != "" || kinds["/registry/configmaps/"] != "configmaps" || r.Nodes != 2 {
		t.Errorf("%+v", r)
	}
	if size := r.Total.Bytes / r.Total.Puts; size < 999 || size > 1001 {
		t.Errorf("a put has %g bytes", size)
	}
	if len(r.Clients) != 1 || r.Clients[0].Client == "(anonymous)" || r.Clients[0].Address != "127.0.0.1" {
		t.Errorf("clients: %+v", r.Clients)
	}

	admin := c.AdminFiles()
	peer := filepath.Join(filepath.Dir(admin.Cert), "node-1")
	_, err = run(t, "top", "--config", c.ConfigFile(), "--tls-ca", admin.CA, "--tls-cert", peer+".crt", "--tls-key", peer+".key")
	if err == nil || !strings.Contains(err.Error(), "permission denied: use an admin") {
		t.Errorf("with a node's certificate: %v", err)
	}
}
