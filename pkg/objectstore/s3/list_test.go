package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
)

// TestListAfter: pages are the same whether the server's start-after is exclusive or inclusive.
func TestListAfter(t *testing.T) {
	for _, inclusive := range []bool{false, true} {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			after, more := r.FormValue("start-after"), false
			room, _ := strconv.Atoi(r.FormValue("max-keys"))
			fmt.Fprint(w, "<ListBucketResult>")
			for _, key := range []string{"prod/a", "prod/b", "prod/c"} {
				if key > after || inclusive && key == after {
					if room--; room < 0 {
						more = true
						break
					}
					fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", key)
				}
			}
			fmt.Fprintf(w, "<IsTruncated>%t</IsTruncated></ListBucketResult>", more)
		}))
		defer srv.Close()
		s := open(t, srv.URL)
		for after, want := range map[string]string{"": "a true", "a": "b true", "b": "c false", "c": " false"} {
			page, err := s.List(t.Context(), "", after, 1)
			got := ""
			for _, o := range page.Objects {
				got += o.Key
			}
			if got = fmt.Sprint(got, " ", page.More); got != want || err != nil {
				t.Errorf("inclusive %t, after %q: %q, %v; expected %q", inclusive, after, got, err, want)
			}
		}
	}
}
