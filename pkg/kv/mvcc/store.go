// Package mvcc is one node's copy of the data. It joins the log on disk (package disklog) and the state in memory (package
// keyspace). It is independent of object storage, elections and gRPC: its callers decide when a write may be
// acknowledged. See DESIGN.md.
package mvcc

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// Errors of reads, which both parts return.
var (
	// ErrCompacted means that the revision is below the compaction revision.
	ErrCompacted = kvbase.ErrCompacted
	// ErrFutureRev means that the revision has not been reached yet.
	ErrFutureRev = kvbase.ErrFutureRev
	// ErrOvertaken means that a load has replaced the history, so the published state is no longer fully readable. A
	// newer state will be published soon.
	ErrOvertaken = kvbase.ErrOvertaken
)

// Options configures a Store.
type Options struct {
	disklog.Options

	// ValueCache limits the memory for the values of live keys, in bytes; 0 means unlimited.
	ValueCache      int64
	KeyspaceMetrics *keyspace.Metrics
}

// Store is one node's copy of the history and its state. Its methods are safe for concurrent use.
//
// A write passes through three steps, and the caller decides when to take each:
//
//	w.Put(...)                   the Working changes, and yields records; nobody sees them
//	s.Append(ctx, records)       the log has them, durably
//	s.Publish(w.Snapshot())      they are committed, and reads see them
//
// What concerns only one part is that part's method. The Store's own methods are those that must change both, and they
// hide the parts' methods of the same name: a publication, a compaction, and a load. It also makes the Working, because
// only the Store knows which earlier state the log still continues.
type Store struct {
	*disklog.Log
	*keyspace.Keyspace

	publishMu sync.Mutex    // held to publish, so that both parts see the same order
	advanced  kvbase.Signal // announced when the published revision or the compaction revision has risen

	prepared   atomic.Pointer[preparedState] // nil once a state has been published
	preloading atomic.Pointer[preloading]
}

// Open opens the log as disklog.Open does, and fails as that does. Nothing is published yet.
func Open(ctx context.Context, o Options) (*Store, error) {
	if o.ValueCache < 0 {
		return nil, fmt.Errorf("mvcc: option ValueCache is %d", o.ValueCache)
	}
	log, err := disklog.Open(ctx, o.Options)
	if err != nil {
		return nil, err
	}
	keys := keyspace.New(log.KeyReader(), keyspace.Options{ValueCache: o.ValueCache, LargeDeletion: o.LargeDeletion, Metrics: o.KeyspaceMetrics})
	return &Store{Log: log, Keyspace: keys}, nil
}

// Close ends any preload, and closes the log. Snapshots stay readable, as far as their values are in memory.
func (s *Store) Close() error {
	s.dropPreload()
	return s.Log.Close()
}

// Publish makes sn the state that reads see. Its records must already be stored, so that its revision remains readable
// later. It fails as disklog.Log.Publish does.
func (s *Store) Publish(sn *keyspace.Snapshot) error {
	s.publishMu.Lock()
	defer s.publishMu.Unlock()
	// The log comes first. Otherwise a truncation could remove a record that a client has just seen.
	if err := s.Log.Publish(sn.Revision()); err != nil {
		return err
	}
	s.Keyspace.Publish(sn)
	s.prepared.Store(nil)
	s.advanced.Announce()
	return nil
}

// Compact compacts the log as disklog.Log.Compact does, and frees the states before rev.
func (s *Store) Compact(ctx context.Context, rev record.Revision) error {
	if err := s.Log.Compact(ctx, rev); err != nil {
		return err
	}
	s.DropCompacted()
	s.advanced.Announce()
	return nil
}

// AwaitPublished returns once the published revision is rev or later, ctx ends, or cancel is closed. cancel may be nil.
func (s *Store) AwaitPublished(ctx context.Context, rev record.Revision, cancel <-chan struct{}) error {
	return s.advanced.Await(ctx, cancel, func() bool { return s.Snapshot().Revision() >= rev })
}

// AwaitCompacted is like AwaitPublished, but waits for the compaction revision to reach rev.
func (s *Store) AwaitCompacted(ctx context.Context, rev record.Revision, cancel <-chan struct{}) error {
	return s.advanced.Await(ctx, cancel, func() bool { return s.CompactRevision() >= rev })
}

// noteCommittedEvery bounds how often NoteCommitted writes.
const noteCommittedEvery = 20 * time.Millisecond

// NoteCommitted calls disklog.Log.NotePublished soon after each publication, until ctx is done.
func (s *Store) NoteCommitted(ctx context.Context) {
	for noted := record.Revision(0); s.AwaitPublished(ctx, noted+1, nil) == nil; _ = wait.For(ctx, noteCommittedEvery) {
		noted = s.Snapshot().Revision()
		s.NotePublished()
	}
}
