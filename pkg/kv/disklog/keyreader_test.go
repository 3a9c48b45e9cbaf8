package disklog

import (
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// A file that has lost a record is reported as corrupt, not treated as a shorter history.
func TestHistoryWithAHoleIsNotLoaded(t *testing.T) {
	b := begin(t)
	b.put(t, "a", "1")
	b.put(t, "a", "2")
	b.put(t, "a", "3")
	b.lose(t, 3, 3)
	if _, err := stateAt(b.Log, b.Tail().Revision); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

// The values of a held state stay readable, even if they are overwritten and compacted.
func TestPurgeSparesAHeldState(t *testing.T) {
	b := begin(t)
	value := testutil.Incompressible(2 * worthTrimming)
	held := b.put(t, "k", value).Revision
	state := lastState(t, b.Log)
	b.KeyReader().Hold(held)
	b.KeyReader().Hold(held)
	b.put(t, "k", "new")
	withoutPurger(b.Log)
	b.SetLogged(1, b.Tail())
	testutil.Must(t, b.Compact(ctx, b.Tail().Revision))
	for range 2 {
		runPurger(t, b.Log)
		values, err := state.values(ctx, b.Log, kvbase.Reading{})
		testutil.Must(t, err)
		testutil.Equal(t, "the bytes of the value", len(values["k"]), len(value))
		testutil.Equal(t, "the purged revision while the state is held", b.Purged(), held-1)
		b.KeyReader().Release(held)
	}
	runPurger(t, b.Log)
	testutil.Equal(t, "the purged revision", b.Purged(), held)
}
