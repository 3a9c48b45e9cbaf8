package mvcc

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/sleep"
	"github.com/netsy-io/netsy/pkg/record"
)

// CompactRevision is the oldest revision that can be read; 0 before any compaction.
// Whoever was told ErrCompacted finds it above the revision asked for.
func (s *Store) CompactRevision() record.Revision { return record.Revision(s.compacted.Load()) }

// Purged is the revision up to which superseded records have been removed; 0 if all of the history is stored. No record
// above it is missing.
func (s *Store) Purged() record.Revision { return s.state.Load().purged }

// Compact durably makes rev the oldest revision that can be read: for reads and
// events it takes effect at once, atomically; superseded records are removed later,
// in the background. ErrCompacted if rev is compacted already, ErrFutureRev if it
// is not published.
func (s *Store) Compact(ctx context.Context, rev record.Revision) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := s.write("compact", func(_ *writer, next *durable) error {
		if err := mayCompact(next.compact, s.Snapshot().Revision(), rev); err != nil {
			return fmt.Errorf("%w: compaction to %d", err, rev)
		}
		next.compact = rev
		return nil
	})
	if err == nil {
		s.publishMu.Lock()
		s.announceLocked()
		s.publishMu.Unlock()
		s.pins.dropBelow(rev)
		s.streams.dropBelow(rev)
		s.purger.wake()
	}
	return err
}

func mayCompact(compacted, published, rev record.Revision) error {
	switch {
	case rev <= compacted:
		return ErrCompacted
	case rev > published:
		return ErrFutureRev
	}
	return nil
}

// sawCompacted raises what CompactRevision returns to a committed value.
func (s *Store) sawCompacted(rev record.Revision) {
	for {
		old := s.compacted.Load()
		if int64(rev) <= old || s.compacted.CompareAndSwap(old, int64(rev)) {
			return
		}
	}
}

// purgeTarget is the revision that physical compaction may reach: with reads allowed
// from compact on, the state at compact-1 and everything after it stays, so that the
// tombstone at compact is still an event and every event has its previous value.
// Nothing goes that is not in the object log yet.
func purgeTarget(compact, logged record.Revision) record.Revision {
	return max(0, min(compact-1, logged))
}

// succession is one record of the history, as the purge rule sees it.
type succession struct {
	pos     rowPos
	key     []byte
	before  rowPos // the key's record that it took the place of; 0: it made the key
	deleted bool   // it goes, too

	created      bool
	prevRevision record.Revision
}

// dangling reports whether r names a record before it that isn't there.
func (r succession) dangling() bool { return !r.created && r.before == 0 }

// superseded returns what the state after a span of the history doesn't need, if all that
// the state before it doesn't need is gone: what the span's records took the place of, and the
// tombstones among them. So of each key its newest record stays, unless that is a tombstone.
func superseded(span []succession) []rowPos {
	var gone []rowPos
	for _, r := range span {
		if r.before != 0 {
			gone = append(gone, r.before)
		}
		if r.deleted {
			gone = append(gone, r.pos)
		}
	}
	return gone
}

const (
	// planRecords and planBytes bound the history that one plan of the purge covers: its records, and their keys. The
	// longer a plan is, the more superseded records it finds in each block that it rewrites.
	planRecords = 64 << 10
	planBytes   = 8 << 20
	// purgeBlocks is how many blocks of keys a step rewrites, so that a writer waits only a few milliseconds.
	purgeBlocks = 48
	// maxPause bounds the pause after a step: it is as long as the step, so that at least
	// half of the time is the writers', but a disk that hangs is not waited for twice.
	maxPause = time.Second
)

// purger removes superseded records in the background, in small steps. Each step is one transaction.
type purger struct {
	s       *Store
	sweeper sweeper
	woken   chan struct{}
	failed  atomic.Bool // the last work did: the next wake tries again
	done    sync.WaitGroup
}

func newPurger(s *Store) *purger {
	return &purger{s: s, sweeper: sweeper{s: s}, woken: make(chan struct{}, 1)}
}

