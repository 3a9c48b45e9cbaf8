package undo

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// State holds the keys of a selection as they were at one moment. The values are in a temporary file, so a State must
// be closed.
type State struct {
	Read     replay.Result // set only by ReadState
	Warnings []string

	// Set only by ReadDeletion.
	Deletion  *Deletion
	Others    []Deletion // other deletions in the selection, newest first
	Related   []Deletion // deletions that appear to come from the same command, newest first
	Whole     Deletion   // Deletion and Related combined
	Suspects  []Deletion // encrypted objects deleted just afterwards, whose owners are unknown
	Elsewhere []Deletion // what may be the rest of the namespace, under other prefixes

	origin origin
	writes map[string]ownWrite // the writes to take back
	sel    query.Selection
	source *replay.Source // set only by ReadState
	keys   map[string]*oldKey

	mayOmitOpenShift bool // up to 0.8.0, exports left out OpenShift's own objects

	file *os.File
	buf  *bufio.Writer
	size int64
}

// origin is the kind of source that a State was read from.
type origin int

const (
	fromMoment origin = iota
	fromDeletion
	fromFile
	fromWrites
)

// oldKey is one key of a State.
type oldKey struct {
	kube       kube.Key // zero for a non-Kubernetes key
	last       spooled
	intact     spooled         // the last version before the object's deletion began; zero if it was not seen
	began      record.Revision // the revision at which the object's deletion began
	created    record.Revision
	skipped    record.Revision // a later version of an encrypted object; see removal.seemsMarked
	dependency bool            // outside the selection, but needed by a selected object
}

// spooled locates a record in the history and in the State's file.
type spooled struct {
	place  record.Place
	offset int64
	size   int
}

func (k *oldKey) deleting() bool { return k.intact != k.last }

// knowsIntact reports whether intact is the very last version before the object's deletion began,
// and not merely the last one that could be read.
func (k *oldKey) knowsIntact() bool { return !k.deleting() || k.began != 0 }

const definitions = "/apiextensions.k8s.io/customresourcedefinitions/"

// definitionKey returns the key of the CustomResourceDefinition that an object needs, or "".
func definitionKey(k kube.Key) string {
	if k.Group == "" || k.OfOpenShift() || k.Group == "apiextensions.k8s.io" || k.Group == "apiregistration.k8s.io" {
		return ""
	}
	return k.Cluster() + definitions + k.Kind()
}

func namespaceKey(prefix, name string) string { return prefix + "/namespaces/" + name }

// isContainer reports whether deleting an object makes Kubernetes delete all objects in it.
func isContainer(k kube.Key) bool { return k.Kind() == "namespaces" || k.Kind() == kube.Definitions }

// containerKeys returns the keys of the Namespace and of the definition that an object needs.
func containerKeys(k kube.Key) (keys []string) {
	if k.Namespace != "" {
		keys = append(keys, namespaceKey(k.Cluster(), k.Namespace))
	}
	if key := definitionKey(k); key != "" {
		keys = append(keys, key)
	}
	return keys
}

// newState returns an empty State. Its file in dir is unlinked, so that it disappears when the process exits.
func newState(from origin, sel query.Selection, dir string) (*State, error) {
	f, err := fsutil.Scratch(dir)
	if err != nil {
		return nil, fmt.Errorf("making a temporary file: %w", err)
	}
	return &State{origin: from, sel: sel, keys: map[string]*oldKey{}, file: f, buf: bufio.NewWriterSize(f, 1<<20)}, nil
}

// Close removes the temporary file.
func (s *State) Close() error { return s.file.Close() }

// Len returns the number of keys.
func (s *State) Len() int { return max(len(s.keys), len(s.writes)) }

