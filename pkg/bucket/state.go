package bucket

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/trust"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Kind classifies a bucket for a process that wants to start in it.
type Kind int

const (
	Empty         Kind = iota // no history, though there may be leftovers (see IsLeftover)
	Seeded                    // a snapshot or bootstrap.netsy from which no cluster has started yet
	Cluster                   // a cluster.json that is not retired
	Orphaned                  // a cluster's chunks or members.json, but no cluster.json
	Copy                      // a backup copy of another bucket
	MoveTarget                // a copy that a cluster is about to move into
	Retired                   // the cluster has moved to another bucket
	CutoverTarget             // it follows an etcd, or a cutover from one has not finished
)

// State is a read-only survey of a bucket. It answers the question that a server or a command asks before it changes
// anything: what is in this bucket?
//
// Kind gives the summary. It goes by cluster.json if that exists, and otherwise by the other objects. The other methods
// give the facts behind it, for decisions that need more. A State fetches each fact on first use, because not every
// role may read every object. So it is not an atomic snapshot. Use a new State for each decision, from one goroutine.
//
// A State keeps the error of a failed request, so that a rule can be written as a plain condition. After such a
// failure, the results of all methods are meaningless. Check Err before acting on them.
type State struct {
	ctx   context.Context
	store objectstore.Store
	err   error

	kind    *Kind             // nil until it is known
	cluster *clusterDocument  // nil until it is read
	first   map[string]string // cached results of firstKey
}

// clusterDocument holds the results of registry.ReadAnyCluster.
type clusterDocument struct {
	head *registry.Head
	body registry.Cluster
	err  error
}

// Inspect starts a survey. It makes no request itself; ctx applies to those of the State's methods.
func Inspect(ctx context.Context, st objectstore.Store) *State {
	return &State{ctx: ctx, store: st, first: map[string]string{}}
}

// Store returns the surveyed bucket.
func (s *State) Store() objectstore.Store { return s.store }

// Err returns the first error of the survey.
func (s *State) Err() error { return s.err }

// Kind classifies the bucket. If cluster.json exists, that takes one request.
func (s *State) Kind() Kind {
	if s.kind == nil {
		s.kind = new(s.classify())
	}
	return *s.kind
}

func (s *State) classify() Kind {
	if s.Head() == nil {
		if kind := s.kindWithoutCluster(); kind != Orphaned {
			return kind
		}
		// A cluster may have started or moved here during the survey. If so, cluster.json exists by now.
		s.cluster = nil
		if s.Head() == nil {
			return Orphaned
		}
	}
	if registry.Retired(s.cluster.err) {
		return Retired
	}
	return Cluster
}

func (s *State) kindWithoutCluster() Kind {
	if s.Document().BelongsToEtcd() {
		return CutoverTarget
	}
	if done := s.Document().Cutover; !done.Followed.IsZero() && !s.Has(registry.MembersKey) {
		if s.Has(objectlog.ChunkKey(done.Origin)) {
			return Seeded
		}
		return CutoverTarget
	}
	// A move finishes by deleting CopyKey and then CopyMoveKey. Checking them in the opposite order ensures that its
	// target is never mistaken for an ordinary copy.
	moving := s.Has(CopyMoveKey)
	switch {
	case s.Has(CopyKey) && moving:
		return MoveTarget
	case s.Has(CopyKey):
		return Copy
	case s.Has(registry.MembersKey, objectlog.ChunkPrefix):
		return Orphaned
	case s.HasRecords():
		return Seeded
	}
	return Empty
}

// Head returns the cluster id, trust and encryption mark from cluster.json, or nil if that object doesn't exist.
func (s *State) Head() *registry.Head { return s.readCluster().head }

// Cluster returns all of cluster.json, with the errors of registry.Registry.Cluster. If Head is readable, such an error
// doesn't fail the survey.
func (s *State) Cluster() (registry.Cluster, error) {
	d := s.readCluster()
	return d.body, d.err
}

// Document returns cluster.json, of any kind. A cluster that is retired or damaged has only its Kind.
func (s *State) Document() registry.Document {
	doc, err := registry.DocumentOf(s.Cluster())
	if err != nil && s.Head() != nil {
		doc.Kind = registry.KindCluster
	}
	return doc
}

