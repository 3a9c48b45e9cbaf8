package etcdsnap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/internal/kv/lease"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Source is a Netsy snapshot being read; Next returns io.EOF once all of it was sound.
type Source interface {
	Header() datafile.Header
	Next() (record.Record, error)
}

// ExportSummary says what was written.
type ExportSummary struct {
	Revision   record.Revision `json:"revision"`        // the current one of the etcd to be
	Compacted  record.Revision `json:"etcd_compaction"` // up to where history is gone; 0 is nowhere
	Keys       int64           `json:"keys"`
	Entries    int64           `json:"etcd_entries"`
	Leases     int64           `json:"leases"`
	Internal   int64           `json:"internal_records"`   // Netsy's own, in whose place are tombstones of nothing
	Unreadable int64           `json:"keys_without_lease"` // records whose lease isn't known: they have none now
	Users      int64           `json:"users"`
	Roles      int64           `json:"roles"`
	Quotas     int64           `json:"quotas"` // of roles: in the file for an import, while etcd ignores them
	Size       int64           `json:"size"`
}

// ExportOptions of Export. The zero value works.
type ExportOptions struct {
	Progress func(records, of int64) // nil is nobody

	// Trimmed says that the source's oldest state is incomplete: etcd is told that the next revision is the oldest.
	Trimmed bool
}

// Export writes the records of src as an etcd snapshot to a new file at path, which
// appears only once it is whole and durable. Memory: by the number of leases, and of keys with one.
func Export(ctx context.Context, path string, src Source, o ExportOptions) (s ExportSummary, err error) {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		if err == nil {
			err = fs.ErrExist
		}
		return s, fmt.Errorf("etcdsnap: %s: %w", path, err)
	}
	draft, err := fsutil.NewDraft(filepath.Dir(path))
	if err != nil {
		return s, fmt.Errorf("etcdsnap: %w", err)
	}
	defer draft.Discard()
	db, err := createDB(draft.Name())
	if err != nil {
		return s, err
	}
	if s, err = write(ctx, db, src, o); err != nil {
		return s, err
	}
	if s.Size, err = appendHash(ctx, draft.File); err == nil {
		err = draft.Create(path)
	}
	if err != nil {
		return s, fmt.Errorf("etcdsnap: %s: %w", path, err)
	}
	return s, nil
}

// Spool writes what Export does, but for the hash at the end, to a file in dir without a name: it is gone once it is
// closed, or the process ends.
func Spool(ctx context.Context, dir string, src Source, o ExportOptions) (_ *os.File, s ExportSummary, err error) {
	f, err := os.CreateTemp(dir, "etcd-snapshot-")
	if err != nil {
		return nil, s, fmt.Errorf("etcdsnap: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	db, err := createDB(f.Name())
	if err := errors.Join(err, os.Remove(f.Name())); err != nil {
		if db != nil {
			err = errors.Join(err, db.close())
		}
		return nil, s, err
	}
	if s, err = write(ctx, db, src, o); err != nil {
		return nil, s, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, s, fmt.Errorf("etcdsnap: %w", err)
	}
	s.Size = info.Size()
	return f, s, nil
}

// write writes the records of src to db, and closes it.
func write(ctx context.Context, db *newDB, src Source, o ExportOptions) (ExportSummary, error) {
	e := &export{db: db, purged: src.Header().Purged, held: map[string]int64{}, recorded: map[int64]int64{}, users: auth.New()}
	if e.summary.Compacted = e.purged; o.Trimmed {
		e.summary.Compacted++
	}
	err := errors.Join(e.all(ctx, src, o.Progress), db.close())
	return e.summary, err
}

// export is one run over the records.
type export struct {
	db       *newDB
	purged   record.Revision
	held     map[string]int64 // leases of living keys
	recorded map[int64]int64  // TTLs of the leases that have a record
	users    *auth.State
	summary  ExportSummary
}

func (e *export) all(ctx context.Context, src Source, progress func(records, of int64)) error {
	for n := int64(1); ; n++ {
		r, err := src.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if n%contextPiece == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if progress != nil && n%progressPiece == 0 {
			progress(n, src.Header().RecordsCount)
		}
		if err := e.add(&r); err != nil {
			return err
		}
	}
	return e.end()
}

func (e *export) add(r *record.Record) error {
	e.summary.Revision = r.Revision
	ent := entry{place: place{revision: r.Revision, sub: int64(r.Sub), tombstone: r.Deleted}}
	switch {
	case r.DEK != 0:
		return unsupported(ent.String(), "the value of key %q is encrypted", r.Key)
	case r.Internal():
		return e.internal(r, ent)
	case r.Deleted:
		ent.kv.Key = r.Key
		delete(e.held, string(r.Key))
		e.summary.Keys--
	default:
		e.put(r, &ent)
	}
	return e.write(&ent)
}

// internal puts the tombstone of a key that never was in the place of one of Netsy's own
// records: it can't be seen, but etcd, and an import, find no revision without a record,
// and the last one isn't given out again. etcd has no record of revision 1 either.
func (e *export) internal(r *record.Record, ent entry) error {
	if id, ttl, ok := record.ParseLease(r); ok && r.Deleted {
		delete(e.recorded, id)
	} else if ok {
		e.recorded[id] = ttl
	}
	if auth.Concerns(r.Key) {
		if err := e.users.Apply(r); err != nil {
			return err
		}
	}
	if r.Revision <= max(e.purged, 1) || r.Sub > 0 { // beside others, a record isn't needed
		return nil
	}
	e.summary.Internal++
	ent.tombstone, ent.kv.Key = true, fmt.Appendf(nil, "%s%d", epochMark, r.Revision)
	return e.write(&ent)
}

func (e *export) put(r *record.Record, ent *entry) {
	ent.kv.Key, ent.kv.Value, ent.kv.Version = r.Key, r.Value, r.Version
	ent.kv.CreateRevision, ent.kv.ModRevision = int64(r.CreateRevision), int64(r.Revision)
	if r.Revision <= e.purged || r.Version == 1 { // what is purged is each living key once
		e.summary.Keys++
	}
	delete(e.held, string(r.Key))
	if r.Lease == 0 {
		return
	}
	if _, ok := e.ttl(r.Lease); !ok {
		e.summary.Unreadable++
		return
	}
	ent.kv.Lease = r.Lease
	e.held[string(r.Key)] = r.Lease
}

// ttl returns how long a lease lasts, in seconds: its record says so, or else its id.
func (e *export) ttl(id int64) (ttl int64, ok bool) {
	if ttl, ok := e.recorded[id]; ok {
		return ttl, true
	}
	l, err := lease.Parse(id)
	return int64(l.TTL().Seconds()), err == nil
}

func (e *export) write(ent *entry) error {
	e.summary.Entries++
	return e.db.putEntry(ent)
}

func (e *export) end() error {
	leases := map[int64]etcdLease{}
	for id, ttl := range e.recorded {
		leases[id] = etcdLease{id: id, ttl: ttl}
	}
	for _, id := range e.held {
		ttl, _ := e.ttl(id)
		leases[id] = etcdLease{id: id, ttl: ttl}
	}
	e.summary.Leases = int64(len(leases))
	if err := e.writeUsers(); err != nil {
		return err
	}
	if err := e.writeQuotas(); err != nil {
		return err
	}
	return e.db.end(e.summary.Compacted, leases)
}

// StorageVersion is the schema that is written, which etcd 3.5 doesn't look at.
const StorageVersion = "3.6.0"
