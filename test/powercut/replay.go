//go:build linux

package powercut

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const sectorSize = 512

// content is the state of a file or a directory.
type content struct {
	data     []byte
	modified time.Time
	entries  map[string]inode
}

func (c *content) apply(e event) {
	switch e.kind {
	case write:
		c.extend(e.offset + int64(len(e.data)))
		copy(c.data[e.offset:], e.data)
	case resize:
		c.extend(e.offset)
		c.data = c.data[:e.offset]
	case touch:
		c.modified = e.time
	case rename:
		maps.Copy(c.entries, e.names)
		maps.DeleteFunc(c.entries, func(_ string, i inode) bool { return i == none })
	}
}

func (c *content) extend(size int64) {
	if int(size) > cap(c.data) {
		c.data = slices.Grow(c.data, int(size)) // append alone would copy a large file many times
	}
	c.data = append(c.data, make([]byte, max(0, int(size)-len(c.data)))...)
}

// An image is the content of a whole disk.
type image map[inode]*content

func (m image) of(i inode) *content {
	if m[i] == nil {
		m[i] = &content{entries: map[string]inode{}}
	}
	return m[i]
}

// replay returns the disk's contents at the end of the trace.
func (t Trace) replay() image {
	m, unsynced := image{}, map[inode][]event{}
	keep := func(i inode, events []event) {
		for _, e := range events {
			m.of(i).apply(e)
		}
		delete(unsynced, i)
	}
	for at, e := range t {
		switch e.kind {
		case fsync:
			keep(e.inode, unsynced[e.inode])
		case cut:
			if e.seed == LoseAll {
				clear(unsynced)
			}
			random := rand.New(rand.NewPCG(e.seed, uint64(at)))
			for _, i := range slices.Sorted(maps.Keys(unsynced)) {
				keep(i, survivors(random, unsynced[i]))
			}
		default:
			unsynced[e.inode] = append(unsynced[e.inode], e)
		}
	}
	for i, events := range unsynced {
		keep(i, events)
	}
	return m
}

// survivors chooses which unsynced changes to a file or directory reach the disk. An independent choice per sector
// isn't enough, because it would rarely keep a whole page after a lost one.
func survivors(random *rand.Rand, events []event) []event {
	if random.IntN(2) == 0 {
		events = bySector(events)
	}
	switch at := random.IntN(len(events)); random.IntN(6) {
	case 0:
		return nil
	case 1:
		return events
	case 2:
		return events[:at]
	case 3:
		return events[at:]
	case 4:
		return slices.Delete(events, at, at+1)
	}
	return slices.DeleteFunc(events, func(event) bool { return random.IntN(2) == 0 })
}

// bySector tears each write into its sectors.
func bySector(events []event) (torn []event) {
	for _, e := range events {
		for ; len(e.data) > sectorSize; e.offset, e.data = e.offset+sectorSize, e.data[sectorSize:] {
			torn = append(torn, event{kind: write, offset: e.offset, data: e.data[:sectorSize]})
		}
		torn = append(torn, e)
	}
	return torn
}

// Extract replaces an ordinary directory by the files that exist at the end of the trace.
func (t Trace) Extract(dir string) error {
	return errors.Join(os.RemoveAll(dir), t.replay().extract(root, dir))
}

func (m image) extract(i inode, path string) error {
	c := m.of(i)
	if !i.isDir() {
		return errors.Join(os.WriteFile(path, c.data, 0o600), os.Chtimes(path, c.modified, c.modified))
	}
	err := os.Mkdir(path, 0o700)
	for name, child := range c.entries {
		err = errors.Join(err, m.extract(child, filepath.Join(path, name)))
	}
	return err
}
