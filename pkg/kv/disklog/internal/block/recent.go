package block

import (
	"cmp"
	"slices"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Recent holds, in memory, the whole revisions that follow the last record of the tables. It is immutable.
type Recent struct {
	After   record.Pos // the last record of the tables
	Records []record.Record
}

// Tail returns the position of the history's last record.
func (r Recent) Tail() record.Pos {
	if len(r.Records) == 0 {
		return r.After
	}
	return r.Records[len(r.Records)-1].Pos()
}

// Value returns the value at pos, which the caller must not modify.
func (r Recent) Value(pos kvbase.Pos) (value []byte, found bool) {
	if rest := r.from(pos); len(rest) > 0 && posOf(&rest[0]) == pos {
		return rest[0].Value, true
	}
	return nil, false
}

// has reports whether a record at pos would be in r, and not in the tables.
func (r Recent) has(pos kvbase.Pos) bool {
	return len(r.Records) > 0 && pos.Revision() > r.After.Revision
}

// from returns the records at pos and beyond.
func (r Recent) from(pos kvbase.Pos) []record.Record { return r.Records[r.index(pos):] }

// index returns the number of records before pos.
func (r Recent) index(pos kvbase.Pos) int {
	if !r.has(pos) {
		return 0
	}
	i, _ := slices.BinarySearchFunc(r.Records, pos, func(r record.Record, pos kvbase.Pos) int { return cmp.Compare(posOf(&r), pos) })
	return i
}

func posOf(r *record.Record) kvbase.Pos { return kvbase.FirstOf(r.Revision) | kvbase.Pos(r.Sub) }

// continuing returns the part of r that continues tables which end at tail, and which may have changed since r was taken.
// If r doesn't know that position, the tables have taken all of r, or have given it up in a truncation or a load.
func (r Recent) continuing(tail record.Pos) Recent {
	taken, last := r.index(kvbase.FirstOf(tail.Revision+1)), r.After
	if taken > 0 {
		last = r.Records[taken-1].Pos()
	}
	if last != tail {
		return Recent{After: tail}
	}
	return Recent{After: tail, Records: r.Records[taken:]}
}

// A view is a read transaction, and the records that follow those which it sees.
type view struct {
	sqlfile.Querier
	recent Recent
}

// WithRecent returns a querier whose Readers continue from the live tables into r. The caller must have taken r before
// the first query of the transaction tx. Otherwise a record that moved to the tables meanwhile would be in neither.
func WithRecent(tx sqlfile.Querier, r Recent) (sqlfile.Querier, error) {
	if len(r.Records) == 0 {
		return tx, nil
	}
	last, err := Live.Keys.readLast(tx)
	if err != nil {
		return nil, err
	}
	var tail record.Pos
	if len(last) > 0 {
		tail = record.Pos{Epoch: last[0].Epoch, Revision: last[0].Last.Revision()}
	}
	return view{tx, r.continuing(tail)}, nil
}
