package keyring

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func TestUseSaysUntilWhenSnapshotsStay(t *testing.T) {
	var u Use
	for _, day := range []int{4, 9, 2} {
		u.note(objectstore.Info{Key: objectlog.SnapshotKey(1), Modified: time.Date(2030, 1, day, 12, 0, 0, 0, time.UTC)})
	}
	if got, want := u.String(), "3 snapshots (daily ones stay until snapshot.keep_daily days after 2030-01-09)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