// start begins with the work that an earlier process left. The purger ends with the store's context.
func (p *purger) start() {
	p.wake()
	p.done.Go(func() { p.run(p.s.ctx) })
}

func (p *purger) wake() {
	select {
	case p.woken <- struct{}{}:
	default: // it is awake already
	}
}

// logged wakes the purger if there is something to do now that the object log has what comes before
// target; the Primary tells of each chunk, so not each time.
func (p *purger) logged(target, purged record.Revision) {
	if target > purged || p.failed.Load() || p.sweeper.due() {
		p.wake()
	}
}

// run works until there is nothing to do, then waits for the next wake. A failed
// step is counted and tried again with the next wake: nothing depends on it but space.
func (p *purger) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.woken:
		}
		err := p.s.reportDamage(p.work(ctx))
		if err != nil && p.s.shrink.Load() {
			p.s.shrinkErr.Store(&err)
		}
		p.s.publishMu.Lock()
		p.s.announceLocked() // to AwaitPurged
		p.s.publishMu.Unlock()
		if p.failed.Store(err != nil); err != nil && ctx.Err() == nil {
			p.s.metrics.purgeErrors.Inc()
			p.s.log.Warn("removing superseded records failed; will be tried again", "event", logevent.PurgeFailed, "error", err)
		}
	}
}

