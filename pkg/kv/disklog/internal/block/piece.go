package block

import (
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Piece is a run of whole revisions. The field next is the first revision of the following piece.
type Piece struct {
	Records []*record.Record
	Next    record.Revision
}

// ReadPiece reads the records of the revisions from..to. It stops when the piece is full.
func ReadPiece(ctx context.Context, q sqlfile.Querier, from, to record.Revision) (Piece, error) {
	reader := NewReader(ctx, q, Live)
	defer reader.Close()
	each := func(fn func(*Entry) error) error { return reader.Each(from, to, fn) }
	return reader.Piece(each, to, PieceLimit{PieceRecords, pieceBytes})
}

// ScanPiece is like ReadPiece, but passes each record to fn, and then reuses its memory. It returns the piece's Next.
func ScanPiece(ctx context.Context, q sqlfile.Querier, from, to record.Revision, fn func(*record.Record)) (record.Revision, error) {
	reader := NewReader(ctx, q, Live)
	defer reader.Close()
	each := func(fn func(*Entry) error) error { return reader.Each(from, to, fn) }
	var rec record.Record
	return eachInPiece(each, to, PieceLimit{PieceRecords, pieceBytes}, func(e *Entry) error {
		value, err := reader.value(rec.Value, e)
		if err == nil {
			rec = e.sharedRecord(value)
			fn(&rec)
		}
		return err
	})
}

// Piece is like ReadPiece, for the entries over which each iterates. They must end with the revision to.
func (r *Reader) Piece(each func(fn func(*Entry) error) error, to record.Revision, limit PieceLimit) (Piece, error) {
	var records []*record.Record
	next, err := eachInPiece(each, to, limit, func(e *Entry) error {
		rec, err := r.Record(e)
		records = append(records, rec)
		return err
	})
	if err != nil {
		return Piece{}, err
	}
	return Piece{records, next}, nil
}

// eachInPiece passes the entries of each to fn until they fill a piece, and returns the first revision of the next piece.
func eachInPiece(each func(fn func(*Entry) error) error, to record.Revision, limit PieceLimit, fn func(*Entry) error) (record.Revision, error) {
	var (
		records, bytes int
		last           record.Revision
	)
	next := to + 1
	err := each(func(e *Entry) error {
		full := records >= limit.Records || bytes >= limit.Bytes
		if full && e.Pos.Revision() != last {
			next = e.Pos.Revision()
			return errPieceFull
		}
		records, bytes, last = records+1, bytes+len(e.Key)+e.Size, e.Pos.Revision()
		return fn(e)
	})
	if err != nil && !errors.Is(err, errPieceFull) {
		return 0, err
	}
	return next, nil
}

// errPieceFull ends a scan early.
var errPieceFull = errors.New("mvcc: the piece is full")

// History is read in pieces, and no callback that may wait runs while a connection is held. So a slow client neither blocks
// other readers nor prevents reuse of the WAL. A piece ends at the first revision boundary after either limit is reached.
const (
	PieceRecords = 1000
	pieceBytes   = 4 << 20 // room for a few values of the maximum size
)

// PieceLimit is the number of records, or of their bytes, at which a Piece is full.
type PieceLimit struct{ Records, Bytes int }
