package disklog

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"sync"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// A watermark records the database's last commit. The log writes it to the lock file after each commit and append,
// without a sync. So it may be stale or missing, but if it is ahead of the database, a commit was lost. This is the only way to
// distinguish damage in the WAL's last commit, or in the journal's last frame, from a torn write.
type watermark struct {
	incarnation, start int64 // checksum of the incarnation, and its start count
	changes            int64 // a copy of durable.changes
	tail               record.Revision
	committed          record.Revision // the stored records up to this revision have been published
}

const watermarkSize = 6 * 8

func (m watermark) encode() []byte {
	b := make([]byte, 0, watermarkSize)
	for _, n := range [...]int64{m.incarnation, m.start, m.changes, int64(m.tail), int64(m.committed)} {
		b = binary.LittleEndian.AppendUint64(b, uint64(n))
	}
	return binary.LittleEndian.AppendUint64(b, uint64(sumOf(b)))
}

// readWatermark returns the zero value unless f holds an intact watermark.
func readWatermark(f *os.File) watermark {
	var b [watermarkSize]byte
	field := func(i int) int64 { return int64(binary.LittleEndian.Uint64(b[8*i:])) }
	if _, err := f.ReadAt(b[:], 0); err != nil || field(5) != sumOf(b[:watermarkSize-8]) {
		return watermark{}
	}
	return watermark{field(0), field(1), field(2), record.Revision(field(3)), record.Revision(field(4))}
}

// provesLoss reports whether m shows that the database has lost commits. db is the watermark computed from the database
// itself. A node's database with a lower start count and no WAL is not damaged: it was restored from a copy, and the node's
// registration handles that case. In all other cases the caller sets olderIsLoss.
func (m watermark) provesLoss(db watermark, olderIsLoss bool) bool {
	switch {
	case m.incarnation != db.incarnation:
		return false
	case m.start != db.start:
		return m.start > db.start && olderIsLoss
	}
	return cmp.Or(cmp.Compare(m.changes, db.changes), cmp.Compare(m.tail, db.tail)) > 0
}

// watermarkFile keeps the watermark of an open log.
type watermarkFile struct {
	file *os.File

	mu   sync.Mutex
	mark watermark
}

var errLostCommits = fmt.Errorf("%w: its last commits are gone", ErrCorrupt)

// check compares the watermark in the lock file with the database, and with the last revision of its journal. It must
// run before the database's start count is incremented.
func (w *watermarkFile) check(ctx context.Context, q sqlfile.Querier, journaled record.Revision, olderIsLoss bool) error {
	if converting, err := sqlfile.HasTable(ctx, q, schema.RestoredTable); converting || err != nil {
		return err
	}
	d, err := readDurable(ctx, q)
	if err != nil {
		return err
	}
	var incarnation []byte
	db := watermark{changes: d.changes, tail: max(d.tail.Revision, journaled)}
	if err := q.QueryRowContext(ctx, "SELECT incarnation, start_count FROM meta").Scan(&incarnation, &db.start); err != nil {
		return sqlfile.Wrap("read identity", err)
	}
	db.incarnation = sumOf(incarnation)
	m := readWatermark(w.file)
	if m.provesLoss(db, olderIsLoss) {
		return fmt.Errorf("%w: it ends at revision %d, and had reached %d", errLostCommits, db.tail, m.tail)
	}
	if m.incarnation == db.incarnation && m.start == db.start {
		w.mark.committed = min(m.committed, db.tail)
	}
	return nil
}

func (w *watermarkFile) update(change func(*watermark)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.mark)
	_, _ = w.file.WriteAt(w.mark.encode(), 0) // on failure, the older watermark remains valid
}

// stored updates the watermark after a transaction, and returns how many committed revisions the transaction removed.
func (w *watermarkFile) stored(d *durable) (removed record.Revision) {
	w.update(func(m *watermark) {
		removed = max(0, m.committed-d.tail.Revision)
		m.changes, m.tail, m.committed = d.changes, d.tail.Revision, m.committed-removed
	})
	return removed
}
