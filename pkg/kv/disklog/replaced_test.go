package disklog

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestReplacedDataStaysADataDirectory(t *testing.T) {
	dir := t.TempDir()
	log, err := Open(t.Context(), Options{Dir: dir, ClusterID: "c", NodeID: "n"})
	testutil.Must(t, err)
	incarnation := log.Incarnation()
	_, err = SetReplacedAside(dir)
	testutil.ErrorIs(t, "setting an open log aside", err, ErrLocked)
	testutil.Must(t, errors.Join(log.Close(), os.WriteFile(filepath.Join(dir, "keyring.json"), nil, 0o600)))

	aside, err := SetReplacedAside(dir, "keyring.json", "missing")
	testutil.Must(t, err)
	old, err := Peek(t.Context(), aside)
	testutil.Must(t, err)
	testutil.Equal(t, "the incarnation that was set aside", old.Incarnation, incarnation)
	_, err = os.Stat(filepath.Join(aside, "keyring.json"))
	testutil.Must(t, err)
	space, err := SpaceOf(dir)
	if err != nil || space.Database != 0 || len(space.Aside) != 0 || !slices.Equal(space.Replaced, []string{aside}) {
		t.Errorf("got %+v and %v, want only the replaced directory %s", space, err, aside)
	}
}
