package disklog

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Follow prepares the log to follow the Primary of epoch e. agreed is the newest position that this copy shares with
// the Primary's, or zero if they share none. In one transaction, Follow raises the promised epoch to e, and sets aside
// and removes every record beyond agreed.
//
// After these errors the log is unchanged:
//   - *PromisedError: a later epoch is promised.
//   - *DivergedError: this copy doesn't have the position agreed.
//   - *TruncateError: a record beyond agreed is published, is compacted, or belongs to epoch e. The log never
//     removes such records.
func (l *Log) Follow(ctx context.Context, e record.Epoch, agreed record.Pos) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	l.db.beforeWrite()
	l.db.publishMu.Lock() // no revision may be published during the truncation
	defer l.db.publishMu.Unlock()
	return l.db.write("follow", func(w *writer, next *durable) error {
		if err := promise(next, e); err != nil {
			return err
		}
		held, err := block.PositionAt(context.Background(), w.conn, agreed.Revision)
		if err != nil {
			return err
		}
		if held != agreed {
			return &DivergedError{Agreed: agreed, Held: held}
		}
		if agreed.Revision >= next.tail.Revision {
			return nil
		}
		if next.tail.Epoch >= e {
			return &TruncateError{Revision: agreed.Revision, Floor: next.tail.Revision, What: fmt.Sprintf("epoch %d, which is being followed,", e)}
		}
		return l.db.truncate(w, next, agreed.Revision)
	})
}

// TruncateAfter sets aside and removes the records beyond rev. It returns a *TruncateError if rev is below the
// published revision or the compaction revision.
func (l *Log) TruncateAfter(ctx context.Context, rev record.Revision) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	l.db.publishMu.Lock() // no revision may be published during the truncation
	defer l.db.publishMu.Unlock()
	return l.db.write("truncate", func(w *writer, next *durable) error {
		if rev >= next.tail.Revision {
			return mayTruncate(next, l.db.publishedRevision(), rev)
		}
		return l.db.truncate(w, next, rev)
	})
}

// truncate sets aside and removes the records beyond rev. The caller holds publishMu and has begun a transaction.
func (db *database) truncate(w *writer, next *durable, rev record.Revision) error {
	if err := mayTruncate(next, db.publishedRevision(), rev); err != nil {
		return err
	}
	if err := db.setAside(context.Background(), w.conn, rev); err != nil {
		return err
	}
	if err := block.RemoveAfter(w.conn, &next.Counts, kvbase.LastOf(rev)); err != nil {
		return err
	}
	after, err := w.stored()
	if err != nil {
		return err
	}
	next.tail = after.tail
	db.forgetLogged(next)
	return w.setSalt(db.journal.NewSalt())
}

// mayTruncate returns a *TruncateError if a truncation after rev would remove records that readers have seen, or that
// compaction has relied on.
func mayTruncate(d *durable, published, rev record.Revision) error {
	if rev < published {
		return &TruncateError{Revision: rev, Floor: published, What: "published"}
	}
	if rev < d.compact {
		return &TruncateError{Revision: rev, Floor: d.compact, What: "compaction"}
	}
	return nil
}

// forgetLogged clears the logged position if the truncation removed its record. If the transaction then fails, the
// position stays cleared, which only makes the next catch-up slower.
func (db *database) forgetLogged(next *durable) {
	if next.logged.pos.Revision > next.tail.Revision {
		next.logged = loggedPos{}
		db.logged.Store(&loggedPos{})
	}
}
