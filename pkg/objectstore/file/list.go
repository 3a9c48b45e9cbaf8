package file

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// List returns one page. Directory entries are unordered and a cache could be stale, so each call reads all names in
// the directories that it covers twice, keeps the lowest, and stats only those. Memory use is
// bounded by the page size, not by the directory size.
func (s *Store) List(ctx context.Context, prefix, startAfter string, limit int) (objectstore.Page, error) {
	limit, err := objectstore.CheckList(ctx, prefix, startAfter, limit)
	if err != nil {
		return objectstore.Page{}, err
	}
	// Collect one key more than the page holds, to determine Page.More.
	l := &lister{ctx: ctx, root: s.path(""), prefix: prefix, after: startAfter, max: limit + 1}
	start := prefix[:strings.LastIndexByte(prefix, '/')+1]
	if start == "" || objectstore.ValidateKey(strings.TrimSuffix(start, "/")) == nil {
		if err := l.directory(start); err != nil {
			return objectstore.Page{}, noEffect("list", prefix, err)
		}
	}
	if err := s.awaitDurable(ctx, "list", prefix); err != nil {
		return objectstore.Page{}, err
	}
	if len(l.found) > limit {
		return objectstore.Page{Objects: l.found[:limit], More: true}, nil
	}
	return objectstore.Page{Objects: l.found}, nil
}

type lister struct {
	ctx           context.Context
	root          string
	prefix, after string
	max           int
	found         []objectstore.Info
}

// directory adds the objects below dir to the listing, in key order. dir is either empty or ends in a slash.
func (l *lister) directory(dir string) error {
	floor := ""
	for {
		names, more, err := l.lowest(dir, floor, l.max-len(l.found))
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := l.entry(dir + name); err != nil || len(l.found) == l.max {
				return err
			}
			floor = name
		}
		if !more {
			return nil
		}
	}
}

// entry adds an object, or the objects below a directory. It skips an entry that was just deleted, as if the listing
// had run after the deletion.
func (l *lister) entry(name string) error {
	if strings.HasSuffix(name, "/") {
		return l.directory(name)
	}
	fi, err := os.Lstat(filepath.Join(l.root, filepath.FromSlash(name)))
	if isAbsent(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if fi.Mode().IsRegular() {
		l.found = append(l.found, infoOf(name, fi))
	}
	return nil
}

// lowest returns, in order, the n lowest names in dir that belong in the listing and sort after the argument floor. It
// also reports whether there are more. Directory names get a trailing slash, so that names sort in the same order as
// keys.
//
// One pass over a directory can miss a new file and see a newer one, which looks like a gap in a log. A second pass
// sees every file that is older than those of the first.
func (l *lister) lowest(dir, floor string, n int) (names []string, more bool, err error) {
	first, more, err := l.scan(dir, n, func(name string) bool { return name > floor })
	if err != nil || len(first) == 0 {
		return nil, false, err
	}
	last := first[len(first)-1]
	names, cut, err := l.scan(dir, n, func(name string) bool { return name > floor && name <= last })
	return names, more || cut, err
}

// scan is one pass of lowest, over the names for which within returns true.
func (l *lister) scan(dir string, n int, within func(string) bool) (names []string, more bool, err error) {
	d, err := os.Open(filepath.Join(l.root, filepath.FromSlash(dir)))
	if isAbsent(err) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	defer d.Close()
	cut := func() {
		slices.Sort(names)
		if len(names) > n {
			names, more = names[:n], true
		}
	}
	for {
		if l.ctx.Err() != nil {
			return nil, false, context.Cause(l.ctx)
		}
		entries, err := d.ReadDir(1024)
		for _, e := range entries {
			if name := nameOf(e); within(name) && l.wanted(dir+name) {
				names = append(names, name)
			}
		}
		if len(names) > 2*n+4096 { // trim the list only occasionally, so that sorting stays cheap
			cut()
		}
		if errors.Is(err, io.EOF) {
			cut()
			return names, more, nil
		}
		if isAbsent(err) { // the path is an object, not a directory
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
}

// nameOf returns an entry's name as a key segment, or "" if it isn't a valid one, as for the store's internal files and
// some foreign files.
func nameOf(e fs.DirEntry) string {
	if objectstore.ValidateKey(e.Name()) != nil {
		return ""
	}
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}

// wanted reports whether name is a key that belongs in the listing, or a directory that may contain one.
func (l *lister) wanted(name string) bool {
	if !strings.HasSuffix(name, "/") {
		return strings.HasPrefix(name, l.prefix) && name > l.after
	}
	return (strings.HasPrefix(name, l.prefix) || strings.HasPrefix(l.prefix, name)) &&
		(name > l.after || strings.HasPrefix(l.after, name))
}
