package disklog

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

// journalSuffix names the journal. SQLite uses "-journal" for a file of its own.
const journalSuffix = "-appends"

// A recovery is what the journal adds to a database.
type recovery struct {
	unfolded
	logged loggedPos // as of the last frame
}

func (r *recovery) add(f journal.Frame) error {
	logged, batch, err := parseFrameData(f.Data)
	if err != nil {
		return err
	}
	u, err := r.with(batch)
	if err == nil {
		*r = recovery{*u, logged}
	}
	return err
}

// readJournal returns the contents of the frames that continue the database at path. If the error wraps journal.ErrGap,
// it returns those before the gap.
func readJournal(ctx context.Context, q sqlfile.Querier, path string) (r recovery, _ error) {
	version, err := readInts(ctx, q, "PRAGMA user_version", 1)
	if err != nil || version[0] < schema.FirstWithJournal {
		return r, err
	}
	salt, err := readSalt(ctx, q)
	if err != nil || salt == journal.NoSalt {
		return r, err
	}
	stored, err := readInts(ctx, q, selectDurable, durableColumns)
	if err != nil {
		return r, err
	}
	d, _ := parseDurable(stored) // the checksum doesn't cover the tail, and a start that was interrupted has voided it
	r.After = d.tail
	frames, gap := journal.Read(path+journalSuffix, salt, r.After.Revision)
	if gap != nil && !errors.Is(gap, journal.ErrGap) {
		return r, fmt.Errorf("%w: read the journal: %w", ErrDisk, gap)
	}
	for _, f := range frames {
		if err := r.add(f); err != nil {
			return r, err
		}
	}
	if err := errors.Join(checkOrder(r.After, r.Records), gap); err != nil {
		return r, fmt.Errorf("%w: %s: %w", ErrCorrupt, path+journalSuffix, err)
	}
	return r, nil
}

// readSalt returns the salt of the database's frames. A damaged salt would hide them all, so it is stored twice.
func readSalt(ctx context.Context, q sqlfile.Querier) (journal.Salt, error) {
	row, err := readInts(ctx, q, "SELECT salt, inverse FROM journal", 2)
	if err != nil {
		return journal.NoSalt, err
	}
	if row[0] != ^row[1] {
		return journal.NoSalt, &block.DamageError{What: "the journal's salt doesn't match its inverse"}
	}
	return journal.Salt(row[0]), nil
}

// setSalt makes the open transaction void all frames. A transaction that removes records must call it, or their frames
// would continue the database again after a restart. The caller holds tailMu.
func (w *writer) setSalt(salt journal.Salt) error {
	w.newSalt = &salt
	_, err := w.conn.ExecContext(context.Background(), "UPDATE journal SET salt = ?1, inverse = ~?1", int64(salt))
	return err
}

// endJournal folds the journal, saves the logged position, and clears the salt. The database is then complete by itself,
// and Open can take a salt without its file for a loss.
func (db *database) endJournal() error {
	db.tailMu.Lock()
	defer db.tailMu.Unlock()
	unsaved := !db.loggedStored() || len(db.unfolded.Load().Records) > 0
	err := db.runTransaction("close", foldJournal, func(w *writer, _ *durable) error { return w.setSalt(journal.NoSalt) })
	if !unsaved || IsFull(err) { // nothing is lost: the journal keeps its records, with the logged position of the last append
		return nil
	}
	return err
}
