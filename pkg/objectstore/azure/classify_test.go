package azure

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// TestEveryStatus classifies every HTTP status for both a write and a read.
func TestEveryStatus(t *testing.T) {
	for status := 200; status < 600; status++ {
		put := kindOf(request{op: "put", write: true, cond: objectstore.IfAbsent()}, status, "")
		get := kindOf(request{op: "get"}, status, "")
		wantPut, wantGet := objectstore.ErrPermanent, objectstore.ErrPermanent
		switch {
		case status == 412, status == 304:
			wantPut, wantGet = objectstore.ErrPreconditionFailed, objectstore.ErrPreconditionFailed
		case status == 404:
			wantGet = objectstore.ErrNotFound
		case status == 429:
			wantPut, wantGet = objectstore.ErrUnavailable, objectstore.ErrUnavailable
		case status == 501:
		case status >= 500, status == 408, status < 300:
			wantPut, wantGet = objectstore.ErrUnknownOutcome, objectstore.ErrUnavailable
		}
		if put != wantPut || get != wantGet {
			t.Errorf("%d: put %v, get %v, expected %v, %v", status, put, get, wantPut, wantGet)
		}
	}
}

func TestAnswers(t *testing.T) {
	create := request{op: "put", write: true, cond: objectstore.IfAbsent()}
	replace := request{op: "put", write: true, cond: objectstore.IfMatch("5")}
	del := request{op: "delete", write: true}
	for _, c := range []struct {
		r      request
		status int
		code   bloberror.Code
		want   error
	}{
		{create, 409, bloberror.BlobAlreadyExists, objectstore.ErrPreconditionFailed},
		{create, 409, bloberror.BlobImmutableDueToPolicy, objectstore.ErrPermanent},
		{create, 409, bloberror.ContainerBeingDeleted, objectstore.ErrUnavailable},
		{create, 400, bloberror.InvalidBlockList, objectstore.ErrPreconditionFailed},
		{request{op: "put", write: true}, 400, bloberror.InvalidBlockList, objectstore.ErrUnavailable},
		{replace, 404, bloberror.BlobNotFound, objectstore.ErrPreconditionFailed},
		{replace, 404, bloberror.ContainerNotFound, objectstore.ErrPermanent},
		{del, 404, bloberror.BlobNotFound, objectstore.ErrNotFound},
		{request{op: "get"}, 404, bloberror.ContainerNotFound, objectstore.ErrPermanent},
		{request{op: "list"}, 404, "", objectstore.ErrPermanent},
		{create, 503, bloberror.ServerBusy, objectstore.ErrUnknownOutcome},
		{request{op: "get"}, 503, bloberror.ServerBusy, objectstore.ErrUnavailable},
	} {
		if got := kindOf(c.r, c.status, c.code); got != c.want {
			t.Errorf("%+v %d %s: %v, expected %v", c.r, c.status, c.code, got, c.want)
		}
	}
}

// TestReports checks that each message states the cause and the next step, and quotes the answer.
func TestReports(t *testing.T) {
	s := &Store{cfg: Config{Container: "b", Endpoint: "https://a.blob.core.windows.net"}, prefix: "prod/"}
	for _, c := range []struct {
		status int
		code   bloberror.Code
		op     string
		want   string
	}{
		{403, bloberror.AuthorizationPermissionMismatch, "put", "put of b/prod/k takes Microsoft.Storage/storageAccounts/blobServices/containers/blobs/write (docs/install/bucket.md#permissions)"},
		{403, bloberror.AuthorizationPermissionMismatch, "list", "containers/blobs/read"},
		{403, bloberror.AuthorizationPermissionMismatch, "delete", "containers/blobs/delete"},
		{403, bloberror.AuthenticationFailed, "get", "refused the credentials: check AZURE_STORAGE_SAS_TOKEN"},
		{404, bloberror.ContainerNotFound, "list", `bucket "b" does not exist at https://a.blob.core.windows.net: create it`},
		{409, bloberror.BlobImmutableDueToPolicy, "put", "has a retention policy"},
		{503, bloberror.ServerBusy, "put", "asks for fewer requests"},
		{400, bloberror.InvalidHeaderValue, "put", "Azure Blob Storage answered put of b/prod/k: 400 InvalidHeaderValue"},
	} {
		a := provider.Begin(t.Context())
		body := "\ufeff<?xml version=\"1.0\" encoding=\"utf-8\"?><Error><Message>In other words.\nRequestId:1\nTime:2</Message></Error>"
		cause := &azcore.ResponseError{StatusCode: c.status, ErrorCode: string(c.code), RawResponse: &http.Response{Body: io.NopCloser(strings.NewReader(body))}}
		err := s.failed(a, request{op: c.op, key: "k"}, cause)
		a.Close()
		var typed *objectstore.Error
		if !errors.As(err, &typed) || !strings.Contains(typed.Hint, c.want) || !errors.Is(err, cause) {
			t.Errorf("%d %s: %v", c.status, c.code, err)
		}
		if want := fmt.Sprintf("%d %s: In other words.", c.status, c.code); !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %q, want it to end with %q", err, want)
		}
	}
}

func TestSizes(t *testing.T) {
	whole, part, bad, length := "bytes 0-4/100", "bytes 5-9/7", "bytes 0-4/*", int64(5)
	for _, c := range []struct {
		contentRange *string
		length       *int64
		want         int64
		ok           bool
	}{{&whole, &length, 100, true}, {&part, nil, 7, true}, {nil, &length, 5, true}, {&bad, &length, 0, false}, {nil, nil, 0, false}} {
		if got, err := sizeOf(c.contentRange, c.length); got != c.want || (err == nil) != c.ok {
			t.Errorf("%+v: %d, %v", c, got, err)
		}
	}
}

// TestOpen checks that the account comes from the endpoint or from AZURE_STORAGE_ACCOUNT.
func TestOpen(t *testing.T) {
	t.Setenv("AZURE_STORAGE_KEY", "a2V5")
	for _, c := range []struct{ account, endpoint, want string }{
		{"", "https://acme.blob.core.windows.net", "azure://data/p/ at https://acme.blob.core.windows.net"},
		{"acme", "", "azure://data/p/ at https://acme.blob.core.windows.net"},
		{"", "http://127.0.0.1:10000/devstoreaccount1", "azure://data/p/ at http://127.0.0.1:10000/devstoreaccount1"},
		{"", "", ""}, {"", "acme", ""},
	} {
		t.Setenv("AZURE_STORAGE_ACCOUNT", c.account)
		s, err := Open(Config{Container: "data", Prefix: "p", Endpoint: c.endpoint})
		if c.want == "" {
			if !errors.Is(err, objectstore.ErrPermanent) {
				t.Errorf("%+v: %v", c, err)
			}
		} else if err != nil || s.String() != c.want {
			t.Errorf("%+v: %v, %v", c, s, err)
		}
	}
}

func TestThrottlingIsMarked(t *testing.T) {
	for _, c := range []struct {
		status int
		code   bloberror.Code
		want   error
	}{
		{403, "", nil},
		{429, "", upkeep.ErrThrottled},
		{500, "", nil},
		{503, "", upkeep.ErrMaybeThrottled},
		{503, bloberror.ServerBusy, upkeep.ErrThrottled},
	} {
		err := marked(c.status, c.code, errors.New("no"))
		for _, mark := range []error{upkeep.ErrThrottled, upkeep.ErrMaybeThrottled} {
			if errors.Is(err, mark) != (mark == c.want) {
				t.Errorf("%d %s: got %q, want the mark %v", c.status, c.code, err, c.want)
			}
		}
	}
}
