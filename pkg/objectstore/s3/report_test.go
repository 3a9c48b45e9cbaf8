package s3

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// answers starts a server that gives the same response to every request.
func answers(t *testing.T, status int, code string, header ...string) *httptest.Server {
	t.Helper()
	testutil.RealTime(t)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for i := 0; i < len(header); i += 2 {
			w.Header().Set(header[i], header[i+1])
		}
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>in other words</Message></Error>", code)
	}))
	t.Cleanup(srv.Close)
	return srv
}

func open(t *testing.T, endpoint string) *Store {
	t.Helper()
	s, err := Open(t.Context(), Config{Bucket: "b", Prefix: "prod", Endpoint: endpoint, PathStyle: true, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", "")})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRefusedEncryptionIsNamed(t *testing.T) {
	s := open(t, answers(t, http.StatusNotImplemented, "NotImplemented").URL)
	for _, s.cfg.KMS = range []bool{false, true} {
		_, err := s.Put(t.Context(), "k", nil, objectstore.Always())
		testutil.Equal(t, "whether the setting is named", strings.Contains(objectstore.Message(err), "storage.encryption"), s.cfg.KMS)
	}
}

// TestHints checks that each error response yields one line with the cause, the next step and the answer.
func TestHints(t *testing.T) {
	ago := func(d time.Duration) []string {
		return []string{"Date", time.Now().Add(d).UTC().Format(http.TimeFormat)}
	}
	for _, c := range []struct {
		status int
		code   string
		header []string
		kind   error
		want   string
	}{
		{404, "NoSuchBucket", nil, objectstore.ErrPermanent, `bucket "b" does not exist at URL: create it or correct storage.bucket_name`},
		{403, "SignatureDoesNotMatch", nil, objectstore.ErrPermanent, "the S3 server refused the credentials: check StaticCredentials; " +
			"if they are right, a proxy has changed the request: let it pass Host, the path and all headers unchanged"},
		{403, "InvalidAccessKeyId", nil, objectstore.ErrPermanent, "the S3 server refused the credentials: check StaticCredentials"},
		{403, "AccessDenied", nil, objectstore.ErrPermanent, "access is denied: put of b/prod/k takes s3:PutObject (docs/install/bucket.md#permissions)"},
		{403, "PathStyleDomainForbidden", nil, objectstore.ErrPermanent, "the S3 server answered put of b/prod/k: 403 PathStyleDomainForbidden: in other words"},
		{400, "ExpiredToken", nil, objectstore.ErrPermanent, "the credentials have expired: renew them and start again, or use a role, whose credentials are renewed automatically"},
		{403, "RequestTimeTooSkewed", ago(30 * time.Minute), objectstore.ErrUnavailable, "this machine's clock is 30 min behind the S3 server's: set it, and keep it synchronized with NTP"},
		{403, "RequestTimeTooSkewed", ago(-time.Hour), objectstore.ErrUnavailable, "this machine's clock is 60 min ahead of the S3 server's: set it, and keep it synchronized with NTP"},
		{403, "QuotaExceeded", nil, objectstore.ErrPermanent, `the quota of bucket "b" is used up: raise it or free some space`},
		{413, "EntityTooLarge", nil, objectstore.ErrPermanent, "put of b/prod/k is too large for URL: " +
			"raise the size limit of the proxy before the bucket to 256 MiB (in nginx, client_max_body_size)"},
		{507, "XMinioStorageFull", nil, objectstore.ErrUnknownOutcome, "the object storage server at URL has no space left: free some"},
		{301, "PermanentRedirect", []string{"X-Amz-Bucket-Region", "eu-west-1"}, objectstore.ErrPermanent, `bucket "b" is in region eu-west-1: set storage.region to it`},
		{400, "AuthorizationHeaderMalformed", nil, objectstore.ErrPermanent, `bucket "b" is in another region or at another endpoint: correct storage.region or storage.endpoint`},
		{503, "SlowDown", nil, objectstore.ErrUnavailable, "the S3 server asks for fewer requests (put of b/prod/k): if this persists and the bucket keeps versions, let a lifecycle rule remove old ones (docs/install/bucket.md)"},
		{500, "InternalError", nil, objectstore.ErrUnknownOutcome, "the S3 server answered put of b/prod/k: 500 InternalError: in other words"},
	} {
		srv := answers(t, c.status, c.code, c.header...)
		want := c.want
		if answer := fmt.Sprintf("%d %s: in other words", c.status, c.code); !strings.HasSuffix(want, answer) {
			want += "; the answer was " + answer
		}
		_, err := open(t, srv.URL).Put(t.Context(), "k", []byte("x"), objectstore.IfAbsent())
		if got := strings.ReplaceAll(fmt.Sprint(err), srv.URL, "URL"); got != want || !errors.Is(err, c.kind) {
			t.Errorf("%s:\n%s\nexpected\n%s\nkind: %v", c.code, got, want, c.kind)
		}
		if e, ok := errors.AsType[*objectstore.Error](err); !ok || !strings.Contains(e.Detail(), c.code) {
			t.Errorf("%s is not in the details", c.code)
		}
	}
}

// TestHintsUnanswered is like TestHints, for requests that never reach an S3 server.
func TestHintsUnanswered(t *testing.T) {
	testutil.RealTime(t)
	h := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	plain, secure := httptest.NewServer(h), httptest.NewUnstartedServer(h)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	gone := httptest.NewServer(h)
	gone.Close()
	defer plain.Close()
	defer secure.Close()
	for _, c := range []struct {
		endpoint string
		kind     error
		want     string
	}{
		{strings.Replace(plain.URL, "http:", "https:", 1), objectstore.ErrPermanent, "storage.endpoint speaks http, not https"},
		{strings.Replace(secure.URL, "https:", "http:", 1), objectstore.ErrPermanent, "storage.endpoint speaks https, not http; the answer was 400 Bad Request"},
		{secure.URL, objectstore.ErrUnavailable, "the certificate of URL is not from an authority that this machine trusts: install that authority's certificate"},
		{gone.URL, objectstore.ErrUnavailable, "can't reach URL: connect: connection refused"},
	} {
		_, err := open(t, c.endpoint).Put(t.Context(), "k", nil, objectstore.IfAbsent())
		if got := strings.ReplaceAll(fmt.Sprint(err), c.endpoint, "URL"); got != c.want || !errors.Is(err, c.kind) {
			t.Errorf("%s: %s\nexpected %s (%v)", c.endpoint, got, c.want, c.kind)
		}
	}
}

// TestPermission checks that the message names the operation, the object and the permission to grant.
func TestPermission(t *testing.T) {
	match := objectstore.IfMatch("v")
	for _, c := range []struct {
		r    request
		kms  bool
		want string
	}{
		{request{op: "put", key: "chunks/1", cond: objectstore.IfAbsent()}, false, "put of b/prod/chunks/1 takes s3:PutObject (docs/install/bucket.md#permissions)"},
		{request{op: "put", key: "cluster.json", cond: match}, false, "put of b/prod/cluster.json takes s3:PutObject and s3:GetObject (docs/install/bucket.md#permissions)"},
		{request{op: "put", key: "chunks/1"}, true, "takes s3:PutObject; of the KMS key kms:GenerateDataKey and kms:Decrypt (docs/install/bucket.md#permissions)"},
		{request{op: "get", key: "chunks/1"}, false, "get of b/prod/chunks/1 takes s3:GetObject, and s3:ListBucket for this key, without which"},
		{request{op: "stat", key: "chunks/1"}, true, "; of the KMS key kms:Decrypt (docs/install/bucket.md#permissions)"},
		{request{op: "delete", key: "probe/x"}, true, "delete of b/prod/probe/x takes s3:DeleteObject (docs/install/bucket.md#permissions)"},
		{request{op: "delete", key: "probe/x", cond: match}, false, "takes s3:DeleteObject and s3:GetObject (docs/install/bucket.md#permissions)"},
		{request{op: "list", key: "chunks/"}, true, "list of b/prod/chunks/ takes s3:ListBucket for this prefix (docs/install/bucket.md#permissions)"},
	} {
		s := &Store{cfg: Config{Bucket: "b", KMS: c.kms}, prefix: "prod/"}
		if got := s.report(c.r, answer{403, "AccessDenied"}, nil).String(); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c.r, got)
		}
	}
}

// The answer to a HEAD has no body, and so no code.
func TestRefusedHeadNamesThePermission(t *testing.T) {
	if got := causeOf(request{op: "stat"}, answer{status: 403}, ""); got != provider.Denied {
		t.Errorf("got the cause %d, want Denied", got)
	}
}
