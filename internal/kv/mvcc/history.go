package mvcc

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// History is read in pieces: no callback runs while a connection is held, so a slow
// one neither keeps others from reading nor the WAL from being reused. A piece ends
// at whichever comes first (and never within a revision).
const (
	pieceRecords = 1000
	pieceBytes   = 4 << 20 // a few of the largest values
)

// Records calls fn with each stored record of the revisions from..to (inclusive), in
// order of revision and sub, published or not. What compaction has removed is
// missing. fn's error ends it and is returned as it is.
func (s *Store) Records(ctx context.Context, from, to record.Revision, fn func(*record.Record) error) error {
	return eachRecord(ctx, s.readDB, from, to, fn)
}

func eachRecord(ctx context.Context, q querier, from, to record.Revision, fn func(*record.Record) error) error {
	for from <= to {
		p, err := readPiece(ctx, q, from, to, everything)
		if err != nil {
			return err
		}
		for _, r := range p.records {
			if err := fn(r); err != nil {
				return err
			}
		}
		from = p.next
	}
	return nil
}

// Events calls fn with the events of keys in [key, end) (as in a RangeRequest), one
// call for each revision of from..to (inclusive) that has any, in order. PrevKv is the
// key's state before the revision, absent on a create. ErrCompacted if from, or
// what remains when compaction overtakes a slow fn, is below the compaction
// revision; ErrFutureRev if to is not published. fn's error is returned as it is.
func (s *Store) Events(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	return s.events(ctx, from, to, newKeyRange(key, end), true, fn)
}

// BareEvents is Events without PrevKv. The values that a revision deleted can be far larger than the revision.
func (s *Store) BareEvents(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	return s.events(ctx, from, to, newKeyRange(key, end), false, fn)
}

func (s *Store) events(ctx context.Context, from, to record.Revision, keys keyRange, previous bool,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	if to > s.Snapshot().Revision() {
		return ErrFutureRev
	}
	for from <= to {
		evs, next, err := s.readEvents(ctx, from, to, keys, previous)
		if err != nil {
			return err
		}
		for _, e := range evs {
			if err := fn(e.rev, e.events); err != nil {
				return err
			}
		}
		from = next
	}
	return nil
}

type revisionEvents struct {
	rev    record.Revision
	events []*mvccpb.Event
}

// readEvents reads one piece and the states before it, in one transaction that also
// sees whether the piece is still whole.
func (s *Store) readEvents(ctx context.Context, from, to record.Revision, keys keyRange, previous bool) (out []revisionEvents, next record.Revision, err error) {
	err = s.read(ctx, "read events", func(tx *sql.Tx) error {
		if err := s.checkCompacted(ctx, tx, from); err != nil {
			return err
		}
		p, err := readPiece(ctx, tx, from, to, keys)
		if err != nil {
			return err
		}
		var before map[*record.Record]*record.Record
		if previous {
			if before, err = recordsBefore(ctx, tx, &p); err != nil {
				return sqlError("read events", err)
			}
		}
		next = p.next
		for _, r := range p.records {
			if r.Internal() {
				continue
			}
			ev := event(r, nil)
			if prev := before[r]; prev != nil {
				ev.PrevKv = keyValue(prev)
			}
			if len(out) == 0 || out[len(out)-1].rev != r.Revision {
				out = append(out, revisionEvents{rev: r.Revision})
			}
			last := &out[len(out)-1]
			last.events = append(last.events, ev)
		}
		return nil
	})
	return out, next, err
}

// selectRecordsBefore: of each key in a list, its record at a revision. CROSS JOIN keeps the order of the list.
var selectRecordsBefore = `WITH later AS MATERIALIZED (SELECT key AS n, unhex(value ->> 0) AS name, value ->> 1 AS before FROM json_each(?))
	SELECT ` + recordColumns + `, later.n FROM later CROSS JOIN records NOT INDEXED ON records.pos = ` + selectKeyAt("later.name", "(later.before << "+subBitsText+")")

// errPieceFull ends a query early.
var errPieceFull = errors.New("mvcc: the piece is full")

