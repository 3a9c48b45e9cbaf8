package mvcc

import (
	"context"
	"errors"
	"iter"
	"net/url"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/kv/mvcc/inplace"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// stageBytes bounds a transaction of staging: a promise waits for at most one, some milliseconds.
	stageBytes = 1 << 20

	// stageCheckpoint is how much is staged between checkpoints. It bounds the WAL, and
	// what a promise made meanwhile has to sync.
	stageCheckpoint = 16 << 20

	// directBytes is stageBytes without a WAL, where a commit takes five syncs.
	directBytes = stageCheckpoint
)

// staging writes the staged records, under the writer's mutex. It has a connection of its own, so that the
// writer's settings, on which promises rest, are never touched.
type staging struct {
	s      *Store
	conn   *inplace.Conn
	since  int          // bytes staged since the last checkpoint
	packer recordPacker // its open blocks are not in the tables yet
	counts blockCounts

	insertKeys, insertValues *inplace.Stmt
}

// throughWAL are the settings for staging through the WAL. DESIGN.md says why it may be synced less. Checkpoints come
// where the load wants them.
const throughWAL = "PRAGMA synchronous = NORMAL; PRAGMA wal_autocheckpoint = 0"

// directly are those without a WAL: pages go to the file while the processor still has them in its cache.
const directly = "PRAGMA synchronous = EXTRA; PRAGMA cache_size = -256"

func (s *Store) beginStaging() (_ *staging, err error) {
	st := &staging{s: s}
	defer func() {
		if err != nil {
			err = errors.Join(err, st.close())
		}
	}()
	err = s.write("begin load", func(w *writer, _ *durable) error {
		if err := discardStaged(w.conn); err != nil {
			return err
		}
		return stagedTables.create(w.conn)
	})
	if err != nil {
		return nil, err
	}
	defer s.purger.wake()           // for what was discarded
	if s.Tail() == (record.Pos{}) { // nothing to read, so nobody to hold up
		if err := s.leaveWAL(); err != nil {
			return nil, err
		}
	}
	return st, st.connect()
}

// connect reads the schema, which without a WAL can't be done beside a write.
func (st *staging) connect() (err error) {
	if err := st.s.lockWriter(); err != nil {
		return err
	}
	defer st.s.unlockWriter()
	settings := throughWAL
	if st.s.withoutWAL.Load() {
		settings = directly
	}
	st.conn, err = inplace.Open(dsnWith(st.s.file.Name(), url.Values{}), "PRAGMA busy_timeout = "+busyMillis, settings)
	if err == nil {
		st.insertKeys, err = st.conn.Prepare(stagedTables.keys.insert)
	}
	if err == nil {
		st.insertValues, err = st.conn.Prepare(stagedTables.values.insert)
	}
	if err != nil {
		return sqlError("open for loading", err)
	}
	return nil
}

// add stages recs, in as many transactions as it takes.
func (st *staging) add(ctx context.Context, recs []record.Record) error {
	stage, limit := st.addThroughWAL, stageBytes
	if st.s.withoutWAL.Load() {
		stage, limit = st.addDirectly, directBytes
	}
	for part := range parts(recs, limit) {
		if err := stage(ctx, part); err != nil {
			return err
		}
		st.s.metrics.loadedRecords.Add(float64(len(part)))
	}
	return nil
}

func (st *staging) addThroughWAL(ctx context.Context, recs []record.Record) error {
	if err := st.write(func() error { return st.insert(recs) }); err != nil {
		return err
	}
	for i := range recs {
		st.since += rowSize(&recs[i])
	}
	if st.since < stageCheckpoint {
		return nil
	}
	st.since = 0
	return st.s.checkpoint(ctx)
}

// addDirectly writes into the file itself. SQLite does so whenever its cache is full, and
// the disk is set to work on that meanwhile: else it would be idle until the commit, and then the processor.
func (st *staging) addDirectly(ctx context.Context, recs []record.Record) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return st.write(func() error {
		for part := range parts(recs, stageBytes) {
			if err := st.insert(part); err != nil {
				return err
			}
			fsutil.StartWriteback(st.s.file)
		}
		return nil
	})
}

