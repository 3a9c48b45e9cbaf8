package disklog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// purgeTarget returns the revision up to which records may be purged. The state at compact-1 and all later records are
// kept, so that a tombstone at compact is still an event and every event has its previous value. Records that are not
// yet in the object log are kept too.
func purgeTarget(compact, logged record.Revision) record.Revision {
	return max(0, min(compact-1, logged))
}

// succession links a record to the record that it superseded.
type succession struct {
	pos     kvbase.Pos
	key     []byte
	before  kvbase.Pos // the superseded record, or 0 if there is none
	deleted bool       // the record is a tombstone, which is purged too

	created      bool
	prevRevision record.Revision
}

// dangling reports whether r refers to a predecessor that is not stored.
func (r succession) dangling() bool { return !r.created && r.before == 0 }

// superseded returns the records that a span of the history makes obsolete: their predecessors, and the span's own
// tombstones. If the history before the span is already purged, removing them leaves only the newest record of each
// live key.
func superseded(span []succession) []kvbase.Pos {
	var gone []kvbase.Pos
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
	// planRecords and planBytes limit the number of records and the key bytes that one purge plan covers. A longer plan
	// removes more records from each block that it rewrites.
	planRecords = 64 << 10
	planBytes   = 8 << 20
	// purgeBlocks is how many blocks of keys a step rewrites, so that a writer waits only a few milliseconds.
	purgeBlocks = 48
)

// purge is a plan for deleting the records that a span of the history has superseded. The purger deletes them in file
// order, so that it rewrites each block once. A record can therefore be gone before the purged revision reaches its
// successor. That only affects states before the plan's last revision, which clients can't read.
type purge struct {
	from, to record.Revision // the current purged revision, and its value once the plan is done
	gone     []kvbase.Pos    // positions of the records to delete, in ascending order
	tables   int64           // tablesVersion when the plan was made
}

// tablesVersion returns a number that changes when a load replaces the tables.
func tablesVersion(q sqlfile.Querier) (version int64, err error) {
	if err := q.QueryRowContext(context.Background(), "PRAGMA schema_version").Scan(&version); err != nil {
		return 0, sqlfile.Wrap("read the schema's version", err)
	}
	return version, nil
}

// after returns the remainder of the plan once its first n records are deleted. It raises the purged revision to just
// below the next record to delete. That keeps two invariants: no record above the purged revision is missing, and no
// superseded record remains at or below the purged revision.
func (p purge) after(n int) *purge {
	if p.gone = p.gone[n:]; len(p.gone) == 0 {
		p.from = p.to
	} else {
		p.from = max(p.from, p.gone[0].Revision()-1)
	}
	return &p
}

// errStalePlan ends a step whose blocks have changed since it was planned, for instance by a load.
var errStalePlan = errors.New("mvcc: the history has changed since the step was planned")

// step deletes the plan's first records in one transaction. It returns the rest of the plan, or nil if the plan is done
// or outdated.
func (p *purge) step(db *database) (rest *purge, err error) {
	err = db.writeBesideAppends("purge", func(w *writer, next *durable) error {
		if tables, err := tablesVersion(w.conn); err != nil || tables != p.tables || next.purged != p.from {
			return cmp.Or(err, errStalePlan)
		}
		n, err := block.RemoveKeys(w.conn, &next.Counts, p.gone, p.from, purgeBlocks)
		rest = p.after(n)
		next.purged = rest.from
		return err
	})
	if errors.Is(err, errStalePlan) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	db.metrics.purgedRecords.Add(float64(len(p.gone) - len(rest.gone)))
	if len(rest.gone) == 0 {
		return nil, nil
	}
	return rest, nil
}

