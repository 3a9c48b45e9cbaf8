package mvcc

import (
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mattn/go-sqlite3"

	"github.com/netsy-io/netsy/pkg/record"
)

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
	rowsPerInsert = []int{32, 16, 8, 4, 2}
	// deletesPerInsert is that for one deletion of many keys.
	deletesPerInsert = 64
)

const (
	insertAny = "(?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)" // recordColumns
	// insertUsual is a row of records that areUsual: a third of the values needn't be handed over.
	insertUsual = "(?%d, ?1, ?, ?, ?, ?, ?, ?, ?, 0, ?, NULL, NULL, ?2, ?)"
	// insertDelete is a row of one deletion, of which only the key and its revisions have to be
	// handed over: 100,000 of them take about 0.6 of the time that any others would.
	insertDelete = "(?1+%d, ?2, ?%d, 0, 1, ?%d, ?%d, 0, 0, 0, ?3, NULL, NULL, ?4, X'')"
)

func newInserter(c *sqlite3.SQLiteConn, table string) (*inserter, error) {
	in := new(inserter)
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
	usual := make([]string, rowsPerInsert[0])
	for i := range usual {
		usual[i] = fmt.Sprintf(insertUsual, 10*i+3) // each ? is one above the highest before it
	}
	for _, n := range rowsPerInsert {
		if err := prepare(usual[:n], insertion{fits: areUsual, args: appendUsual}); err != nil {
			return nil, err
		}
	}
	if err := prepare([]string{insertAny}, insertion{args: appendAny}); err != nil {
		return nil, err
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

// areUsual reports whether recs are of one term, and have nothing in the fields that only other writers' files set.
func areUsual(recs []record.Record) bool {
	for i := range recs {
		r := &recs[i]
		if r.Epoch != recs[0].Epoch || r.LeaderID != recs[0].LeaderID || r.DEK != 0 || !r.CompactedAt.IsZero() || !r.ReplicatedAt.IsZero() {
			return false
		}
	}
	return true
}

func appendUsual(args []driver.NamedValue, recs []record.Record) ([]driver.NamedValue, error) {
	args = appendValues(args, int64(recs[0].Epoch), recs[0].LeaderID)
	for i := range recs {
		r := &recs[i]
		pos, at, err := posAndCreation(r)
		if err != nil {
			return nil, err
		}
		args = appendValues(args, int64(pos), blob(r.Key), r.Created, r.Deleted, int64(r.CreateRevision), int64(r.PrevRevision),
			r.Version, r.Lease, at, blob(r.Value))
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
	pos, at, err := posAndCreation(first)
	if err != nil {
		return nil, err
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

// appendAny appends all values of the one record in recs.
func appendAny(args []driver.NamedValue, recs []record.Record) ([]driver.NamedValue, error) {
	r := &recs[0]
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

// posAndCreation are r's columns pos and created_at, which not every record fits.
func posAndCreation(r *record.Record) (pos rowPos, at any, err error) {
	if pos, err = packPos(r.Revision, r.Sub); err != nil {
		return 0, nil, err
	}
	if at, err = nanoseconds(r.CreatedAt); err != nil {
		return 0, nil, fmt.Errorf("mvcc: revision %d: %w", r.Revision, err)
	}
	return pos, at, nil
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
