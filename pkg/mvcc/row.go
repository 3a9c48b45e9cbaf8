package mvcc

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-sqlite3"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// rowPos orders all records of the history: the revision in the high bits, the
// record's place within it in the low ones. It is the rowid of the records table.
type rowPos int64

const (
	subBits                 = 20
	subBitsText, maxSubText = "20", "1048575" // as SQL has them
	// maxSub: a revision holds at most about a million records; the largest real one
	// is a lease's expiry, three orders below.
	maxSub = 1<<subBits - 1
	// maxRevision leaves the bit below the sign free. At a thousand writes a second it
	// lasts 139 years.
	maxRevision record.Revision = 1<<(62-subBits) - 1
)

// packPos refuses what doesn't fit; revisions begin at 1.
func packPos(rev record.Revision, sub int32) (rowPos, error) {
	if rev < 1 || rev > maxRevision {
		return 0, fmt.Errorf("mvcc: revision %d is outside 1..%d", rev, maxRevision)
	}
	if sub < 0 || sub > maxSub {
		return 0, fmt.Errorf("mvcc: sub %d of revision %d is outside 0..%d", sub, rev, maxSub)
	}
	return rowPos(rev)<<subBits | rowPos(sub), nil
}

func (p rowPos) revision() record.Revision { return record.Revision(p >> subBits) }
func (p rowPos) sub() int32                { return int32(p & maxSub) }

// firstOf and lastOf bound the positions of a revision, clamped to what exists:
// they make range bounds, so revisions out of range just select nothing more.
func firstOf(rev record.Revision) rowPos {
	switch {
	case rev < 1:
		return 0
	case rev > maxRevision:
		return rowPos(maxRevision+1) << subBits
	}
	return rowPos(rev) << subBits
}

func lastOf(rev record.Revision) rowPos {
	switch {
	case rev < 1:
		return 0
	case rev > maxRevision:
		rev = maxRevision
	}
	return rowPos(rev)<<subBits | maxSub
}

// recordColumns is the order in which appendArgs and scanRecord go through a row.
const recordColumns = `pos, epoch, key, created, deleted, create_revision, prev_revision, version, lease, dek,
	created_at, compacted_at, replicated_at, leader_id, value`

// appendArgs appends a record's row to a statement's arguments.
func appendArgs(args []driver.NamedValue, r *record.Record) ([]driver.NamedValue, error) {
	pos, err := packPos(r.Revision, r.Sub)
	if err != nil {
		return nil, err
	}
	var times [3]any
	for i, t := range [...]time.Time{r.CreatedAt, r.CompactedAt, r.ReplicatedAt} {
		if times[i], err = nanoseconds(t); err != nil {
			return nil, fmt.Errorf("mvcc: revision %d: %w", r.Revision, err)
		}
	}
	return appendValues(args, int64(pos), int64(r.Epoch), blob(r.Key), r.Created, r.Deleted, int64(r.CreateRevision), int64(r.PrevRevision),
		r.Version, r.Lease, r.DEK, times[0], times[1], times[2], r.LeaderID, blob(r.Value)), nil
}

func appendValues(args []driver.NamedValue, values ...any) []driver.NamedValue {
	for _, v := range values {
		args = append(args, driver.NamedValue{Ordinal: len(args) + 1, Value: v})
	}
	return args
}

// nanoseconds is t as a column has it: NULL if it is unset.
func nanoseconds(t time.Time) (any, error) {
	if t.IsZero() {
		return nil, nil
	}
	if y := t.Year(); y < 1700 || y > 2200 { // what int64 nanoseconds hold, with a margin
		return nil, fmt.Errorf("timestamp %v is outside the years 1700 to 2200", t)
	}
	return t.UnixNano(), nil
}

