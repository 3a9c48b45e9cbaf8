package mvcc

import (
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/record"
)

// NewWorkingAt returns exactly the state at each revision.
func TestNewWorkingAt(t *testing.T) {
	s := copyOf(t, term(1, 1, 9))
	for rev := range record.Revision(10) {
		w, err := s.NewWorkingAt(t.Context(), rev)
		if err != nil {
			t.Fatal(err)
		}
		if w.Revision() != rev || w.Snapshot().Len() != max(0, int(rev)-1) {
			t.Errorf("at %d: revision %d, %d keys", rev, w.Revision(), w.Snapshot().Len())
		}
	}
	if _, err := s.NewWorkingAt(t.Context(), 10); !errors.Is(err, disklog.ErrNotStored) {
		t.Error(err)
	}
	publishAt(t, s, 6)
	if w, err := s.NewWorkingAt(t.Context(), 4); err != nil || w.Revision() != 6 {
		t.Errorf("below what is published: %v", err)
	}
}
