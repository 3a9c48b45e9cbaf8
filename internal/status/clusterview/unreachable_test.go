package clusterview

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/bucket/registry"
)

func TestFailure(t *testing.T) {
	failure := func(text string) string {
		err := status.Errorf(codes.Unavailable, "connection error: desc = %q", "transport: "+text)
		return Asked{Registered: registry.Node{PeerURLs: []string{"https://a:1"}}, Err: err}.Failure()
	}
	for text, want := range map[string]string{
		"Error while dialing: dial tcp a:1: connect: connection refused": NothingListens + " (a:1)",
		"authentication handshake failed: context deadline exceeded":     "no answer in time (a:1)",
		`the certificate of "b"`: `the certificate of "b"`,
	} {
		if got := failure(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, r := range reasons {
		if got := PublicReason(failure(r.sign + " 10.1.2.3")); got != r.words {
			t.Errorf("%s: got %q", r.sign, got)
		}
	}
	if got := PublicReason(failure("token=abc at https://x")); got != NoAnswer {
		t.Error(got)
	}
}
