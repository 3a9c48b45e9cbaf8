package gcs

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"cloud.google.com/go/auth"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

func refuse(w http.ResponseWriter, status int, reason, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"error":{"code":%d,"message":%q,"errors":[{"domain":"global","reason":%q,"message":%q}]}}`, status, message, reason, message)
}

func open(t *testing.T, h http.HandlerFunc) *Store {
	t.Helper()
	testutil.RealTime(t)
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	s, err := Open(t.Context(), Config{Bucket: "b", Prefix: "prod", Endpoint: srv.URL})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestHints checks that each error response yields one line with the cause, the next step and the answer.
func TestHints(t *testing.T) {
	for _, c := range []struct {
		status          int
		reason, message string
		kind            error
		want            string
	}{
		{404, "notFound", "The specified bucket does not exist.", objectstore.ErrPermanent, `bucket "b" does not exist at URL: create it or correct storage.bucket_name`},
		{401, "authError", "Invalid Credentials", objectstore.ErrPermanent,
			"Google Cloud Storage refused the credentials: check GOOGLE_APPLICATION_CREDENTIALS, or the service account of the machine or pod"},
		{403, "forbidden", "x does not have storage.objects.create access", objectstore.ErrPermanent,
			"access is denied: put of b/prod/k takes storage.objects.create and storage.objects.delete (docs/install/bucket.md#permissions)"},
		{403, "forbidden", "x lacks storage.folders.create", objectstore.ErrPermanent,
			"Google Cloud Storage answered put of b/prod/k: 403 forbidden: x lacks storage.folders.create"},
		{403, "retentionPolicyNotMet", "Object is subject to bucket's retention policy", objectstore.ErrPermanent,
			`bucket "b" has a retention policy or a hold, under which b/prod/k can't be replaced or deleted: remove it, or use a bucket without`},
		{403, "accountDisabled", "The billing account is disabled.", objectstore.ErrPermanent, "Google Cloud Storage answered put of b/prod/k: 403 accountDisabled: The billing account is disabled."},
		{503, "backendError", "Backend Error", objectstore.ErrUnknownOutcome, "Google Cloud Storage answered put of b/prod/k: 503 backendError: Backend Error"},
	} {
		s := open(t, func(w http.ResponseWriter, _ *http.Request) { refuse(w, c.status, c.reason, c.message) })
		_, err := s.Put(t.Context(), "k", []byte("x"), objectstore.IfMatch("5"))
		want := c.want
		if answer := fmt.Sprintf("%d %s: %s", c.status, c.reason, c.message); !strings.HasSuffix(want, answer) {
			want += "; the answer was " + answer
		}
		if got := strings.ReplaceAll(fmt.Sprint(err), s.cfg.Endpoint, "URL"); got != want || !errors.Is(err, c.kind) {
			t.Errorf("%s:\n%s\nexpected\n%s\nkind: %v", c.reason, got, want, c.kind)
		}
	}
}

func TestEveryRequestQuotesTheAnswer(t *testing.T) {
	s := open(t, func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, 403, "vpcServiceControls", "It is prohibited.")
	})
	_, get := s.Get(t.Context(), "k")
	_, stat := s.Stat(t.Context(), "k")
	_, list := s.List(t.Context(), "", "", 0)
	for op, err := range map[string]error{"get": get, "stat": stat, "list": list, "delete": s.Delete(t.Context(), "k", objectstore.Always())} {
		if want := ": 403 vpcServiceControls: It is prohibited."; !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %q, want it to end with %q", op, err, want)
		}
	}
}

// TestNoToken covers errors from Google's token endpoint, including clock skew.
func TestNoToken(t *testing.T) {
	bad := &http.Response{StatusCode: 400}
	for _, c := range []struct {
		err  *auth.Error
		want provider.Cause
		kind error
	}{
		{&auth.Error{Response: bad, Body: []byte(`{"error":"invalid_grant","error_description":"Invalid JWT: Token must be a short-lived token (60 minutes) and in a reasonable timeframe. Check your iat and exp values in the JWT claim."}`)},
			provider.WrongClock, objectstore.ErrPermanent},
		{&auth.Error{Response: bad, Body: []byte(`{"error":"invalid_grant","error_description":"Invalid JWT Signature."}`)}, provider.WrongCredentials, objectstore.ErrPermanent},
		{&auth.Error{Err: io.ErrUnexpectedEOF}, provider.NoCredentials, objectstore.ErrUnavailable},
	} {
		if got := reportAuth(provider.Begin(t.Context()), provider.Report{}, c.err); got.Cause != c.want || kindOfAuth(c.err) != c.kind {
			t.Errorf("%s: %v, %v", c.err.Body, got.Cause, kindOfAuth(c.err))
		} else if want := "400 invalid_grant: Invalid JWT"; c.err.Response != nil && !strings.Contains(got.String(), want) {
			t.Errorf("got %q, want it to quote %q", got, want)
		}
	}
}