// insert packs recs, and stores each block as soon as it is full.
func (st *staging) insert(recs []record.Record) error {
	for i := range recs {
		if err := st.packer.add(&recs[i]); err != nil {
			return err
		}
		if err := st.store(st.packer.keys.drain(), st.packer.values.drain()); err != nil {
			return err
		}
	}
	return nil
}

// flush stores the blocks that are not full.
func (st *staging) flush() error {
	counts := st.counts
	if err := st.write(func() error { return st.store(st.packer.keys.opened(), st.packer.values.opened()) }); err != nil {
		st.counts = counts // Commit may be tried again
		return err
	}
	st.packer = recordPacker{}
	return nil
}

func (st *staging) store(keys, values []block) error {
	st.counts.replacedKeys(nil, keys)
	if err := putBlocks(st.insertKeys, keys); err != nil {
		return err
	}
	return putBlocks(st.insertValues, values)
}

func putBlocks(insert *inplace.Stmt, blocks []block) error {
	for _, b := range blocks {
		columns := [...]int64{b.id, int64(b.last), int64(b.epoch), int64(b.kinds), b.checksum()}
		if err := insert.Put(inplace.Row{Ints: columns, Blob: b.data}); err != nil {
			return err
		}
	}
	return nil
}

// parts cuts recs into parts whose rows take at most limit bytes, or that are one record.
func parts(recs []record.Record, limit int) iter.Seq[[]record.Record] {
	return func(yield func([]record.Record) bool) {
		for rest := recs; len(rest) > 0; {
			n, size := 1, rowSize(&rest[0])
			for ; n < len(rest); n++ {
				if size += rowSize(&rest[n]); size > limit {
					break
				}
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// rowSize is what r takes in the file, about.
func rowSize(r *record.Record) int { return r.Size() + 100 }

// checkState returns a *LoadError unless each key has at most one record at or below purged, which is no tombstone. It
// takes about a second for a million records, and keeps nobody from writing.
func (st *staging) checkState(ctx context.Context, purged record.Revision) error {
	reader := newRecordReader(ctx, st.s.readDB, stagedTables) // they don't change meanwhile, so it needs no transaction
	defer reader.close()
	state := stateBuilder{purged: purged, refuse: notAState}
	err := reader.each(1, purged, state.add)
	if err == nil {
		err = state.fold()
	}
	if st.s.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

// takePlace makes the staged tables the live ones, in a transaction of the writer's.
func (st *staging) takePlace(c execer) error {
	for i, live := range liveTables.both() {
		if err := discard(c, live.name); err != nil {
			return err
		}
		if _, err := c.ExecContext(context.Background(), "ALTER TABLE "+stagedTables.both()[i].name+" RENAME TO "+live.name); err != nil {
			return err
		}
	}
	return nil
}

// discardStaged discards what an unfinished load has left, also a load of a version with schema 1.
func discardStaged(c execer) error {
	for _, table := range []string{stagedTables.keys.name, stagedTables.values.name, "records_loading"} {
		if err := discard(c, table); err != nil {
			return err
		}
	}
	return nil
}

// write runs fn in one transaction of the staging connection.
func (st *staging) write(fn func() error) error {
	const op = "stage records"
	if err := st.s.lockWriter(); err != nil {
		return err
	}
	defer st.s.unlockWriter()
	if err := st.conn.Exec("BEGIN IMMEDIATE"); err != nil {
		return sqlError(op+": begin", err)
	}
	err := fn()
	if err == nil {
		if err = st.conn.Exec("COMMIT"); err != nil && !commitRefused(err) {
			return st.s.poison(sqlError(op+": commit", err))
		}
	}
	if err != nil {
		st.conn.Exec("ROLLBACK") // SQLite may have done so itself; the table is thrown away in any case
		if isSQL(err) {
			return sqlError(op, err)
		}
	}
	return err
}

func (st *staging) close() (err error) {
	if st.conn != nil {
		err = st.conn.Close()
	}
	return errors.Join(err, st.s.resumeWAL())
}
