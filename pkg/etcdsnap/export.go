package etcdsnap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/record"
)

// Source reads a Netsy snapshot. Next returns io.EOF once the whole snapshot has been read and verified.
type Source interface {
	Header() datafile.Header
	Next() (record.Record, error)
}

// ExportSummary reports the result of an export.
type ExportSummary struct {
	Revision   record.Revision `json:"revision"`        // etcd's current revision after a restore
	Compacted  record.Revision `json:"etcd_compaction"` // etcd's compaction revision, or 0 if none
	Keys       int64           `json:"keys"`
	Entries    int64           `json:"etcd_entries"`
	Leases     int64           `json:"leases"`
	Internal   int64           `json:"internal_records"`   // internal records, exported as tombstones of nonexistent keys
	Unreadable int64           `json:"keys_without_lease"` // records exported without a lease, because theirs is unknown
	Users      int64           `json:"users"`
	Roles      int64           `json:"roles"`
	Quotas     int64           `json:"quotas"` // role quotas, which etcd ignores but an import restores
	Size       int64           `json:"size"`
}

// ExportOptions configures Export and Spool. The zero value is valid.
type ExportOptions struct {
	Progress func(records, of int64) // optional

	// Trimmed indicates that the source's oldest state is incomplete, so the export is marked as compacted at the
	// following revision.
	Trimmed bool
}

// Export writes the records of src as an etcd snapshot to a new file at path. The file appears only once it is complete
// and durable. Memory use is proportional to the number of leases and leased keys.
func Export(ctx context.Context, path string, src Source, o ExportOptions) (s ExportSummary, err error) {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		if err == nil {
			err = fs.ErrExist
		}
		return s, fmt.Errorf("etcdsnap: %s: %w", path, err)
	}
	draft, err := fsutil.NewUnnamedDraft(filepath.Dir(path))
	if err != nil {
		return s, fmt.Errorf("etcdsnap: %w", err)
	}
	defer draft.Discard()
	db, err := createDB(draft.Name())
	if err == nil {
		s, err = write(ctx, db, src, o)
	}
	if err != nil {
		return s, fmt.Errorf("writing %s: %w", path, err) // the draft's name doesn't tell the disk
	}
	if s.Size, err = appendHash(ctx, draft.File); err == nil {
		err = draft.Create(path)
	}
	if err != nil {
		return s, fmt.Errorf("etcdsnap: %s: %w", path, err)
	}
	return s, nil
}

// Spool is like Export, but omits the trailing hash and writes to an unlinked file in dir, which disappears when it is
// closed or the process exits.
func Spool(ctx context.Context, dir string, src Source, o ExportOptions) (_ *os.File, s ExportSummary, err error) {
	db, f, err := createUnlinkedDB(dir)
	if err != nil {
		return nil, s, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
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
	db.ordered = true
	e := &export{db: db, purged: src.Header().Purged, held: map[string]int64{}, recorded: map[int64]int64{}, users: auth.New()}
	e.summary.Compacted = e.purged
	if o.Trimmed {
		e.summary.Compacted++
	}
	err := errors.Join(e.all(ctx, src, o.Progress), db.close())
	return e.summary, err
}

// export holds the state of one export.
type export struct {
	db       *newDB
	purged   record.Revision
	held     map[string]int64 // the lease of each live key that has one
	recorded map[int64]int64  // TTLs of the leases that have a record
	users    *auth.State
	summary  ExportSummary
	kv       mvccpb.KeyValue // reused for each record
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
		if n%cancelCheckInterval == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if progress != nil && n%progressInterval == 0 {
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
	e.kv.Reset()
	ent := entry{place: place{revision: r.Revision, sub: int64(r.Sub), tombstone: r.Deleted}, kv: &e.kv}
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

// internal exports an internal record as the tombstone of a key that never existed. This is invisible to reads, but
// ensures that every revision has an entry and that etcd doesn't reuse the last revision. Revision 1 is skipped,
// because etcd never has an entry there.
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
	if r.Revision <= max(e.purged, 1) || r.Sub > 0 { // one entry per revision is enough
		return nil
	}
	e.summary.Internal++
	ent.tombstone, ent.kv.Key = true, fmt.Appendf(nil, "%s%d", epochMark, r.Revision)
	return e.write(&ent)
}

func (e *export) put(r *record.Record, ent *entry) {
	ent.kv.Key, ent.kv.Value, ent.kv.Version = r.Key, r.Value, r.Version
	ent.kv.CreateRevision, ent.kv.ModRevision = int64(r.CreateRevision), int64(r.Revision)
	if r.Revision <= e.purged || r.Version == 1 { // the purged range has exactly one record per live key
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

// ttl returns a lease's TTL in seconds, from its record or else from its id.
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

// StorageVersion is the schema version written to exported files. etcd 3.5 ignores it.
const StorageVersion = "3.6.0"
