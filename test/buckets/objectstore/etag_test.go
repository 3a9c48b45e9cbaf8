package objectstoretest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// TestS3UnquotedETags uses a server that rejects a quoted If-Match, as Ceph RGW does. The probe must pass, and a
// compactor must work without having probed.
func TestS3UnquotedETags(t *testing.T) {
	t.Parallel()
	g := startS3(t)
	g.misbehave(func(w http.ResponseWriter, r *http.Request, forward http.HandlerFunc) {
		if strings.HasPrefix(r.Header.Get("If-Match"), `"`) {
			s3Error(412, "PreconditionFailed")(w, r, forward)
			return
		}
		forward(w, r)
	})
	if err := objectstore.Probe(t.Context(), g.open(t, g.config())); err != nil {
		t.Fatal(err)
	}
	compactorOn(t, g.open(t, g.config()))
}
