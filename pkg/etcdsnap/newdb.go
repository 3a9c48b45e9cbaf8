package etcdsnap

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	bolt "go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// batchBytes bounds the data that one transaction holds in memory, and the data between two syncs, for the reason that
	// fsutil.Steady gives. Entries in random order need large transactions, because each rewrites every page that it touches.
	batchBytes = 16 << 20
	// orderedBatch bounds the entries of one transaction if they are in ascending order. bbolt keeps those in one node, and
	// searches that for each of them.
	orderedBatch = 4096
	// mappedBytes is the address space that a new file gets. Each time that bbolt outgrows it, it copies the open transaction.
	mappedBytes = 1 << 30
	// entryOverhead is the size of an entry in addition to its key and value.
	entryOverhead = 64
	// fillPercent is how full bbolt makes each page, and matches etcd's setting. Entries are written in order, so pages
	// can be nearly full.
	fillPercent = 0.9
	// pageSize is the page size of etcd's usual platforms. It is used regardless of this machine's page size.
	pageSize = 4096
)

// newDB is a bbolt database being written, in transactions of a bounded size. Whoever keeps the file must sync it.
type newDB struct {
	db       *bolt.DB
	tx       *bolt.Tx
	ordered  bool // the entries come in ascending order
	entries  int  // of tx
	bytes    int  // of tx
	unsynced int
}

func createDB(path string) (*newDB, error) {
	db, err := bolt.Open(path, 0o600, &bolt.Options{
		NoSync: true, NoGrowSync: true, FreelistType: bolt.FreelistMapType, PageSize: pageSize, InitialMmapSize: mappedBytes,
	})
	if err != nil {
		return nil, fmt.Errorf("etcdsnap: create %s: %w", path, err)
	}
	d := &newDB{db: db}
	if err := d.buckets(); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// createUnlinkedDB is like createDB, in a file that disappears when both results are closed.
func createUnlinkedDB(dir string) (*newDB, *os.File, error) {
	f, err := os.CreateTemp(dir, "etcd-snapshot-")
	if err != nil {
		return nil, nil, fmt.Errorf("etcdsnap: %w", err)
	}
	db, err := createDB(f.Name())
	if err := errors.Join(err, os.Remove(f.Name())); err != nil {
		if db != nil {
			err = errors.Join(err, db.close())
		}
		return nil, nil, errors.Join(err, f.Close())
	}
	return db, f, nil
}

func (d *newDB) buckets() error {
	if err := d.begin(); err != nil {
		return err
	}
	for _, name := range append([]string{string(bucketKey), string(bucketMeta), string(bucketLease), string(bucketAuth), string(bucketUsers), string(bucketRoles)}, otherBuckets...) {
		if _, err := d.tx.CreateBucketIfNotExists([]byte(name)); err != nil {
			return fmt.Errorf("etcdsnap: bucket %q: %w", name, err)
		}
	}
	return nil
}

func (d *newDB) begin() (err error) {
	if d.tx, err = d.db.Begin(true); err != nil {
		return fmt.Errorf("etcdsnap: begin: %w", err)
	}
	return nil
}

func (d *newDB) put(bucket, k, v []byte) error {
	b := d.tx.Bucket(bucket)
	b.FillPercent = fillPercent
	if err := b.Put(k, v); err != nil {
		return fmt.Errorf("etcdsnap: write: %w", err)
	}
	d.entries, d.bytes = d.entries+1, d.bytes+len(k)+len(v)+entryOverhead
	if isFull := d.bytes >= batchBytes || d.ordered && d.entries >= orderedBatch; !isFull {
		return nil
	}
	if err := d.commit(); err != nil {
		return err
	}
	d.unsynced += d.bytes
	d.entries, d.bytes = 0, 0
	if d.unsynced >= batchBytes {
		d.unsynced = 0
		if err := d.db.Sync(); err != nil {
			return fmt.Errorf("etcdsnap: sync: %w", err)
		}
	}
	return d.begin()
}

// putEntry retains nothing of e.
func (d *newDB) putEntry(e *entry) error {
	value, err := proto.Marshal(e.kv)
	if err != nil {
		return fmt.Errorf("etcdsnap: %v: %w", e.place, err)
	}
	return d.put(bucketKey, e.bytes(), value)
}

// end writes the leases and the metadata that etcd expects. The first argument is the compaction revision, or 0 if
// there was no compaction.
func (d *newDB) end(compacted record.Revision, leases map[int64]etcdLease) error {
	// In any other order than that of its keys, bbolt moves all later entries of a transaction for each new one.
	byKey := func(a, b etcdLease) int { return cmp.Compare(uint64(a.id), uint64(b.id)) }
	for _, l := range slices.SortedFunc(maps.Values(leases), byKey) {
		if err := d.put(bucketLease, l.key(), l.bytes()); err != nil {
			return err
		}
	}
	if compacted > 0 {
		at := place{revision: compacted}.bytes()
		for _, k := range [][]byte{metaScheduledCompact, metaFinishedCompact} {
			if err := d.put(bucketMeta, k, at); err != nil {
				return err
			}
		}
	}
	one := []byte{0, 0, 0, 0, 0, 0, 0, 1} // a placeholder, because a restore overwrites both the Raft index and the term
	return errors.Join(
		d.put(bucketMeta, metaConsistentIndex, one),
		d.put(bucketMeta, metaTerm, one),
		d.put(bucketMeta, metaStorageVersion, []byte(StorageVersion)),
	)
}

func (d *newDB) commit() error {
	tx := d.tx
	d.tx = nil
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("etcdsnap: commit: %w", err)
	}
	return nil
}

// close commits and closes the database. It must be called even after an error.
func (d *newDB) close() (err error) {
	if d.tx != nil {
		err = d.commit()
	}
	return errors.Join(err, d.db.Close())
}

func appendHash(ctx context.Context, f *os.File) (size int64, err error) {
	h := sha256.New()
	for {
		n, err := io.CopyN(h, f, hashPiece)
		size += n
		if err == io.EOF {
			break
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return size, err
		}
	}
	n, err := f.Write(h.Sum(nil))
	return size + int64(n), err
}