// ReadState reads the state of a selection at a moment. If the selection is a namespace that was already terminating,
// it reads the state just before that deletion began. The temporary file is created in dir, or in the system default if
// dir is empty.
func ReadState(ctx context.Context, src replay.Source, sel query.Selection, at replay.Target, dir string) (*State, error) {
	s, err := newState(fromMoment, sel, dir)
	if err != nil {
		return nil, err
	}
	s.source = &src
	if err = s.read(ctx, at); err == nil && sel.Namespace != "" {
		err = s.backBeforeNamespaceDeletion(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *State) reset(replay.Base) error {
	clear(s.keys)
	return nil
}

func (s *State) read(ctx context.Context, at replay.Target) (err error) {
	if s.Read, err = replay.Read(ctx, *s.source, at, replay.Visitor{Reset: s.reset, Record: s.take}); err != nil {
		return err
	}
	return s.finish()
}

func (s *State) take(r *record.Record) error {
	isDefinition := s.sel.Namespace != "" && bytes.Contains(r.Key, []byte(definitions))
	if !s.sel.MayContain(r.Key) && !isDefinition {
		return nil
	}
	if r.Deleted {
		delete(s.keys, string(r.Key))
		return nil
	}
	k := s.keys[string(r.Key)]
	if k == nil {
		key := string(r.Key)
		meaning, _ := kube.Recognize(key, r.Value)
		if !s.sel.Contains(key, meaning) && !isDefinition {
			return nil
		}
		k = &oldKey{kube: meaning, created: r.CreateRevision, dependency: !s.sel.Contains(key, meaning)}
		s.keys[key] = k
	}
	wasIntact := k.intact != spooled{} && !k.deleting()
	var err error
	k.last, err = s.spool(r)
	switch {
	case k.kube.Name == "" || !ending(r):
		k.intact, k.began = k.last, 0
	case wasIntact:
		k.began = r.Revision
	}
	return err
}

func (s *State) spool(r *record.Record) (spooled, error) {
	n, err := s.buf.Write(datafile.AppendRecord(s.buf.AvailableBuffer(), r))
	at := spooled{r.Place(), s.size, n}
	s.size += int64(n)
	return at, spoolError(err)
}

func spoolError(err error) error {
	if err != nil {
		return fmt.Errorf("the temporary file: %w", err)
	}
	return nil
}

// record reads a record from the temporary file. It is safe for concurrent use.
func (s *State) record(at spooled) (record.Record, error) {
	b := make([]byte, at.size)
	if _, err := s.file.ReadAt(b, at.offset); err != nil {
		return record.Record{}, spoolError(err)
	}
	r, err := datafile.DecodeRecord(b)
	return r, spoolError(err)
}

// finish drops the definitions that no selected object needs, and makes the file readable.
func (s *State) finish() error {
	needed := map[string]bool{}
	for _, k := range s.keys {
		if !k.dependency {
			needed[definitionKey(k.kube)] = true
		}
	}
	maps.DeleteFunc(s.keys, func(key string, k *oldKey) bool { return k.dependency && !needed[key] })
	if prefixes := s.kubePrefixes(); (s.sel.Namespace != "" || s.sel.Object != "") && len(prefixes) > 1 {
		return fmt.Errorf("%d Kubernetes clusters have a %v: choose one with --prefix, from %q", len(prefixes), s.sel, prefixes)
	}
	return spoolError(s.buf.Flush())
}

// kubePrefixes returns the prefixes of the kube-apiservers that have keys in the state, each with a slash at its end.
func (s *State) kubePrefixes() []string {
	seen := map[string]bool{}
	for _, k := range s.keys {
		if k.kube.Name != "" {
			seen[k.kube.Cluster()] = true
		}
	}
	var all []string
	for prefix := range seen {
		all = append(all, prefix+"/")
	}
	slices.Sort(all)
	return all
}

// kubePrefix returns the --etcd-prefix of the kube-apiserver whose namespace is selected.
func (s *State) kubePrefix() string {
	prefixes := append(s.kubePrefixes(), cmp.Or(s.sel.Prefix, kube.DefaultPrefix))
	return strings.TrimSuffix(prefixes[0], "/")
}

// backBeforeNamespaceDeletion rewinds the state to just before the namespace's deletion began, if some of the
// namespace's objects may have been deleted already.
func (s *State) backBeforeNamespaceDeletion(ctx context.Context) error {
	key := namespaceKey(s.kubePrefix(), s.sel.Namespace)
	k := s.keys[key]
	if k == nil || !k.deleting() {
		return nil
	}
	if err := s.findIntact(ctx, []string{key}); err != nil {
		return err
	}
	if k.began == 0 {
		return advice.Errorf("%v was already being deleted at %v, and the bucket no longer has the moment before: "+
			"%s shows which moments are left", s.sel, &s.Read.At, advice.Netsyctl("history", key))
	}
	s.Warnings = append(s.Warnings, fmt.Sprintf("%v was already being deleted at revision %d: going back to revision %d, just before that began",
		s.sel, s.Read.At.Revision, k.began-1))
	return s.read(ctx, replay.Target{Revision: k.began - 1})
}

// findIntact searches the whole history for the last intact versions of objects that were already terminating in the
// base snapshot. A file has no further history to search.
func (s *State) findIntact(ctx context.Context, keys []string) error {
	wanted := map[string]*oldKey{}
	for _, key := range keys {
		if k := s.keys[key]; k.intact == (spooled{}) {
			wanted[key] = k
		}
	}
	if len(wanted) == 0 || s.origin == fromFile {
		return nil
	}
	_, err := replay.Walk(ctx, *s.source, replay.Visitor{
		Reset: func(replay.Base) error {
			for _, k := range wanted {
				k.intact, k.began = spooled{}, 0
			}
			return nil
		},
		Record: func(r *record.Record) (err error) {
			switch k := wanted[string(r.Key)]; {
			case k == nil || r.CreateRevision != k.created || r.Revision > k.last.place.Revision:
			case !ending(r):
				k.intact, err = s.spool(r)
				k.began = 0
			case r.PrevRevision == k.intact.place.Revision:
				k.began = r.Revision
			}
			return err
		},
	})
	return errors.Join(err, spoolError(s.buf.Flush()))
}
