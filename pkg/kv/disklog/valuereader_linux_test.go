package disklog

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// A page of a list needs values from all over the file. The disk reads about one page more than each value.
func TestScatteredValuesAreReadAlone(t *testing.T) {
	const keys, every = 500, 10
	for _, size := range []int{4000, 10_000, 40_000} {
		p := newPods(t, withoutPurger(openDir(t, t.TempDir())), keys, size)
		testutil.Must(t, p.db.checkpoint(ctx))
		var positions []kvbase.Pos
		for rev := record.Revision(1); rev <= keys; rev += every {
			positions = append(positions, kvbase.FirstOf(rev))
		}
		cold := func() int {
			evict(t, p.db.file.Name())
			before := bytesFromDisk()
			testutil.Must(t, p.values.shared.read(ctx, positions, func(kvbase.Pos, []byte) {}))
			return int(bytesFromDisk()-before) / len(positions)
		}
		each := min(cold(), cold(), cold()) // the count includes the pages of the program itself
		if each == 0 {
			t.Skip("the temporary directory is not on a disk")
		}
		if want := size + 6000; each > want {
			t.Errorf("the disk read %d bytes for each value of %d, want at most %d", each, size, want)
		}
	}
}
