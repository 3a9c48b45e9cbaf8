package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// If the cluster can't be bootstrapped, its elector is live but not ready, and reports the reason.
func TestElectorReadiness(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		store := memstore.New(time.Now)
		if _, err := store.Put(t.Context(), registry.MembersKey, nil, objectstore.Always()); err != nil {
			t.Fatal(err)
		}
		e, err := elector.New(elector.Options{Store: store, ClusterID: "c", LeaderID: "e", Dialer: peer.Dialer{}})
		if err != nil {
			t.Fatal(err)
		}
		d := &process{Process: &config.Process{NodeID: "e"}, metrics: prometheus.NewRegistry()}
		h := (&electorServer{Elector: e, proc: d, reach: &instrumented.Availability{}}).health()
		expect := func(path string, code int, says string) {
			t.Helper()
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
			testutil.Equal(t, path+": the status", w.Code, code)
			testutil.Contains(t, path+": the body", w.Body.String(), says)
			testutil.Equal(t, path+": the content type", w.Header().Get("Content-Type"), "application/json")
		}
		expect("/readyz", http.StatusOK, `"ok":true`)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- e.Run(ctx) }()
		time.Sleep(time.Minute)
		expect("/healthz", http.StatusOK, `"ok":true`)
		expect("/readyz", http.StatusServiceUnavailable, `"code":"origin_refused","reason":"bootstrap: cluster.json is missing`)
		if err := store.Delete(t.Context(), registry.MembersKey, objectstore.Always()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		expect("/readyz", http.StatusOK, `"in_office":true`)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// A standby elector polls the leader directly. Polling the lock instead would cost 24 requests to object storage per
// minute.
func TestElectorInWaitingAsks(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	isLeader, _ := w.runningNodes(t)
	isLeader.untilServed(t, pb.Election_ListMembers_FullMethodName)
}

// untilServed waits until the process has answered a call of method without an error.
func (r *running) untilServed(t *testing.T, method string) {
	t.Helper()
	r.until(t, "served "+method, func(map[string]int) bool {
		for _, m := range r.series(t, "grpc_server_handled_total") {
			labels := map[string]string{}
			for _, l := range m.Label {
				labels[l.GetName()] = l.GetValue()
			}
			if "/"+labels["grpc_service"]+"/"+labels["grpc_method"] == method && labels["grpc_code"] == "OK" && m.Counter.GetValue() > 0 {
				return true
			}
		}
		return false
	})
}
