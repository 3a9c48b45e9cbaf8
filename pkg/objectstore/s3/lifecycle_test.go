package s3

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

const expiryDate = `expiry-date="Sun, 31 Jan 2027 00:00:00 GMT"`

func TestAnnouncedExpiry(t *testing.T) {
	at := time.Date(2027, 1, 31, 0, 0, 0, 0, time.UTC)
	for header, want := range map[string]objectstore.Expiry{
		expiryDate + `, rule-id="old%20backups"`: {At: at, Rule: "old backups"},
		`rule-id="100%", ` + expiryDate:          {At: at, Rule: "100%"},
		expiryDate:                               {At: at},
		"NotImplemented":                         {},
		"":                                       {},
	} {
		o, err := open(t, answers(t, 200, "", "x-amz-expiration", header).URL).Get(t.Context(), "k")
		if err != nil || o.Body.Close() != nil || o.Expiry != want {
			t.Errorf("%s: got %+v, %v, want %+v", header, o, err, want)
		}
	}
}

func FuzzParseExpiry(f *testing.F) {
	f.Add(expiryDate + `, rule-id="a%2"`)
	f.Fuzz(func(t *testing.T, header string) {
		if e := parseExpiry(header); e.At.IsZero() && e.Rule != "" {
			t.Errorf("got %+v, want no rule without a date", e)
		}
	})
}

func TestArchivedObject(t *testing.T) {
	_, err := open(t, answers(t, 403, "InvalidObjectState").URL).Get(t.Context(), "k")
	if !errors.Is(err, objectstore.ErrArchived) || strings.Contains(err.Error(), "permission") {
		t.Errorf("got %v, want ErrArchived", err)
	}
	for class, want := range map[string]bool{"GLACIER": true, "DEEP_ARCHIVE": true, "GLACIER_IR": false, "STANDARD": false} {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "<ListBucketResult><Contents><Key>prod/k</Key><StorageClass>%s</StorageClass></Contents></ListBucketResult>", class)
		}))
		t.Cleanup(srv.Close)
		page, err := open(t, srv.URL).List(t.Context(), "", "", 0)
		if err != nil || len(page.Objects) != 1 || page.Objects[0].Archived != want {
			t.Errorf("%s: got %+v, %v, want archived: %t", class, page, err, want)
		}
	}
}
