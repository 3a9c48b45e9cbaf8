package disklog

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
)

// replacedPrefix and the UTC time name a directory of SetReplacedAside.
const replacedPrefix = "replaced-"

// SetReplacedAside moves the database of a closed data directory, and the other named files if they exist, into a new
// directory within it, which it returns. The result is a data directory that an operator can inspect.
//
// Unlike SetAside, it leaves no sign of damage behind, and nothing ever empties the files. The database follows the
// other files, so that an interrupted call still leaves the evidence on which it was made.
func SetReplacedAside(dir string, others ...string) (aside string, err error) {
	lock, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if aside, err = freeName(filepath.Join(dir, replacedPrefix+time.Now().UTC().Format(asideTime))); err != nil {
		return "", err
	}
	if err := fsutil.MkdirAll(aside, 0o700); err != nil {
		return "", err
	}
	for _, name := range others {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(aside, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", err
		}
	}
	if err := fsutil.SyncDir(dir); err != nil {
		return "", err
	}
	if err := moveDatabase(filepath.Join(dir, dbName), filepath.Join(aside, dbName)); err != nil {
		return "", err
	}
	return aside, fsutil.SyncDir(aside)
}
