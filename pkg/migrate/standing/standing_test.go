package standing

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// willingServer passes every rehearsal.
type willingServer struct{ status atomic.Value }

func (s *willingServer) ShowStatus(line string) { s.status.Store(line) }

func (s *willingServer) Rehearse(_ context.Context, state *bucket.State, _ bool) (objectstore.Store, error) {
	return state.Store(), nil
}

// If etcd has only restarted, no cluster may begin, so that an abort stays possible.
func TestNoStartWhileEtcdHasItsPort(t *testing.T) {
	etcd := []registry.Member{{PeerURLs: []string{"https://etcd:2380"}}}
	t.Run("a voter", func(t *testing.T) { startBesideEtcd(t, registry.Cutover{Members: etcd}) })
	t.Run("a learner", func(t *testing.T) { startBesideEtcd(t, registry.Cutover{Learners: etcd}) })
}

func startBesideEtcd(t *testing.T, doc registry.Cutover) {
	inFixture(t, func(f *fixture) {
		ctx, store := f.Context(), f.bucket.Store
		doc.State, doc.Fence = registry.CutoverPending, 1
		testutil.Must(f, registry.SwapCutover(ctx, store, registry.Cutover{}, doc))
		pending, err := registry.ReadCutover(ctx, store)
		testutil.Must(f, err)
		doc.State = registry.CutoverDone
		testutil.Must(f, registry.SwapCutover(ctx, store, pending, doc))

		var hasStopped atomic.Bool
		open := func(address string) (net.Listener, error) {
			if address == ":2380" && !hasStopped.Load() {
				return nil, ErrInUse
			}
			return bufconn.Listen(1), nil
		}
		server, log := &willingServer{}, hclog.NewNullLogger()
		reporter := standby.StartReporter(ctx, store, standby.Report{Role: presence.Node, Name: "n"}, log)
		defer reporter.Close(nil)
		ended := make(chan error, 1)
		go func() {
			_, err := By(ctx, Config{
				Server: Server{Rehearse: server.Rehearse, ShowStatus: server.ShowStatus},
				Store:  store, Reporter: reporter, Disk: f.cache.Disk, Logger: log,
				Ports: []Port{{Setting: "NETSY_BIND_PEER", Network: "tcp", Address: ":2380", Open: open}},
			})
			ended <- err
		}()
		time.Sleep(time.Minute)
		testutil.Equal(f, "the number of starts beside etcd", len(ended), 0)
		if status := server.status.Load().(string); !strings.Contains(status, "in use by etcd") {
			f.Errorf("the status %q doesn't name etcd", status)
		}
		hasStopped.Store(true)
		testutil.Must(f, <-ended)
	})
}
