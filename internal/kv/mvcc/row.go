package mvcc

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/record"
)

// rowPos orders all records of the history: the revision in the high bits, the
// record's place within it in the low ones. Blocks are in this order.
type rowPos int64

const (
	subBits = 20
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
		if err == io.EOF {
			err = fmt.Errorf("%w: a row is missing", ErrCorrupt)
		}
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