// blob: the driver stores a nil slice as NULL.
func blob(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

type scanner interface{ Scan(dest ...any) error }

func scanRecord(row scanner) (*record.Record, error) {
	var (
		r     record.Record
		pos   int64
		times [3]sql.NullInt64
	)
	err := row.Scan(&pos, &r.Epoch, &r.Key, &r.Created, &r.Deleted, &r.CreateRevision, &r.PrevRevision, &r.Version,
		&r.Lease, &r.DEK, &times[0], &times[1], &times[2], &r.LeaderID, &r.Value)
	if err != nil {
		return nil, err
	}
	r.Revision, r.Sub = rowPos(pos).revision(), rowPos(pos).sub()
	for i, to := range []*time.Time{&r.CreatedAt, &r.CompactedAt, &r.ReplicatedAt} {
		if times[i].Valid {
			*to = time.Unix(0, times[i].Int64).UTC()
		}
	}
	if len(r.Value) == 0 {
		r.Value = nil
	}
	return &r, nil
}

// keyValue is the state that a put leaves behind.
func keyValue(r *record.Record) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: r.Key, Value: r.Value, CreateRevision: int64(r.CreateRevision), ModRevision: int64(r.Revision),
		Version: r.Version, Lease: r.Lease,
	}
}

// event is what watchers see of a record; prev is the key's state before it, if any.
func event(r *record.Record, prev *mvccpb.KeyValue) *mvccpb.Event {
	if r.Deleted {
		kv := &mvccpb.KeyValue{Key: r.Key, ModRevision: int64(r.Revision)}
		return &mvccpb.Event{Type: mvccpb.DELETE, Kv: kv, PrevKv: prev}
	}
	return &mvccpb.Event{Type: mvccpb.PUT, Kv: keyValue(r), PrevKv: prev}
}

// inserter puts records into a table by the driver's own statements: database/sql would
// cost as much as SQLite. One goroutine at a time may use it.
type inserter struct {
	statements []insertion // the first that fits is used; the last takes one record
	args       []driver.NamedValue
}

// insertion is a statement for so many rows.
type insertion struct {
	rows int
	stmt driver.Stmt
	fits func([]record.Record) bool // nil: any records
	args func([]driver.NamedValue, []record.Record) ([]driver.NamedValue, error)
}

var (
	// rowsPerInsert: with more the cost of a statement's call is lost in that of its rows.
	rowsPerInsert = []int{32, 16, 8, 4, 2, 1}
	// deletesPerInsert is that for one deletion of many keys.
	deletesPerInsert = 64
)

const (
	insertRow = "(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)" // recordColumns
	// insertDelete is a row of one deletion, of which only the key and its revisions have to be
	// handed over: 100,000 of them take about 0.6 of the time that any others would.
	insertDelete = "(?1+%d, ?2, ?%d, 0, 1, ?%d, ?%d, 0, 0, 0, ?3, NULL, NULL, ?4, X'')"
)

func newInserter(c *sqlite3.SQLiteConn, table string) (*inserter, error) {
	in := &inserter{args: make([]driver.NamedValue, 0, rowsPerInsert[0]*strings.Count(insertRow, "?"))}
	prepare := func(rows []string, i insertion) (err error) {
		i.rows = len(rows)
		// After an error the whole transaction is rolled back. OR FAIL spares SQLite the copies by which it could undo one statement.
		if i.stmt, err = c.Prepare("INSERT OR FAIL INTO " + table + " (" + recordColumns + ") VALUES " + strings.Join(rows, ",")); err != nil {
			return errors.Join(sqlError("prepare", err), in.close())
		}
		in.statements = append(in.statements, i)
		return nil
	}
	deletes := make([]string, deletesPerInsert)
	for i := range deletes {
		deletes[i] = fmt.Sprintf(insertDelete, i, 3*i+5, 3*i+6, 3*i+7)
	}
	if err := prepare(deletes, insertion{fits: isOneDeletion, args: appendDeletion}); err != nil {
		return nil, err
	}
	for _, n := range rowsPerInsert {
		if err := prepare(slices.Repeat([]string{insertRow}, n), insertion{args: appendAll}); err != nil {
			return nil, err
		}
	}
	return in, nil
}

