package objectstore_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// TestMessage checks that the cause comes first and that no context is lost.
func TestMessage(t *testing.T) {
	hint := &objectstore.Error{Kind: objectstore.ErrPermanent, Op: "get", Key: "k", Err: errors.New("status 403"), Hint: "the quota is used up: raise it"}
	for want, err := range map[string]error{
		"the quota is used up: raise it":                                     hint,
		"the quota is used up: raise it (verify: reading cluster.json)":      fmt.Errorf("verify: reading cluster.json: %w", hint),
		"two of three were written: the quota is used up: raise it; stopped": fmt.Errorf("two of three were written: %w; stopped", hint),
		`objectstore: get "k": object not found: gone`:                       objectstore.Errorf(objectstore.ErrNotFound, "get", "k", "gone"),
		"no port": errors.New("no port"),
	} {
		if got := objectstore.Message(err); got != want {
			t.Errorf("%s\nexpected %s", got, want)
		}
	}
}
