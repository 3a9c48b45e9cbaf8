package disklog

import (
	"context"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// RecordReader reads the history: its records, the events of its published revisions, and the leases and epochs that it
// holds. It is safe for concurrent use, and blocks no write.
type RecordReader struct{ db *database }

// Records calls fn with each stored record of the revisions from..to (inclusive), published or not, in order of
// revision and sub. Purged records are omitted. If fn returns an error, Records stops and returns it unchanged.
func (rr *RecordReader) Records(ctx context.Context, from, to record.Revision, fn func(*record.Record) error) error {
	return inPieces(from, to, fn, func(from record.Revision) (p block.Piece, err error) {
		err = rr.db.readConn(ctx, "read history", func(conn sqlfile.Querier) error {
			p, err = block.ReadPiece(ctx, conn, from, to)
			return err
		})
		return p, err
	})
}

// eachRecord is like RecordReader.Records, but reads within the transaction of q.
func eachRecord(ctx context.Context, q sqlfile.Querier, from, to record.Revision, fn func(*record.Record) error) error {
	return inPieces(from, to, fn, func(from record.Revision) (block.Piece, error) { return block.ReadPiece(ctx, q, from, to) })
}

func inPieces(from, to record.Revision, fn func(*record.Record) error, read func(from record.Revision) (block.Piece, error)) error {
	for from <= to {
		p, err := read(from)
		if err != nil {
			return err
		}
		for _, r := range p.Records {
			if err := fn(r); err != nil {
				return err
			}
		}
		from = p.Next
	}
	return nil
}

// EpochAt returns the epoch of the record at rev, or false if that record is not stored yet or has been purged.
func (rr *RecordReader) EpochAt(ctx context.Context, rev record.Revision) (record.Epoch, bool, error) {
	pos, err := rr.PosAt(ctx, rev)
	return pos.Epoch, pos.Revision != 0, err
}

// PosAt returns the position of the record at rev, or zero if it isn't stored.
func (rr *RecordReader) PosAt(ctx context.Context, rev record.Revision) (pos record.Pos, err error) {
	err = rr.db.read(ctx, "read epoch", func(tx sqlfile.Querier) error {
		pos, err = block.PositionAt(ctx, tx, rev)
		return err
	})
	return pos, err
}

// EpochStarts lists the positions of the stored epoch-start records in order: where
// each term's records begin. Those below the compaction revision may be missing.
func (rr *RecordReader) EpochStarts(ctx context.Context) (starts []record.Pos, _ error) {
	err := rr.eachOfKind(ctx, "read epoch starts", block.EpochStarts, func(r *record.Record) error {
		starts = append(starts, r.Pos())
		return nil
	})
	return starts, err
}

// LastEpochStart returns the key state of the last stored epoch-start record, published or not, or zero if there is
// none. The next epoch-start record is built from it.
func (rr *RecordReader) LastEpochStart(ctx context.Context) (last record.KeyState, _ error) {
	err := rr.eachOfKind(ctx, "read the last epoch start", block.EpochStarts, func(r *record.Record) error {
		last = record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}
		return nil
	})
	return last, err
}

// PreviousEpochStart returns the revision of the epoch-start record before the last one, even if
// it has been compacted, or 0 if there is none.
func (rr *RecordReader) PreviousEpochStart(ctx context.Context) (previous record.Revision, _ error) {
	err := rr.eachOfKind(ctx, "read the last epoch start", block.EpochStarts, func(r *record.Record) error {
		previous = r.PrevRevision
		return nil
	})
	return previous, err
}

// eachOfKind calls fn with all stored records of one kind, in order. It holds a connection meanwhile.
func (rr *RecordReader) eachOfKind(ctx context.Context, op string, kind block.Kinds, fn func(*record.Record) error) error {
	return rr.db.read(ctx, op, func(tx sqlfile.Querier) error {
		stored, err := readDurable(ctx, tx)
		if err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		for e, err := range reader.EntriesOf(kind, stored.Counts) {
			if err != nil {
				return err
			}
			r, err := reader.Record(e)
			if err != nil {
				return err
			}
			if err := fn(r); err != nil {
				return err
			}
		}
		return nil
	})
}
