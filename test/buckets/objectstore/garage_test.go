package objectstoretest

import (
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// Garage ignores the conditions of a write, so it can't pass the conformance suite, and the probe must refuse it.
func TestGarageIsRefused(t *testing.T) {
	s, err := s3.Open(t.Context(), s3server.Garage(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, cond := range []objectstore.Condition{objectstore.Always(), objectstore.IfAbsent(), objectstore.IfMatch(`"wrong"`)} {
		if _, err := s.Put(t.Context(), "key", []byte("value"), cond); err != nil {
			t.Errorf("Garage may have learned conditional writes; run the conformance suite on it: %v", err)
		}
	}
	if err := objectstore.Probe(t.Context(), s); !errors.Is(err, objectstore.ErrNoConditionalWrites) {
		t.Errorf("Probe returned %v", err)
	}
}