func (s *State) readCluster() *clusterDocument {
	if s.cluster != nil {
		return s.cluster
	}
	d := &clusterDocument{err: s.err}
	if s.err == nil {
		d.head, d.body, d.err = registry.ReadAnyCluster(s.ctx, s.store)
	}
	if d.head == nil && !errors.Is(d.err, registry.ErrNotFound) {
		s.err = d.err
	}
	s.cluster = d
	return d
}

// Has reports whether any key starts with one of the prefixes. It only lists, which every role may do.
// A few unrelated files among the chunks or snapshots don't count.
func (s *State) Has(prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return s.firstKey(prefix) != "" })
}

// HasRecords reports whether the bucket holds a chunk, a snapshot or bootstrap.netsy.
func (s *State) HasRecords() bool {
	return s.Has(objectlog.ChunkPrefix, objectlog.SnapshotPrefix, BootstrapKey)
}

// HasWrites is like HasRecords, but ignores a snapshot of revision 1, such as that of netsyctl init. As in etcd, a client's
// first write has revision 2.
func (s *State) HasWrites() bool {
	return s.Has(objectlog.ChunkPrefix, BootstrapKey) ||
		slices.ContainsFunc(s.Snapshots().Files, func(f objectlog.File) bool { return f.Revision > 1 })
}

// InUse reports whether the bucket has a cluster.json or a node's registration.
func (s *State) InUse() bool { return s.Head() != nil || s.Has(registry.NodesPrefix) }

// FirstChunk returns the lowest key below chunks/, or "" if there is none.
func (s *State) FirstChunk() string { return s.firstKey(objectlog.ChunkPrefix) }

func (s *State) firstKey(prefix string) string {
	key, cached := s.first[prefix]
	if cached || s.err != nil {
		return key
	}
	page, err := s.store.List(s.ctx, prefix, "", 1)
	if len(page.Objects) > 0 {
		key = page.Objects[0].Key
	}
	if objectlog.IsStray(key) {
		key, err = s.firstDataFile(prefix)
	}
	s.first[prefix], s.err = key, err
	return key
}

// fewStrays is the number of strays beyond which a prefix is taken for another program's.
const fewStrays = 16

// firstDataFile is like firstKey, but skips a few objects whose names are unlike a data file's.
func (s *State) firstDataFile(prefix string) (string, error) {
	page, err := s.store.List(s.ctx, prefix, "", fewStrays)
	i := slices.IndexFunc(page.Objects, func(o objectstore.Info) bool { return !objectlog.IsStray(o.Key) })
	if i < 0 {
		i = slices.IndexFunc(page.Objects, func(o objectstore.Info) bool { return page.More || objectlog.LikeDataFile(o.Key) })
	}
	if i < 0 {
		return "", err
	}
	return page.Objects[i].Key, nil
}

// Stat returns an object's metadata, and whether the object exists.
func (s *State) Stat(key string) (objectstore.Info, bool) {
	if s.err != nil {
		return objectstore.Info{}, false
	}
	info, err := s.store.Stat(s.ctx, key)
	if !Gone(err) {
		s.err = err
	}
	return info, err == nil
}

// Snapshots lists the objects below snapshots/.
func (s *State) Snapshots() (listed objectlog.Listing) {
	if s.err == nil {
		listed, s.err = ListSnapshots(s.ctx, s.store)
	}
	return listed
}

// Keys lists the bucket until it has found the given number of keys that are not leftovers. It returns those keys, and
// separately the leftovers that it found along the way.
func (s *State) Keys(limit int) (keys, leftovers []string) {
	for after, more := "", true; more && s.err == nil; {
		var page objectstore.Page
		page, s.err = s.store.List(s.ctx, "", after, limit+len(leftovers))
		for _, o := range page.Objects {
			after = o.Key
			if IsLeftover(o.Key) {
				leftovers = append(leftovers, o.Key)
			} else if keys = append(keys, o.Key); len(keys) == limit {
				return keys, leftovers
			}
		}
		more = page.More
	}
	return keys, leftovers
}

// IsLeftover reports whether a process can write key before any cluster exists. Such an object is no evidence of a
// history: a node that was started on the wrong bucket, or an interrupted restore, may have left it behind.
func IsLeftover(key string) bool {
	below := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return key == KeyringKey || IsLock(key) || below(registry.NodesPrefix) || below(trust.Prefix) || below(KeyHolderPrefix) ||
		(below(probePrefix) && !strings.HasSuffix(key, ".json")) // package scrub's records describe a history
}

// IsLock reports whether key is the electors' or the compactors' lock.
func IsLock(key string) bool { return key == ElectorLockKey || key == CompactorLockKey }
