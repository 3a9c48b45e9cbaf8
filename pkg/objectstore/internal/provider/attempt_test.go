package provider

import (
	"io"
	"net/http/httptrace"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// TestUnanswered checks that only a write that obtained a connection has an unknown outcome.
func TestUnanswered(t *testing.T) {
	for _, c := range []struct {
		write, sent bool
		want        error
	}{
		{false, false, objectstore.ErrUnavailable},
		{false, true, objectstore.ErrUnavailable},
		{true, false, objectstore.ErrUnavailable},
		{true, true, objectstore.ErrUnknownOutcome},
	} {
		a := Begin(t.Context())
		if c.sent {
			httptrace.ContextClientTrace(a.Context()).GotConn(httptrace.GotConnInfo{})
		}
		if got := a.Unanswered(c.write); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
		a.Close()
	}
}

func TestCheckSize(t *testing.T) {
	r := strings.NewReader("12345")
	_, _ = r.Seek(2, io.SeekStart)
	if err := CheckSize(r, 5); err != nil || r.Len() != 5 {
		t.Fatal(err, r.Len())
	}
	if CheckSize(r, 4) == nil || CheckSize(r, 6) == nil {
		t.Fatal("a wrong size was accepted")
	}
}