func (in *inserter) insert(recs []record.Record) error {
	for len(recs) > 0 {
		for i := range in.statements {
			if s := &in.statements[i]; len(recs) >= s.rows && (s.fits == nil || s.fits(recs[:s.rows])) {
				if err := in.run(s, recs[:s.rows]); err != nil {
					return err
				}
				recs = recs[s.rows:]
				break
			}
		}
	}
	return nil
}

func (in *inserter) run(s *insertion, recs []record.Record) (err error) {
	defer func() {
		clear(in.args) // keys and values are others'
		in.args = in.args[:0]
	}()
	args, err := s.args(in.args, recs)
	if err != nil {
		return err
	}
	in.args = args
	return run(s.stmt, args)
}

func appendAll(args []driver.NamedValue, recs []record.Record) (_ []driver.NamedValue, err error) {
	for i := range recs {
		if args, err = appendArgs(args, &recs[i]); err != nil {
			return nil, err
		}
	}
	return args, nil
}

// isOneDeletion reports whether recs are tombstones that follow one another in a revision and differ in
// what insertDelete says of each alone.
func isOneDeletion(recs []record.Record) bool {
	first := &recs[0]
	for i := range recs {
		r := &recs[i]
		if !r.Deleted || r.Created || r.Revision != first.Revision || r.Sub != first.Sub+int32(i) || r.Epoch != first.Epoch ||
			len(r.Value) != 0 || r.Version != 0 || r.Lease != 0 || r.DEK != 0 || r.LeaderID != first.LeaderID ||
			!r.CreatedAt.Equal(first.CreatedAt) || !r.CompactedAt.IsZero() || !r.ReplicatedAt.IsZero() {
			return false
		}
	}
	return true
}

func appendDeletion(args []driver.NamedValue, recs []record.Record) ([]driver.NamedValue, error) {
	first, last := &recs[0], &recs[len(recs)-1]
	if _, err := packPos(last.Revision, last.Sub); err != nil {
		return nil, err
	}
	pos, err := packPos(first.Revision, first.Sub)
	if err != nil {
		return nil, err
	}
	at, err := nanoseconds(first.CreatedAt)
	if err != nil {
		return nil, fmt.Errorf("mvcc: revision %d: %w", first.Revision, err)
	}
	args = appendValues(args, int64(pos), int64(first.Epoch), at, first.LeaderID)
	for i := range recs {
		r := &recs[i]
		args = appendValues(args, blob(r.Key), int64(r.CreateRevision), int64(r.PrevRevision))
	}
	return args, nil
}

func (in *inserter) close() error {
	var errs []error
	for _, s := range in.statements {
		errs = append(errs, s.stmt.Close())
	}
	return errors.Join(errs...)
}

// query executes a prepared statement of the driver's. The driver watches over a context
// that can end with a goroutine for each query, so it isn't given one.
func query(stmt driver.Stmt, args []driver.NamedValue) (driver.Rows, error) {
	return stmt.(driver.StmtQueryContext).QueryContext(context.Background(), args)
}

// run executes a statement that returns no rows. The driver binds a query's arguments
// in one call, those of Exec one by one; it executes either at once.
func run(stmt driver.Stmt, args []driver.NamedValue) error {
	rows, err := query(stmt, args)
	if err != nil {
		return err
	}
	return rows.Close()
}

// queryInts reads the one row of integers that a statement without arguments returns.
func queryInts(stmt driver.Stmt, to []int64) error {
	rows, err := query(stmt, nil)
	if err != nil {
		return err
	}
	row := make([]driver.Value, len(to))
	if err := rows.Next(row); err != nil {
		return errors.Join(err, rows.Close())
	}
	for i, v := range row {
		n, ok := v.(int64)
		if !ok {
			return errors.Join(fmt.Errorf("%w: column %d is a %T", ErrCorrupt, i, v), rows.Close())
		}
		to[i] = n
	}
	return rows.Close()
}