// purgeStep runs one step towards the purge target. more is false once the target is reached, or if the step failed.
// Planning needs no lock, because only the purge changes records at or below the target.
func (p *purger) purgeStep(ctx context.Context) (more bool, err error) {
	st, target := p.target()
	target = p.holds.lower(target) // not part of p.target, so that AwaitPurged outwaits the holders
	if target <= st.purged {
		return false, nil
	}
	plan := p.purging.Swap(nil)
	if plan == nil || plan.from != st.purged {
		if plan, err = p.planPurge(ctx, st.purged, target); err != nil {
			return false, err
		}
	}
	if plan, err = plan.step(p.db); err != nil {
		return false, err
	}
	p.purging.Store(plan)
	return p.db.state.Load().purged < target, nil
}

// planPurge chooses the end of the next plan and the records to delete.
func (p *purger) planPurge(ctx context.Context, purged, target record.Revision) (*purge, error) {
	plan := &purge{from: purged}
	err := p.db.read(ctx, "plan purge", func(tx sqlfile.Querier) (err error) {
		if plan.tables, err = tablesVersion(tx); err != nil {
			return err
		}
		if plan.to, err = planEnd(ctx, tx, purged, target); err != nil {
			return err
		}
		plan.gone, err = supersededAt(ctx, tx, purged, plan.to)
		return err
	})
	slices.Sort(plan.gone)
	return plan, err
}

// planEnd returns the last revision of the plan that begins after the purged revision. A plan covers at least one
// revision, and a large deletion gets a separate plan.
func planEnd(ctx context.Context, tx sqlfile.Querier, purged, target record.Revision) (record.Revision, error) {
	reader := block.NewReader(ctx, tx, block.Live)
	defer reader.Close()
	records, size := 0, 0
	for e, err := range reader.Revisions(purged+1, target) {
		if err != nil {
			return 0, err
		}
		if records, size = records+1, size+len(e.Key); records > planRecords || size > planBytes || len(e.Key) == 0 {
			return max(e.Pos.Revision()-1, purged+1), nil
		}
	}
	return target, nil
}

// supersededAt returns the records that the revisions in (purged, to] make obsolete.
func supersededAt(ctx context.Context, tx sqlfile.Querier, purged, to record.Revision) (gone []kvbase.Pos, err error) {
	reader := block.NewReader(ctx, tx, block.Live)
	defer reader.Close()
	var dangling []succession
	for purged < to { // a Copy may cover millions of records, so work in spans to bound memory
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

// readSpan reads the changes in (after, to], and finds the predecessor of each. Only the last tombstone of a large
// deletion is marked as deleted, because the packed record is stored at its position.
func readSpan(reader *block.Reader, after, to record.Revision) (span []succession, _ error) {
	for stored, err := range reader.Revisions(after+1, to) {
		if err != nil {
			return nil, err
		}
		err := reader.Unpacked(stored, func(e *block.Entry) error {
			if e.Created && !e.Deleted { // it makes nothing obsolete
				return nil
			}
			span = append(span, succession{
				pos: e.Pos, key: bytes.Clone(e.Key), deleted: e.Deleted && e.Pos == stored.Pos,
				created: e.Created, prevRevision: e.PrevRevision,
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
	predecessor := func(r *succession) block.Put { return block.Put{Revision: r.prevRevision, Key: r.key} }
	return span, reader.FindPuts(successors, predecessor, func(r *succession, e *block.Entry) { r.before = e.Pos })
}

// searchBefore scans all keys for the actual predecessors of dangling records, which occur in a snapshot that another
// program has reduced to its final state. An earlier record of the same key must be purged, or it would be mistaken for
// the key's current state.
func searchBefore(reader *block.Reader, dangling []succession) (before []kvbase.Pos, _ error) {
	if len(dangling) == 0 {
		return nil, nil
	}
	byKey := map[string][]*succession{}
	for i := range dangling {
		key := string(dangling[i].key)
		byKey[key] = append(byKey[key], &dangling[i])
	}
	for e, err := range reader.Entries(0, dangling[len(dangling)-1].pos) {
		if err != nil {
			return nil, err
		}
		for _, r := range byKey[string(e.Key)] {
			if e.Pos < r.pos {
				r.before = e.Pos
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
