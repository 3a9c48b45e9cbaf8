package node

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/node/internal/health"
	"github.com/netsy-io/netsy/pkg/record"
)

// HealthHandler serves these routes:
//
//   - /healthz: the process works.
//   - /readyz: it can serve reads and writes. Codes listed in ?exclude= count as ready. With ?require=fit,
//     an unfit replica is not ready.
//   - /keepz: the machine should not be replaced.
//   - /metrics.
//
// elector, if not nil, returns the status of the elector in the same process.
func (n *Node) HealthHandler(elector func() any) http.Handler {
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, p page, ok bool) {
		p.OK = ok
		if elector != nil {
			p.Elector = elector()
		}
		writeProbe(w, ok, p)
	}
	mux.HandleFunc("GET /keepz", func(w http.ResponseWriter, _ *http.Request) {
		why := cmp.Or(n.health.Published().Replace, Readied{Code: CodeOK})
		keep := why.Code == CodeOK
		writeProbe(w, keep, map[string]any{"ok": keep, "code": why.Code, "reason": why.Reason, "node_id": n.o.NodeID})
	})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		p, _ := n.page()
		answer(w, p, n.fatal() == nil)
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		p, a := n.page()
		ready := a.Ready.Except(query["exclude"]...)
		if ready && a.Avoid.Code != "" && query.Get("require") == "fit" {
			p.Code, p.Reason = a.Avoid.Code, a.Avoid.Reason
			writeProbe(w, false, p)
			return
		}
		answer(w, p, ready)
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(n.o.Metrics, promhttp.HandlerOpts{}))
	return mux
}

func writeProbe(w http.ResponseWriter, ok bool, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has disconnected
}

// page is the response body of /healthz and /readyz. See docs/reference/alerts.md#readiness-codes.
type page struct {
	OK           bool            `json:"ok"` // true with status 200, false with 503
	Code         Code            `json:"code"`
	Reason       string          `json:"reason"`
	Warning      *Readied        `json:"warning,omitempty"`
	NodeID       string          `json:"node_id"`
	Health       string          `json:"health"`
	PrimaryState string          `json:"primary_state"`
	Primary      string          `json:"primary,omitempty"`
	Epoch        record.Epoch    `json:"epoch"`
	HasLeader    bool            `json:"has_leader"`
	Revision     record.Revision `json:"revision"`
	Draining     bool            `json:"draining"`
	Term         *termPage       `json:"reign,omitempty"`
	Elector      any             `json:"elector,omitempty"`
}

// termPage describes the Primary's term.
type termPage struct {
	Durability registry.Mode `json:"durability"`
	Voters     []string      `json:"voters,omitempty"` // node ids
	ReadLease  bool          `json:"read_lease"`       // the read lease is valid
}

// page returns the response body without OK, and the assessment that it shows.
func (n *Node) page() (page, health.Assessment) {
	f := n.health.Facts()
	a := health.Assess(f)
	p := page{
		Code:         a.Ready.Code,
		Reason:       advice.Fixed(n.o.ClusterFlags...).Relayed(a.Ready.Reason),
		NodeID:       n.o.NodeID,
		Health:       a.Own.Health.String(),
		PrimaryState: f.Role.String(),
		Primary:      f.Primary,
		Epoch:        record.Epoch(n.ClusterState().Epoch),
		HasLeader:    f.HasLeader,
		Revision:     n.mvcc.Snapshot().Revision(),
		Draining:     f.Stopping || f.HandsOver,
	}
	if a.Ready.Warning.Code != "" {
		p.Warning = &a.Ready.Warning
	}
	if term, _ := n.state.current(); term != nil {
		mode, voters, lease := term.Status()
		p.Term = &termPage{Durability: mode, ReadLease: lease}
		for _, v := range voters {
			p.Term.Voters = append(p.Term.Voters, v.NodeID)
		}
	}
	return p, a
}
