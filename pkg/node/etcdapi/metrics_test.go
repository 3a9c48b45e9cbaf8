package etcdapi

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

func TestProposalFailed(t *testing.T) {
	for err, want := range map[error]bool{
		primary.ErrNotPrimary: true, primary.ErrUnknownOutcome: true, primary.ErrDraining: true, primary.ErrQueueFull: true,
		context.DeadlineExceeded: true, context.Canceled: true, disklog.ErrDisk: true,
		primary.ErrQuota: false, lease.ErrLeaseNotFound: false, keyspace.ErrKeyNotFound: false, rpctypes.ErrGRPCPermissionDenied: false,
	} {
		if got := proposalFailed(fmt.Errorf("wrapped: %w", err)); got != want {
			t.Errorf("%v: got %v", err, got)
		}
	}
}

func TestMetricsHandlerLeavesOutOwnCalls(t *testing.T) {
	reg := prometheus.NewRegistry()
	for name, services := range map[string][]string{
		"grpc_server_handled_total": {"etcdserverpb.KV", "netsy.peer.v1.Peer"}, "grpc_server_started_total": {"netsy.peer.v1.Election"},
	} {
		calls := promauto.With(reg).NewCounterVec(prometheus.CounterOpts{Name: name}, []string{"grpc_service"})
		for _, service := range services {
			calls.WithLabelValues(service).Inc()
		}
	}
	w := httptest.NewRecorder()
	MetricsHandler(reg).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if body := w.Body.String(); !strings.Contains(body, `{grpc_service="etcdserverpb.KV"} 1`) || strings.Contains(body, "netsy.") || strings.Contains(body, "started") {
		t.Error(body)
	}
}
