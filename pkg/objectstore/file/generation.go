package file

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// generation is an object's version: its file's modification time in Unix nanoseconds, which the store sets before
// giving the file its final name.
//
// A modification time survives any crash that the file survives, needs no extended attributes, and adds nothing to the
// file's contents. An overwrite always increases it, regardless of the clock, so a key's versions never repeat.
// Uniqueness depends on the clock only after a deletion, and 16 random bits then separate simultaneous writers.
type generation int64

// spread is the range of a generation's random part, in nanoseconds: about 65 microseconds.
const spread = 1 << 16

func newGeneration(now time.Time) generation {
	return generation(now.UnixNano()&^(spread-1) | rand.Int64N(spread))
}

// after returns a generation that exceeds g by a small random amount.
func (g generation) after() generation { return g + 1 + generation(rand.Int64N(spread)) }

func (g generation) time() time.Time { return time.Unix(0, int64(g)) }

func (g generation) version() objectstore.Version {
	return objectstore.Version(strconv.FormatInt(int64(g), 10))
}

func generationOf(fi fs.FileInfo) generation { return generation(fi.ModTime().UnixNano()) }

// checkStored fails if the file system rounds modification times, because two writes could then get the same version.
func (g generation) checkStored(fi fs.FileInfo) error {
	if got := generationOf(fi); got != g {
		return fmt.Errorf("%w: it keeps modification times rounded (set %d ns, found %d ns); put the directory on another file system, such as ext4, xfs, btrfs, zfs or APFS",
			errUnsuitable, g, got)
	}
	return nil
}
