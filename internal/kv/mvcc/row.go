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

// rowPos orders all records of the history. It has the revision in the high bits and the sub in the low bits. Blocks
// are stored in this order.
type rowPos int64

const (
	subBits = 20
	// maxSub limits a revision to about a million records.
	maxSub = 1<<subBits - 1
	// maxRevision leaves the bit below the sign free for blockID. At a thousand writes a second it lasts 139 years.
	maxRevision record.Revision = 1<<(62-subBits) - 1
)

// packPos returns an error if rev or sub is out of range. Revisions begin at 1.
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

// firstOf and lastOf return the first and last position of a revision. They are used as range bounds, so they clamp
// revisions that are out of range.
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

// keyValue returns the KeyValue that the put r produces.
func keyValue(r *record.Record) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: r.Key, Value: r.Value, CreateRevision: int64(r.CreateRevision), ModRevision: int64(r.Revision),
		Version: r.Version, Lease: r.Lease,
	}
}

// event returns the watch event for r. prev is the key's previous state, if any.
func event(r *record.Record, prev *mvccpb.KeyValue) *mvccpb.Event {
	if r.Deleted {
		kv := &mvccpb.KeyValue{Key: r.Key, ModRevision: int64(r.Revision)}
		return &mvccpb.Event{Type: mvccpb.DELETE, Kv: kv, PrevKv: prev}
	}
	return &mvccpb.Event{Type: mvccpb.PUT, Kv: keyValue(r), PrevKv: prev}
}

// query executes a prepared driver statement. It passes no cancellable context, because the driver would start a
// goroutine for each query to watch it.
func query(stmt driver.Stmt, args []driver.NamedValue) (driver.Rows, error) {
	return stmt.(driver.StmtQueryContext).QueryContext(context.Background(), args)
}

// run executes a statement that returns no rows. It uses Query because the driver binds all arguments of Query in one
// call, whereas Exec binds them one by one. Both methods execute the statement immediately.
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