// recordsBefore returns the record that each of p's records took the place of, where there is one. Once these have
// pieceBytes, it cuts p short before the next revision.
func recordsBefore(ctx context.Context, tx *sql.Tx, p *piece) (map[*record.Record]*record.Record, error) {
	before := map[*record.Record]*record.Record{}
	size, last := 0, record.Revision(0)
	for some := range slices.Chunk(p.records, pieceRecords) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		var (
			later []*record.Record
			list  [][2]any
		)
		for _, r := range some {
			if !r.Created && !r.Internal() {
				later, list = append(later, r), append(list, [2]any{hex.EncodeToString(r.Key), r.PrevRevision})
			}
		}
		if len(list) == 0 {
			continue
		}
		// The driver makes each row of an interruptible query several times dearer.
		err := selectJSON(context.WithoutCancel(ctx), tx, selectRecordsBefore, list, func(rows *sql.Rows) error {
			var n int
			r, err := scanRecord(rowWith{rows, &n})
			if err != nil {
				return err
			}
			if rev := later[n].Revision; size >= pieceBytes && rev != last {
				p.next = rev
				return errPieceFull
			}
			before[later[n]], size, last = r, size+r.Size(), later[n].Revision
			return nil
		})
		if errors.Is(err, errPieceFull) {
			p.records = slices.DeleteFunc(p.records, func(r *record.Record) bool { return r.Revision >= p.next })
			break
		}
		if err != nil {
			return nil, err
		}
	}
	return before, nil
}

// rowWith scans a row that has one column more.
type rowWith struct {
	*sql.Rows
	last any
}

func (r rowWith) Scan(dest ...any) error { return r.Rows.Scan(append(dest, r.last)...) }

// EpochAt returns the epoch of the record at rev; false when it isn't stored (not
// yet, or compacted away).
func (s *Store) EpochAt(ctx context.Context, rev record.Revision) (record.Epoch, bool, error) {
	var e record.Epoch
	err := s.readDB.QueryRowContext(ctx, "SELECT epoch FROM records WHERE pos BETWEEN ? AND ? LIMIT 1",
		int64(firstOf(rev)), int64(lastOf(rev))).Scan(&e)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return 0, false, nil
	case err != nil:
		return 0, false, sqlError("read epoch", err)
	}
	return e, true, nil
}

// PosAt returns the position of the record at rev; zero when it isn't stored.
func (s *Store) PosAt(ctx context.Context, rev record.Revision) (record.Pos, error) {
	e, ok, err := s.EpochAt(ctx, rev)
	if err != nil || !ok {
		return record.Pos{}, err
	}
	return record.Pos{Epoch: e, Revision: rev}, nil
}

// EpochStarts lists the positions of the stored epoch-start records in order: where
// each term's records begin. Those below the compaction revision may be missing.
func (s *Store) EpochStarts(ctx context.Context) ([]record.Pos, error) {
	rows, err := s.readDB.QueryContext(ctx, "SELECT pos, epoch FROM records WHERE "+isEpochStart+" ORDER BY pos")
	if err != nil {
		return nil, sqlError("read epoch starts", err)
	}
	defer rows.Close()
	var starts []record.Pos
	for rows.Next() {
		var pos, epoch int64
		if err := rows.Scan(&pos, &epoch); err != nil {
			return nil, sqlError("read epoch starts", err)
		}
		starts = append(starts, record.Pos{Epoch: record.Epoch(epoch), Revision: rowPos(pos).revision()})
	}
	if err := rows.Err(); err != nil {
		return nil, sqlError("read epoch starts", err)
	}
	return starts, nil
}

// LastEpochStart returns what the next epoch-start record must know of the last stored
// one, published or not; zero when there is none.
func (s *Store) LastEpochStart(ctx context.Context) (record.KeyState, error) {
	r, err := scanRecord(s.readDB.QueryRowContext(ctx, "SELECT "+recordColumns+" FROM records WHERE "+isEpochStart+" ORDER BY pos DESC LIMIT 1"))
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return record.KeyState{}, nil
	case err != nil:
		return record.KeyState{}, sqlError("read the last epoch start", err)
	}
	return record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}, nil
}

// read runs fn in one read transaction: everything it sees is of one moment. Its
// first query fixes that moment.
func (s *Store) read(ctx context.Context, op string, fn func(*sql.Tx) error) error {
	tx, err := s.readDB.BeginTx(ctx, nil)
	if err != nil {
		return sqlError(op, err)
	}
	defer tx.Rollback() // nothing to commit
	return fn(tx)
}

