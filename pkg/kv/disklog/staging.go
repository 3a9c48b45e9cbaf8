package disklog

import (
	"context"
	"errors"
	"iter"
	"net/url"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/inplace"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// stageBytes limits the size of a staging transaction. Log.Promise waits for at most one such transaction, which
	// takes a few milliseconds.
	stageBytes = 1 << 20

	// stageCheckpoint is the number of bytes staged between checkpoints. It limits the size of the WAL, and so the data
	// that a concurrent promise has to sync.
	stageCheckpoint = 16 << 20

	// directBytes replaces stageBytes when the load runs without a WAL. It is larger because each commit then takes
	// five syncs.
	directBytes = stageCheckpoint
)

// staging writes the staged records, under the writer's mutex. It has its own connection so that it never changes the
// writer's settings, on which the durability of promises depends.
type staging struct {
	db         *database
	conn       *inplace.Conn
	since      int                // bytes staged since the last checkpoint
	packer     block.RecordPacker // its open blocks are not in the tables yet
	counts     block.Counts
	compressed [2]compressedPart // reused in turn

	insertKeys, insertValues *inplace.Stmt
}

// throughWAL holds the settings for staging through the WAL. load.md explains why fewer syncs are safe. The load runs
// its own checkpoints.
const throughWAL = "PRAGMA synchronous = NORMAL; PRAGMA wal_autocheckpoint = 0"

// directly holds the settings for staging without a WAL. The small page cache makes SQLite write pages while they are
// still in the CPU cache.
const directly = "PRAGMA synchronous = EXTRA; PRAGMA cache_size = -256"

func (db *database) beginStaging() (_ *staging, err error) {
	st := &staging{db: db}
	defer func() {
		if err != nil {
			err = errors.Join(err, st.close())
		}
	}()
	err = db.write("begin load", func(w *writer, _ *durable) error {
		if err := discardStaged(w.conn); err != nil {
			return err
		}
		return block.Staged.Create(w.conn)
	})
	if err != nil {
		return nil, err
	}
	if db.tail() == (record.Pos{}) { // an empty log has no readers to block
		if err := db.leaveWAL(); err != nil {
			return nil, err
		}
	}
	return st, st.connect()
}

// connect opens the staging connection. It locks the writer because, without a WAL, the schema can't be read during a
// write.
func (st *staging) connect() (err error) {
	if err := st.db.lockWriter(); err != nil {
		return err
	}
	defer st.db.unlockWriter()
	settings := throughWAL
	if st.db.withoutWAL.Load() {
		settings = directly
	}
	st.conn, err = inplace.Open(sqlfile.DSNWith(st.db.file.Name(), url.Values{}), "PRAGMA busy_timeout = "+sqlfile.BusyMillis, settings)
	if err == nil {
		st.insertKeys, err = st.conn.Prepare(block.Staged.Keys.Insert)
	}
	if err == nil {
		st.insertValues, err = st.conn.Prepare(block.Staged.Values.Insert)
	}
	if err != nil {
		return sqlfile.Wrap("open for loading", err)
	}
	return nil
}

// add stages recs, in as many transactions as it takes.
func (st *staging) add(ctx context.Context, recs []record.Record) error {
	stage, limit := st.addThroughWAL, stageBytes
	if st.db.withoutWAL.Load() {
		stage, limit = st.addDirectly, directBytes
	}
	for part := range parts(recs, limit) {
		if err := stage(ctx, part); err != nil {
			return err
		}
		st.db.metrics.loadedRecords.Add(float64(len(part)))
	}
	return nil
}

func (st *staging) addThroughWAL(ctx context.Context, recs []record.Record) error {
	part := st.compressed[0].fill(recs)
	if err := st.write(func() error { return st.insert(part) }); err != nil {
		return err
	}
	for i := range recs {
		st.since += block.SpaceOf(&recs[i])
	}
	if st.since < stageCheckpoint {
		return nil
	}
	st.since = 0
	return st.db.checkpoint(ctx)
}

// addDirectly writes straight to the database file. SQLite writes pages whenever its cache is full, and starting
// writeback early overlaps disk and CPU work. Otherwise the disk would be idle until the commit.
func (st *staging) addDirectly(ctx context.Context, recs []record.Record) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return st.write(func() error {
		for part := range compressAhead(parts(recs, stageBytes), &st.compressed) {
			if err := st.insert(part); err != nil {
				return err
			}
			fsutil.StartWriteback(st.db.file)
		}
		return nil
	})
}