// TestThrottled checks that a throttled write is resent with its whole body and its condition.
func TestThrottled(t *testing.T) {
	var mu sync.Mutex
	var seen []string
	s := open(t, func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, fmt.Sprint(r.Method, " ", r.URL.Query().Get("ifGenerationMatch"), " ", strings.Count(string(b), "123456789")))
		switch {
		case len(seen)%3 != 0:
			refuse(w, 429, "rateLimitExceeded", "The object exceeded the rate limit for object mutation operations")
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		default:
			fmt.Fprint(w, `{"generation":"6","crc32c":"4waSgw=="}`)
		}
	})
	if v, err := s.PutStream(t.Context(), "k", strings.NewReader("123456789"), 9, objectstore.IfMatch("5")); err != nil || v != "6" {
		t.Fatal(v, err)
	}
	if err := s.Delete(t.Context(), "k", objectstore.IfMatch("6")); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(seen, ", "), "POST 5 1, POST 5 1, POST 5 1, DELETE 6 0, DELETE 6 0, DELETE 6 0"; got != want {
		t.Errorf("GCS saw %s", got)
	}
}

// TestThrottledForLong checks that a write that is throttled until the timeout is reported as having had no effect.
func TestThrottledForLong(t *testing.T) {
	s := open(t, func(w http.ResponseWriter, _ *http.Request) { refuse(w, 429, "rateLimitExceeded", "slow") })
	s.cfg.Timeout = time.Second // also bounds each attempt, so it must allow for a response
	_, err := s.Put(t.Context(), "k", nil, objectstore.IfAbsent())
	if !errors.Is(err, objectstore.ErrUnavailable) {
		t.Fatal(err)
	}
}

// TestPermission checks that the message names the permission to grant.
func TestPermission(t *testing.T) {
	for _, c := range []struct {
		r    request
		want string
	}{
		{request{op: "put", cond: objectstore.IfAbsent()}, "storage.objects.create, and storage.objects.delete if there is such an object"},
		{request{op: "put", cond: objectstore.IfMatch("5")}, "storage.objects.create and storage.objects.delete"},
		{request{op: "get"}, "storage.objects.get, and storage.objects.list on the bucket, without which a missing object also causes this error"},
		{request{op: "get", list: true}, "storage.objects.list on the bucket"},
		{request{op: "list", list: true}, "storage.objects.list on the bucket"},
		{request{op: "delete"}, "storage.objects.delete"},
	} {
		if got := permissions(c.r); got != c.want {
			t.Errorf("%+v: %s", c.r, got)
		}
	}
}

// TestRetained checks that old versions and soft-deleted objects are reported, and current ones aren't.
func TestRetained(t *testing.T) {
	s := open(t, func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		w.Header().Set("Content-Type", "application/json")
		if q.Get("softDeleted") == "true" {
			fmt.Fprint(w, `{"items": [{"name": "prod/gone", "size": "3", "generation": "1"}]}`)
			return
		}
		if q.Get("versions") != "true" || q.Get("prefix") != "prod/" {
			t.Errorf("%s", r.URL)
		}
		fmt.Fprint(w, `{"items": [{"name": "prod/k", "size": "5", "generation": "2"}, {"name": "prod/k", "size": "7", "generation": "1", "timeDeleted": "2026-01-01T00:00:00Z"}]}`)
	})
	got := map[string]int64{}
	if err := s.Retained(t.Context(), func(how string, o objectstore.Info) { got[how+" "+o.Key] += o.Size }); err != nil {
		t.Fatal(err)
	}
	if want := map[string]int64{"old versions k": 7, "soft-deleted gone": 3}; !maps.Equal(got, want) {
		t.Error(got)
	}
}