// readConn is read for what goes by database/sql.
func (s *Store) readConn(ctx context.Context, op string, fn func(*sql.Conn) error) error {
	conn, err := s.readDB.Conn(ctx)
	if err != nil {
		return sqlError(op, err)
	}
	defer conn.Close()
	if _, err := conn.ExecContext(ctx, "BEGIN"); err != nil {
		return sqlError(op, err)
	}
	defer endRead(conn)
	return fn(conn)
}

// endRead ends a read transaction, if SQLite hasn't done so by itself, as it does where it can't
// read. There is nothing to commit, so nothing to report; but a connection that holds on to
// its moment must not be used again.
func endRead(conn *sql.Conn) {
	if autoCommit(conn) {
		return
	}
	if _, err := conn.ExecContext(context.Background(), "ROLLBACK"); err != nil {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // so the pool drops it
	}
}

// checkCompacted refuses revisions below the compaction revision, as of the moment
// that the transaction sees: superseded records are only gone where this shows it.
func (s *Store) checkCompacted(ctx context.Context, tx *sql.Tx, rev record.Revision) error {
	var compact record.Revision
	if err := tx.QueryRowContext(ctx, "SELECT compact_revision FROM meta").Scan(&compact); err != nil {
		return sqlError("read the compaction revision", err)
	}
	s.sawCompacted(compact) // a commit shows here before its writer can install it
	if rev < compact {
		return ErrCompacted
	}
	return nil
}

// selectRecordAt is recordAt's statement, made once for a transaction: that takes longer than the
// reading.
var selectRecordAt = "SELECT " + recordColumns + " FROM records NOT INDEXED WHERE pos = " + selectKeyAt("?1", "?2")

// recordAt returns the key's record at rev, the last one if it has several there, or nil.
func recordAt(ctx context.Context, stmt *sql.Stmt, rev record.Revision, key []byte) (*record.Record, error) {
	r, err := scanRecord(stmt.QueryRowContext(ctx, blob(key), int64(firstOf(rev))))
	if errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	}
	if err != nil {
		return nil, sqlError("read a key's record", err)
	}
	return r, nil
}

// piece is a run of whole revisions; next is the revision to go on with.
type piece struct {
	records []*record.Record
	next    record.Revision
}

// everything selects all keys, Netsy's own too.
var everything = keyRange{open: true}

// readPiece reads records of from..to with keys in keys, up to the bounds of a piece.
func readPiece(ctx context.Context, q querier, from, to record.Revision, keys keyRange) (piece, error) {
	query := "SELECT " + recordColumns + " FROM records NOT INDEXED WHERE pos BETWEEN ? AND ?"
	args := []any{int64(firstOf(from)), int64(lastOf(to))}
	if len(keys.key) > 0 {
		query, args = query+" AND (key >= ? OR "+isDeletion+")", append(args, keys.key)
	}
	if !keys.open {
		query, args = query+" AND key < ?", append(args, blob(keys.end))
	}
	rows, err := q.QueryContext(ctx, query+" ORDER BY pos", args...)
	if err != nil {
		return piece{}, sqlError("read history", err)
	}
	defer rows.Close()
	p := piece{next: to + 1}
	for size := 0; rows.Next(); {
		r, err := scanRecord(rows)
		if err != nil {
			return piece{}, sqlError("read history", err)
		}
		full := len(p.records) >= pieceRecords || size >= pieceBytes
		if full && r.Revision != p.records[len(p.records)-1].Revision {
			p.next = r.Revision
			break
		}
		if !packed(r.Key, r.Value) {
			p.records, size = append(p.records, r), size+r.Size()
			continue
		}
		recs, err := unpack(r)
		if err != nil {
			return piece{}, err
		}
		for i := range recs {
			if keys.contains(recs[i].Key) {
				p.records, size = append(p.records, &recs[i]), size+recs[i].Size()
			}
		}
	}
	if err := rows.Err(); err != nil {
		return piece{}, sqlError("read history", err)
	}
	return p, nil
}

type querier interface {
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
}
