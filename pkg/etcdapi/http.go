package etcdapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// HTTP answers what tools ask etcd's client port by plain HTTP: /version, by which
// kubeadm decides whether an external etcd is new enough, and /health. Fields and
// reasons are etcd's (server/etcdserver/api/etcdhttp). In profile etcd there is the JSON gateway, too, to
// the services of calls, a gRPC server: it must not be stopped gracefully before all requests are answered.
func (s *Server) HTTP(calls http.Handler) http.Handler {
	mux := http.NewServeMux()
	if s.o.Profile == ProfileEtcd {
		gateway := newGateway(calls, s.o.Limits)
		mux.Handle("POST /v3/", gateway)
		mux.Handle("POST /v3beta/", gateway)
	}
	mux.HandleFunc("GET /version", s.beforeLogin(func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, reportedVersions)
	}))
	mux.HandleFunc("GET /health", s.beforeLogin(s.health))
	return mux
}

// beforeLogin admits everybody who may try to log in: clients ask for the version first, and probes have no token.
func (s *Server) beforeLogin(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if _, err := s.admit(r.Context(), anyone); err != nil {
			code := http.StatusForbidden
			if status.Code(err) == codes.Unavailable { // the node can't find out whether there are users
				code = http.StatusServiceUnavailable
			}
			http.Error(w, fmt.Sprintf("netsy: %s: %v", r.URL.Path, err), code)
			return
		}
		next(w, r)
	}
}

// reportedCluster is the version of the cluster as a whole: etcd leaves the patch out.
const reportedCluster = "3.6.0"

type versions struct {
	Server  string `json:"etcdserver"`
	Cluster string `json:"etcdcluster"`
	Storage string `json:"storage"`
}

var reportedVersions = versions{Server: reportedVersion, Cluster: reportedCluster, Storage: reportedCluster}

// health is 200 if there is no alarm, but those of ?exclude=, and a read is answered: one that is proven
// current, or with ?serializable=true one of this node alone.
func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	serializable := false
	if v := r.URL.Query().Get("serializable"); v != "" {
		var err error
		if serializable, err = strconv.ParseBool(v); err != nil {
			http.Error(w, fmt.Sprintf("serializable=%s: want true or false", v), http.StatusBadRequest)
			return
		}
	}
	body, code := healthOf(s.unhealthy(r, serializable))
	answer(w, code, body)
}

type health struct {
	Health string `json:"health"` // a string in etcd, too
	Reason string `json:"reason"`
}

// healthOf returns the answer to /health, given what is wrong.
func healthOf(reason string) (body health, code int) {
	if reason != "" {
		return health{"false", reason}, http.StatusServiceUnavailable
	}
	return health{Health: "true"}, http.StatusOK
}

// unhealthy says what is wrong; nothing is if it is empty.
func (s *Server) unhealthy(r *http.Request, serializable bool) string {
	st := s.o.Backend.Status()
	for _, alarm := range st.alarms() {
		if !slices.Contains(r.URL.Query()["exclude"], alarm.String()) {
			return strings.Join(append([]string{"ALARM " + alarm.String()}, st.Errors...), ": ")
		}
	}
	if st.LeaderID == 0 && !serializable {
		return "RAFT NO LEADER"
	}
	if err := s.probeRead(r.Context(), serializable); err != nil {
		return fmt.Sprintf("RANGE ERROR:%v", err)
	}
	return ""
}

func answer(w http.ResponseWriter, code int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // the asker may have gone; there is nobody to tell
}
