package etcddiff

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// TestSameGateway sends the same JSON to both gateways. Ids differ, and so do revisions, because Netsy's leases consume
// them. The codes of KV errors within Lock and Election also differ, because etcd returns Unknown for all.
func TestSameGateway(t *testing.T) {
	etcd, err := startEtcd(t.Context(), t, "etcd")
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := etcd.close(); err != nil {
			t.Error(err)
		}
	}()
	subject := subjectFor(t)
	for _, step := range []struct{ path, body string }{
		{"kv/put", `{"key":"Zm9v","value":"YmFy"}`},
		{"kv/put", `{"key":"Zm9v","value":"YmF6","prev_kv":true}`},
		{"kv/put", `{"key":"Zm9v","prevKv":true,"ignore_value":true,"new":{}}`},
		{"kv/put", ``},
		{"kv/put", `{}`},
		{"kv/put", `{"key":`},
		{"kv/put", `{"key":7}`},
		{"kv/put", `{"key":"Zm9v","lease":"99"}`},
		{"kv/put", `{"key":"Zm9v","value":"YmFy"}{"key":"Zm9v","value":"YmF6"}`},
		{"kv/range", `{"key":"Zm9v"}`},
		{"kv/range", `{"key":"AA==","range_end":"AA==","sort_order":"DESCEND","sort_target":"MOD","count_only":true}`},
		{"kv/range", `{"key":"Zm9v","revision":"999"}`},
		{"kv/range", `{"key":"Zm9v","sort_order":"NONE","revision":-1}`},
		{"kv/txn", `{"compare":[{"key":"Zm9v","result":"GREATER","target":"VERSION","version":"0"}],"success":[{"requestRange":{"key":"Zm9v"}}],"failure":[]}`},
		{"kv/txn", `{"success":[{"request_put":{"key":"Zm9v"}},{"request_put":{"key":"Zm9v"}}]}`},
		{"kv/deleterange", `{"key":"Zm9v","prev_kv":true}`},
		{"kv/compaction", `{"revision":"1000"}`},
		{"kv/nothing", `{}`},
		{"lease/grant", `{"ID":"7","TTL":"60"}`},
		{"lease/grant", `{"ID":"7","TTL":"60"}`},
		{"lease/keepalive", `{"ID":"7"}`},
		{"lease/keepalive", `{"ID":"8"}`},
		{"lease/keepalive", `{"ID":"7"}{"ID":"8"}`},
		{"lease/timetolive", `{"ID":"7","keys":true}`},
		{"kv/lease/leases", `{}`},
		{"lock/lock", `{"name":"bA==","lease":"7"}`},
		{"lock/lock", `{"name":"bA==","lease":"7"}`},
		{"lock/unlock", `{"key":"bC83"}`},
		{"election/leader", `{"name":"ZQ=="}`},
		{"election/campaign", `{"name":"ZQ==","value":"YQ==","lease":"7"}`},
		{"election/campaign", `{"name":"ZQ==","value":"Yg==","lease":"7"}`},
		{"election/leader", `{"name":"ZQ=="}`},
		{"election/proclaim", `{"leader":{"name":"ZQ==","key":"ZS83","rev":"1","lease":"7"},"value":"Yw=="}`},
		{"election/proclaim", `{"value":"Yw=="}`},
		{"election/resign", `{"leader":{"name":"ZQ==","key":"ZS83","rev":"1","lease":"7"}}`},
		{"election/resign", `{}`},
		{"lease/revoke", `{"ID":"7"}`},
		{"lease/revoke", `{"ID":"7"}`},
	} {
		want, got := post(t, etcd, "/v3/"+step.path, step.body, nil), post(t, subject, "/v3/"+step.path, step.body, nil)
		if step.path == "lease/timetolive" {
			want, got = secondsLeft.ReplaceAllString(want, "TTL"), secondsLeft.ReplaceAllString(got, "TTL")
		}
		if want != got {
			t.Errorf("%s %s\n  etcd:    %s\n  subject: %s", step.path, step.body, want, got)
		}
	}
	for _, step := range []struct{ path, body, header, value string }{
		{"/v3beta/kv/range", `{"key":"Zm9v"}`, "Accept", "*/*"},
		{"/v3/kv/range", `{"key":"Zm9v"}`, "Grpc-Metadata-Hasleader", "true"},
		{"/v3/kv/range", `{"key":"Zm9v"}`, "Grpc-Timeout", "1M"},
		{"/v3/kv/range", `{"key":"Zm9v"}`, "Grpc-Timeout", "0S"},
		{"/v3/kv/range", `{"key":"Zm9v"}`, "Grpc-Timeout", "soon"},
	} {
		header := http.Header{step.header: {step.value}}
		if want, got := post(t, etcd, step.path, step.body, header), post(t, subject, step.path, step.body, header); want != got {
			t.Errorf("%s with %v\n  etcd:    %s\n  subject: %s", step.path, header, want, got)
		}
	}
}

var (
	differing   = regexp.MustCompile(`"(cluster_id|member_id|raft_term|revision|rev|[a-z]+_revision)":"\d+",?`)
	secondsLeft = regexp.MustCompile(`"TTL":"5\d"`)
)

// post returns the answer's status and its JSON, with fields in order.
func post(t *testing.T, s *server, path, body string, header http.Header) string {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	if s.CA != "" {
		cfg, err := (transport.TLSInfo{TrustedCAFile: s.CA, CertFile: s.Cert, KeyFile: s.Key}).ClientConfig()
		if err != nil {
			t.Fatal(err)
		}
		client.Transport = &http.Transport{DisableKeepAlives: true, TLSClientConfig: cfg}
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.Endpoints[0]+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	maps.Copy(req.Header, header)
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	out := fmt.Sprint(resp.StatusCode, " ", resp.Header.Get("Content-Type"))
	for lines := json.NewDecoder(resp.Body); ; {
		var v any
		if err := lines.Decode(&v); err == io.EOF {
			return out
		} else if err != nil {
			t.Fatalf("%s %s: %v after %s", path, body, err, out)
		}
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		out += " " + strings.ReplaceAll(differing.ReplaceAllString(string(b), ""), ",}", "}")
		out = strings.ReplaceAll(out, "\u00a0", " ") // protobuf randomizes the kind of space in its errors for each binary
	}
}