// insert packs a part, and stores each block as soon as it is full.
func (st *staging) insert(part *compressedPart) error {
	for i := range part.records {
		if _, err := st.packer.AddCompressed(&part.records[i], part.value(i)); err != nil {
			return err
		}
		if err := st.store(st.packer.Keys.Drain(), st.packer.Values.Drain()); err != nil {
			return err
		}
	}
	return nil
}

// flush stores the blocks that are not full.
func (st *staging) flush() error {
	counts := st.counts
	if err := st.write(func() error { return st.store(st.packer.Keys.Opened(), st.packer.Values.Opened()) }); err != nil {
		st.counts = counts // restore the counts, because the caller may retry Commit
		return err
	}
	st.packer = block.RecordPacker{}
	return nil
}

func (st *staging) store(keys, values []block.Block) error {
	st.counts.ReplacedKeys(nil, keys)
	if err := putBlocks(st.insertKeys, keys); err != nil {
		return err
	}
	return putBlocks(st.insertValues, values)
}

func putBlocks(insert *inplace.Stmt, blocks []block.Block) error {
	for _, b := range blocks {
		columns := [...]int64{b.ID, int64(b.Last), int64(b.Epoch), int64(b.Kinds), b.Checksum()}
		if err := insert.Put(inplace.Row{Ints: columns, Blob: b.Data}); err != nil {
			return err
		}
	}
	return nil
}

// parts splits recs into parts of at most limit bytes. A larger record gets a part to itself.
func parts(recs []record.Record, limit int) iter.Seq[[]record.Record] {
	return func(yield func([]record.Record) bool) {
		for rest := recs; len(rest) > 0; {
			n, size := 1, block.SpaceOf(&rest[0])
			for ; n < len(rest); n++ {
				if size += block.SpaceOf(&rest[n]); size > limit {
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

// each calls fn with the entry of each staged record up to a revision. It doesn't block writes.
func (st *staging) each(ctx context.Context, to record.Revision, fn func(*kvbase.Entry) error) error {
	reader := block.NewReader(ctx, st.db.readDB, block.Staged) // the staged tables don't change now, so no transaction is needed
	defer reader.Close()
	err := reader.Each(1, to, func(e *block.Entry) error { return fn(&e.Entry) })
	if st.db.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

// swapIn makes the staged tables the live ones. It runs in the writer's transaction.
func (st *staging) swapIn(c sqlfile.Execer) error {
	for i, live := range block.Live.Both() {
		if err := discard(c, live.Name); err != nil {
			return err
		}
		if _, err := c.ExecContext(context.Background(), "ALTER TABLE "+block.Staged.Both()[i].Name+" RENAME TO "+live.Name); err != nil {
			return err
		}
	}
	return nil
}

// discardStaged discards the tables of an unfinished load, including one from schema 1.
func discardStaged(c sqlfile.Execer) error {
	for _, table := range []string{block.Staged.Keys.Name, block.Staged.Values.Name, "records_loading"} {
		if err := discard(c, table); err != nil {
			return err
		}
	}
	return nil
}

// write runs fn in one transaction of the staging connection.
func (st *staging) write(fn func() error) error {
	const op = "stage records"
	if err := st.db.lockWriter(); err != nil {
		return err
	}
	defer st.db.unlockWriter()
	if err := st.conn.Exec("BEGIN IMMEDIATE"); err != nil {
		return sqlfile.Wrap(op+": begin", err)
	}
	err := fn()
	if err == nil {
		if err = st.conn.Exec("COMMIT"); err != nil && !commitRefused(err) {
			return st.db.poison(sqlfile.Wrap(op+": commit", err))
		}
	}
	if err != nil {
		st.conn.Exec("ROLLBACK") // SQLite may have rolled back already; the tables are discarded anyway
		if sqlfile.IsFromSQLite(err) {
			return sqlfile.Wrap(op, err)
		}
	}
	return err
}

func (st *staging) close() (err error) {
	if st.conn != nil {
		err = st.conn.Close()
	}
	return errors.Join(err, st.db.resumeWAL())
}