// work takes steps until there is none left.
func (p *purger) work(ctx context.Context) error {
	for n := 1; ctx.Err() == nil; n++ {
		start := time.Now()
		more, err := p.step(ctx)
		if err != nil {
			return err
		}
		took := time.Since(start)
		if more || n > 1 { // else a commit would soon find a thousand pages in the WAL, and have to wait for a checkpoint
			if err := p.s.checkpoint(ctx); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
		_ = sleep.For(ctx, min(took, maxPause)) // the loop looks at ctx
	}
	return nil
}

// step drops what was discarded, purges, trims, sweeps, and when that is done gives space back.
func (p *purger) step(ctx context.Context) (more bool, err error) {
	if more, err = p.s.discardStep(ctx); more || err != nil {
		return more, err
	}
	if more, err = p.s.purgeStep(ctx); more || err != nil {
		return more, err
	}
	if more, err = p.s.trimStep(ctx); more || err != nil {
		return more, err
	}
	if more, err = p.sweeper.step(ctx); more || err != nil {
		return more, err
	}
	return p.s.vacuumStep()
}

// purge is a plan: the records that a span of the history has superseded. The purger deletes them in the order of the
// file, so that it rewrites each block once. A record can therefore be gone before the purged revision reaches its
// successor. That changes no state from revision to on, and clients can't read earlier states.
type purge struct {
	from, to record.Revision // the purged revision: now, and when the plan is done
	gone     []rowPos        // ascending
	tables   int64           // tablesVersion when the plan was made
}

// tablesVersion returns a number that changes when a load replaces the tables.
func tablesVersion(q querier) (version int64, err error) {
	if err := q.QueryRowContext(context.Background(), "PRAGMA schema_version").Scan(&version); err != nil {
		return 0, sqlError("read the schema's version", err)
	}
	return version, nil
}

// after returns what is left of the plan once its first n records are deleted. The purged revision rises to just below
// the next record, so no record above it is missing, and no superseded record at or below it is left.
func (p purge) after(n int) *purge {
	if p.gone = p.gone[n:]; len(p.gone) == 0 {
		p.from = p.to
	} else {
		p.from = max(p.from, p.gone[0].revision()-1)
	}
	return &p
}

// errStalePlan ends a step whose blocks have changed since it was planned, for instance by a load.
var errStalePlan = errors.New("mvcc: the history has changed since the step was planned")

// step deletes the plan's first records in one transaction. It returns the rest of the plan, or nil if the plan is done
// or outdated.
func (p *purge) step(s *Store) (rest *purge, err error) {
	err = s.write("purge", func(w *writer, next *durable) error {
		if tables, err := tablesVersion(w.conn); err != nil || tables != p.tables || next.purged != p.from {
			return cmp.Or(err, errStalePlan)
		}
		n, err := removeKeys(w.conn, &next.blockCounts, p.gone, p.from)
		rest = p.after(n)
		next.purged = rest.from
		return err
	})
	if errors.Is(err, errStalePlan) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	s.metrics.purgedRecords.Add(float64(len(p.gone) - len(rest.gone)))
	if len(rest.gone) == 0 {
		return nil, nil
	}
	return rest, nil
}

// purgeStep takes a step towards the target; more is false when it has been reached, or the step failed.
// Reading needs no lock: records at or below the target change by purging alone.
func (s *Store) purgeStep(ctx context.Context) (more bool, err error) {
	st, target := s.purgeTarget()
	if target <= st.purged {
		return false, nil
	}
	p := s.purging.Swap(nil)
	if p == nil || p.from != st.purged {
		if p, err = s.planPurge(ctx, st.purged, target); err != nil {
			return false, err
		}
	}
	if p, err = p.step(s); err != nil {
		return false, err
	}
	s.purging.Store(p)
	return s.Purged() < target, nil
}

// planPurge chooses the end of the next plan and the records that go.
func (s *Store) planPurge(ctx context.Context, purged, target record.Revision) (*purge, error) {
	p := &purge{from: purged}
	err := s.read(ctx, "plan purge", func(tx *sql.Tx) (err error) {
		if p.tables, err = tablesVersion(tx); err != nil {
			return err
		}
		if p.to, err = planEnd(ctx, tx, purged, target); err != nil {
			return err
		}
		p.gone, err = supersededAt(ctx, tx, purged, p.to)
		return err
	})
	slices.Sort(p.gone)
	return p, err
}

// planEnd returns the last revision of the plan that begins after purged. A plan has at least one revision, and a large
// deletion is a plan of its own.
func planEnd(ctx context.Context, tx *sql.Tx, purged, target record.Revision) (record.Revision, error) {
	reader := newRecordReader(ctx, tx, liveTables)
	defer reader.close()
	records, size := 0, 0
	for e, err := range reader.revisions(purged+1, target) {
		if err != nil {
			return 0, err
		}
		if records, size = records+1, size+len(e.key); records > planRecords || size > planBytes || len(e.key) == 0 {
			return max(e.pos.revision()-1, purged+1), nil
		}
	}
	return target, nil
}

// supersededAt lists what the state at to doesn't need, if all that the one at purged
// doesn't need is gone.
func supersededAt(ctx context.Context, tx *sql.Tx, purged, to record.Revision) (gone []rowPos, err error) {
	reader := newRecordReader(ctx, tx, liveTables)
	defer reader.close()
	var dangling []succession
	for purged < to { // a Copy may ask for millions of records, whose keys needn't all be in memory
		end, err := planEnd(ctx, tx, purged, to)
		if err != nil {
			return nil, err
		}
		span, err := readSpan(reader, purged, end)
		if err != nil {
			return nil, err
		}
		gone, purged = append(gone, superseded(span)...), end
		dangling = append(dangling, slices.DeleteFunc(span, func(r succession) bool { return !r.dangling() })...)
	}
	before, err := searchBefore(reader, dangling)
	return append(gone, before...), err
}

// readSpan reads the records after a revision, up to another, each with the record before it that it names. The
// tombstones of a large deletion all go with the last one, whose position their record has.
func readSpan(reader *recordReader, after, to record.Revision) (span []succession, _ error) {
	for stored, err := range reader.revisions(after+1, to) {
		if err != nil {
			return nil, err
		}
		err := reader.unpacked(stored, func(e *entry) error {
			span = append(span, succession{
				pos: e.pos, key: bytes.Clone(e.key), deleted: e.deleted && e.pos == stored.pos,
				created: e.created, prevRevision: e.prevRevision,
			})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	var successors []*succession
	for i := range span {
		if !span[i].created {
			successors = append(successors, &span[i])
		}
	}
	slices.SortFunc(successors, func(a, b *succession) int { return a.compare(b.prevRevision, b.key) })
	for len(successors) > 0 {
		var err error
		if successors, err = findBefore(reader, successors); err != nil {
			return nil, err
		}
	}
	return span, nil
}

// compare compares the record that r names as its predecessor with the record of key in revision rev.
func (r *succession) compare(rev record.Revision, key []byte) int {
	if r.prevRevision != rev {
		return cmp.Compare(r.prevRevision, rev)
	}
	return bytes.Compare(r.key, key)
}

// findBefore finds the predecessors of the first successors, which are sorted by compare, in one pass over a block. It
// returns the successors whose predecessors lie in later blocks.
func findBefore(reader *recordReader, successors []*succession) ([]*succession, error) {
	for e, err := range reader.revisions(successors[0].prevRevision, maxRevision) {
		if err != nil {
			return nil, err
		}
		rev := e.pos.revision()
		for successors[0].prevRevision < rev {
			successors = successors[1:]
			if len(successors) == 0 || firstOf(successors[0].prevRevision) > reader.keys.block.last {
				return successors, nil
			}
		}
		if e.deleted || successors[0].prevRevision > rev {
			continue
		}
		i, _ := slices.BinarySearchFunc(successors, e.key, func(r *succession, key []byte) int { return r.compare(rev, key) })
		for ; i < len(successors) && successors[i].compare(rev, e.key) == 0; i++ {
			successors[i].before = e.pos
		}
	}
	return nil, nil
}

// searchBefore looks through all keys for the records that the dangling ones took the place of. These name a record that
// isn't there, as in a snapshot that another program has reduced to its final state. Whichever record of their key is
// there must go, or it would be taken for the key's state.
func searchBefore(reader *recordReader, dangling []succession) (before []rowPos, _ error) {
	if len(dangling) == 0 {
		return nil, nil
	}
	byKey := map[string][]*succession{}
	for i := range dangling {
		key := string(dangling[i].key)
		byKey[key] = append(byKey[key], &dangling[i])
	}
	for e, err := range reader.entries(0, dangling[len(dangling)-1].pos) {
		if err != nil {
			return nil, err
		}
		for _, r := range byKey[string(e.key)] {
			if e.pos < r.pos {
				r.before = e.pos
			}
		}
	}
	for _, r := range dangling {
		if r.before != 0 {
			before = append(before, r.before)
		}
	}
	return before, nil
}

// A table of records that is not needed any more is renamed, in the transaction
// that makes it so, and emptied in the background: to drop it at once would take as
// long as reading it.
const discardPrefix = "records_discarded_"

// discardRows bounds a step of emptying, as purgeBlocks bounds a purge.
const discardRows = 512

// discard renames a table, if it is there, so that the background will drop it.
func discard(c execer, table string) error {
	ctx := context.Background()
	if there, err := hasTable(ctx, c, table); err != nil || !there {
		return err
	}
	n, err := unusedNumber(c)
	if err != nil {
		return err
	}
	_, err = c.ExecContext(ctx, fmt.Sprintf("ALTER TABLE %s RENAME TO %s%d", table, discardPrefix, n))
	return err
}

// unusedNumber is one with which no name in the schema ends.
func unusedNumber(c execer) (int, error) {
	rows, err := c.QueryContext(context.Background(), "SELECT name FROM sqlite_schema")
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	unused := 1
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return 0, err
		}
		if n, err := strconv.Atoi(name[strings.LastIndexByte(name, '_')+1:]); err == nil && n >= unused {
			unused = n + 1
		}
	}
	return unused, rows.Err()
}

const selectDiscarded = "SELECT coalesce(min(name), '') FROM sqlite_schema WHERE type = 'table' AND name GLOB '" + discardPrefix + "*'"

// discardStep empties what was discarded by one step, and drops what is empty; more
// says that there was something left.
func (s *Store) discardStep(ctx context.Context) (more bool, err error) {
	var table string
	if err := s.readDB.QueryRowContext(ctx, selectDiscarded).Scan(&table); err != nil {
		return false, sqlError("look for discarded records", err)
	}
	if table == "" {
		return false, nil
	}
	if err := s.write("drop discarded records", func(w *writer, _ *durable) error { return shrinkDiscarded(w.conn) }); err != nil {
		return false, err
	}
	return true, nil
}

// shrinkDiscarded takes from a discarded table its index, then rows, and in the end drops it.
func shrinkDiscarded(c execer) error {
	ctx := context.Background()
	var table, index string
	if err := c.QueryRowContext(ctx, selectDiscarded).Scan(&table); err != nil || table == "" {
		return err
	}
	if err := c.QueryRowContext(ctx, "SELECT coalesce(min(name), '') FROM sqlite_schema WHERE type = 'index' AND tbl_name = ?", table).Scan(&index); err != nil {
		return err
	}
	if index != "" {
		_, err := c.ExecContext(ctx, "DROP INDEX "+index)
		return err
	}
	res, err := c.ExecContext(ctx, fmt.Sprintf("DELETE FROM %s WHERE rowid IN (SELECT rowid FROM %s ORDER BY rowid LIMIT %d)", table, table, discardRows))
	if err != nil {
		return err
	}
	if n, err := res.RowsAffected(); err != nil || n == discardRows {
		return err
	}
	_, err = c.ExecContext(ctx, "DROP TABLE "+table)
	return err
}

const (
	// vacuumPages bounds a step that gives free pages back to the file system, as
	// purgeBlocks bounds a purge: each page may be a page to move.
	vacuumPages = 128
	// keepFree: less than this is not worth moving pages for; appends will use it.
	keepFree = 16 << 20
)

// worthVacuum reports whether to return free pages to the file system. Unless the disk is filling up, free pages and
// dead values (slack) may take half of the file: the writes until the next sweep will need that space again.
func worthVacuum(s fileSize, slack int64) bool {
	free := s.total - s.inUse
	return free > keepFree && (free+slack > s.total/2 || s.tight())
}

// Shrink has the purger sweep thoroughly and give back all free pages, once.
func (s *Store) Shrink() {
	s.shrinkErr.Store(nil)
	s.shrink.Store(true)
	s.purger.wake()
}

// AwaitShrunk returns once what Shrink asked for is done, or has failed, or ctx ends.
func (s *Store) AwaitShrunk(ctx context.Context) error {
	var failed *error
	err := s.await(ctx, s.ctx.Done(), func() bool {
		failed = s.shrinkErr.Load()
		return failed != nil || !s.shrink.Load()
	})
	if failed != nil {
		return *failed
	}
	return err
}

// vacuumStep gives back some free pages, if there are many or Shrink asks for it; more says that there
// still are.
func (s *Store) vacuumStep() (more bool, err error) {
	if s.load.Load() != nil { // what is staged is at the end of the file, and would be moved
		return false, nil
	}
	before, slack, all := *s.size.Load(), s.state.Load().slack, s.shrink.Load()
	if all && s.purger.sweeper.due() { // Shrink was called after the sweeper had its turn
		return true, nil
	}
	if !all && !worthVacuum(before, slack) {
		return false, nil
	}
	if err := s.write("vacuum", freePages); err != nil {
		return false, err
	}
	after := *s.size.Load()
	s.metrics.vacuumed.Add(float64(max(0, before.total-after.total)))
	if all && after.inUse == after.total {
		s.shrink.Store(false)
	}
	return after.inUse < after.total && (all || worthVacuum(after, slack)), nil
}

// freePages steps through the pragma: it frees one page for each row it returns.
func freePages(w *writer, _ *durable) error {
	rows, err := w.conn.QueryContext(context.Background(), fmt.Sprintf("PRAGMA incremental_vacuum(%d)", vacuumPages))
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
	}
	return rows.Err()
}
