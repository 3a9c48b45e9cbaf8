package disklog

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// KeyReader reads what a state in memory needs of the log: the keys to build it, the values that it doesn't hold, and how it
// differs from an earlier state. It is safe for concurrent use.
type KeyReader struct {
	db     *database
	values *valueFetcher
	purger *purger
}

// KeyReader returns the log's reader for states.
func (l *Log) KeyReader() *KeyReader { return &KeyReader{db: l.db, values: l.values, purger: l.purger} }

// CompactRevision is the same as Log.CompactRevision.
func (k *KeyReader) CompactRevision() record.Revision { return k.db.compactRevision() }

// Hold keeps the state at rev, and all later ones, from being purged until Release is called with the same revision. It
// doesn't stop a purge that an earlier compaction has allowed, nor a load.
func (k *KeyReader) Hold(rev record.Revision) { k.purger.holds.add(rev) }

// Release ends one Hold.
func (k *KeyReader) Release(rev record.Revision) {
	k.purger.holds.remove(rev)
	if rev < k.db.state.Load().compact {
		k.purger.wake()
	}
}

// ReadValues reads the values of distinct records, and reorders wanted. It returns a *kvbase.MissingError if one is not stored.
func (k *KeyReader) ReadValues(ctx context.Context, wanted []kvbase.WantedValue, how kvbase.Reading) error {
	return k.values.read(ctx, wanted, how)
}

// ExplainMissing returns ErrCompacted if the state at a revision lacks a value because that revision has been compacted.
// Otherwise the file is damaged: ExplainMissing reports that to Options.ReadFailed, and returns missing.
func (k *KeyReader) ExplainMissing(ctx context.Context, at record.Revision, missing *kvbase.MissingError) error {
	check := func(tx sqlfile.Querier) error { return k.db.checkCompacted(ctx, tx, at) }
	if cause := k.db.read(ctx, "read the compaction revision", check); cause != nil {
		return cause
	}
	k.values.reportUnreadable(missing, []kvbase.Pos{missing.Pos})
	return missing
}

// ValueAt returns the value that the revision rev put for key, or nil if that record is not stored.
func (k *KeyReader) ValueAt(ctx context.Context, key []byte, rev record.Revision) (value []byte, err error) {
	err = k.db.read(ctx, "read a record", func(tx sqlfile.Querier) error {
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		r, err := reader.RecordAt(rev, key, &k.db.largeRevisions)
		if r != nil {
			value = r.Value
		}
		return err
	})
	return value, err
}

// Replay takes a state from the revision after to the revision to, which must be stored. It returns ErrCompacted if the
// purge may have removed a record of the latter state, and ErrCorrupt if a revision is missing.
//
// It reads in a single transaction. Otherwise a tombstone could be purged between two transactions, and its key would
// never be deleted from the state.
func (k *KeyReader) Replay(ctx context.Context, after, to record.Revision, state kvbase.Replayer) error {
	return k.db.readConn(ctx, "load state", func(conn sqlfile.Querier) error {
		stored, err := readDurable(ctx, conn)
		if err != nil {
			return err
		}
		if to < stored.purged {
			return fmt.Errorf("%w: revision %d, superseded records are gone up to %d", kvbase.ErrCompacted, to, stored.purged)
		}
		fromScratch := after == 0 || after < stored.purged
		if target := purgeTarget(stored.compact, stored.logged.pos.Revision); fromScratch && stored.purged > 0 && to < target {
			return fmt.Errorf("%w: revision %d, superseded records are being removed up to %d", kvbase.ErrCompacted, to, target)
		}
		reader := block.NewReader(ctx, conn, block.Live)
		defer reader.Close()
		if fromScratch {
			state.Restart(stored.purged)
			return k.scan(reader, 1, stored.purged, to, state)
		}
		return k.scan(reader, after+1, after, to, state)
	})
}

// scan passes the records of the revisions from..to to the state, and logs its progress. Revisions up to reached may be missing.
func (k *KeyReader) scan(reader *block.Reader, from, reached, to record.Revision, state kvbase.Replayer) error {
	var at atomic.Int64
	defer wait.Every(progressEvery, func() {
		k.db.logger.Info("reading the keys of the local copy", "event", logevent.KeysReading, "revision", at.Load(), "up_to", to)
	})()
	var current *block.Entry
	readCurrent := func() (*record.Record, error) { return reader.Record(current) }
	err := reader.Each(from, to, func(e *block.Entry) error {
		rev := e.Pos.Revision()
		if rev > reached+1 {
			return fmt.Errorf("%w: revision %d follows %d", ErrCorrupt, rev, reached)
		}
		at.Store(int64(rev))
		current, reached = e, max(reached, rev)
		return state.Apply(&e.Entry, readCurrent)
	})
	if err == nil && reached < to {
		err = fmt.Errorf("%w: history ends at revision %d, not %d", ErrCorrupt, reached, to)
	}
	return err
}
