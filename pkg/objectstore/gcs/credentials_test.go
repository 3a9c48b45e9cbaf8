package gcs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/storage"
	"google.golang.org/api/option"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/base/transport"
)

func TestRejectedTokenIsReplaced(t *testing.T) {
	var issued atomic.Int32
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"access_token": "%d", "expires_in": 3600}`, issued.Add(1))
	}))
	defer issuer.Close()
	file := filepath.Join(t.TempDir(), "credentials.json")
	account := fmt.Appendf(nil, `{"type": "external_account", "audience": "a", "subject_token_type": "t",
		"token_url": %q, "credential_source": {"file": %q}}`, issuer.URL, file)
	if err := os.WriteFile(file, account, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", file)
	s := open(t, func(w http.ResponseWriter, _ *http.Request) { refuse(w, 401, "authError", "Invalid Credentials") })
	found, err := detect(s.transport)
	if err != nil {
		t.Fatal(err)
	}
	s.tokens = newTokens(found.TokenProvider, s.transport) // a store on plain HTTP has none
	defer s.Close()
	for range 200 {
		token, err := s.tokens.Token(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if token.Value == "2" {
			return
		}
		_, _ = s.Stat(t.Context(), "k")
		time.Sleep(20 * time.Millisecond)
	}
	t.Errorf("%d tokens were fetched, want the second in use", issued.Load())
}

// By default the library exports its metrics to Cloud Monitoring, which no operator has asked Netsy to contact.
func TestNoMetricsAreExported(t *testing.T) {
	testutil.RealTime(t)
	metadata := httptest.NewServer(http.NotFoundHandler())
	defer metadata.Close()
	t.Setenv("GCE_METADATA_HOST", metadata.Listener.Addr().String())
	file := filepath.Join(t.TempDir(), "credentials.json")
	account := fmt.Appendf(nil, `{"type": "service_account", "project_id": "p", "client_email": "a@example.com", "private_key": "k", "token_uri": %q}`, metadata.URL)
	if err := os.WriteFile(file, account, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", file)
	s, err := Open(t.Context(), Config{Bucket: "b"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(stacks.String(), "go.opentelemetry.io/otel/sdk/metric") {
		t.Errorf("an exporter of metrics is running:\n%s", &stacks)
	}
}

// The library gives its question about the universe only a second, which a busy metadata server exceeds.
func TestMetadataServerIsAskedOnlyForTokens(t *testing.T) {
	testutil.RealTime(t)
	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/token") {
			t.Errorf("the metadata server was asked for %s, want only tokens", r.URL.Path)
		}
		fmt.Fprint(w, `{"access_token": "t", "expires_in": 3600, "token_type": "Bearer"}`)
	}))
	defer metadata.Close()
	t.Setenv("GCE_METADATA_HOST", metadata.Listener.Addr().String())
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir()) // hides gcloud's credentials
	var authorization atomic.Value
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorization.Store(r.Header.Get("Authorization"))
		fmt.Fprint(w, `{"generation": "1"}`)
	}))
	defer bucket.Close()

	s := &Store{transport: &transport.Transport{}} // Open sends no tokens over plain HTTP
	client, err := s.connect(t.Context(), false, []option.ClientOption{option.WithEndpoint(bucket.URL), storage.WithDisabledClientMetrics()})
	testutil.Must(t, err)
	defer s.Close()
	s.bucket = client.Bucket("b")
	_, err = s.Stat(t.Context(), "k")
	testutil.Must(t, err)
	testutil.Equal(t, "the request's authorization", fmt.Sprint(authorization.Load()), "Bearer t")
}
