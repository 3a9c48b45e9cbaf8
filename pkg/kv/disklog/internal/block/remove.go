package block

import (
	"context"
	"slices"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Among returns a membership test for positions, which must be sorted.
func Among(positions []kvbase.Pos) func(kvbase.Pos) bool {
	return func(pos kvbase.Pos) bool {
		_, found := slices.BinarySearch(positions, pos)
		return found
	}
}

// RemoveKeys deletes the key entries at the sorted positions in the slice gone, and counts their values as dead. It
// returns the number of positions that it has processed. It stops early after about maxBlocks blocks, but never in
// the middle of a revision that is newer than the purged revision.
func RemoveKeys(c sqlfile.Execer, counts *Counts, gone []kvbase.Pos, purged record.Revision, maxBlocks int) (done int, err error) {
	runs, done, err := keyBlocksOf(c, gone, purged, maxBlocks)
	if err != nil {
		return 0, err
	}
	gone = gone[:done]
	for _, old := range runs {
		packed, err := packEntries(old, func(e *Entry) bool {
			for len(gone) > 0 && gone[0] < e.Pos {
				gone = gone[1:]
			}
			drop := len(gone) > 0 && gone[0] == e.Pos
			if drop && e.hasValue() {
				counts.Slack += ValueSpace(e.Size - e.saved)
			}
			return drop
		})
		if err == nil {
			err = counts.Replace(c, Live.Keys, old, packed)
		}
		if err != nil {
			return 0, err
		}
	}
	return done, nil
}

// keyBlocksOf reads the blocks that one call of RemoveKeys will rewrite. They contain positions[:n]. The blocks are
// grouped into runs of consecutive blocks, because a run can be repacked into fewer blocks.
func keyBlocksOf(q sqlfile.Querier, positions []kvbase.Pos, purged record.Revision, maxBlocks int) (runs [][]Block, n int, err error) {
	c := NewCursor(context.Background(), q, Live.Keys)
	defer c.Close()
	var (
		blocks  int
		covered kvbase.Pos // last position of the blocks collected so far; the cursor is on the next block
	)
	for i, pos := range positions {
		if blocks >= maxBlocks {
			rev := pos.Revision()
			beginsRevision := rev != positions[i-1].Revision()
			if beginsRevision || rev <= purged {
				return runs, i, nil
			}
		}
		if pos <= covered {
			continue
		}
		if !c.Valid || pos > c.Block.Last {
			if err := c.seek(pos); err != nil || !c.Valid {
				return runs, len(positions), err
			}
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], c.Block)
		blocks, covered = blocks+1, c.Block.Last
		if err := c.Next(); err != nil {
			return nil, 0, err
		}
		if !c.Valid {
			covered = kvbase.LastOf(kvbase.MaxRevision)
		}
	}
	return runs, len(positions), nil
}

// RemoveAfter deletes the records beyond pos.
func RemoveAfter(c sqlfile.Execer, counts *Counts, pos kvbase.Pos) error {
	for _, t := range Live.Both() {
		for {
			last, err := t.readLast(c)
			if err != nil {
				return err
			}
			if len(last) == 0 || last[0].Last <= pos {
				break
			}
			if err := rewrite(c, counts, t, last[0], func(p kvbase.Pos) bool { return p > pos }); err != nil {
				return err
			}
		}
	}
	return nil
}

// rewrite stores b without the records for which drop returns true, or deletes it if none is left.
func rewrite(c sqlfile.Execer, counts *Counts, t *Table, b Block, drop func(kvbase.Pos) bool) error {
	old := []Block{b}
	packed, err := t.Pack(old, drop)
	if err != nil {
		return err
	}
	return counts.Replace(c, t, old, packed)
}
