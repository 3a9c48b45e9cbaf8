package verify

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
)

// chain checks that no slot is missing among those that can't have been freed. These are the slots above the
// second-newest snapshot, or above the origin if there are fewer than two snapshots. It does no I/O, and continues
// after each fault so that all faults are reported.
type chain struct {
	from   record.Revision // slots above this revision can't have been freed
	next   record.Revision
	last   record.Pos // zero if unknown
	header record.Epoch
	unsure bool // the previous slot's last revision is unknown
	add    func(Finding)
}

func newChain(from record.Revision, add func(Finding)) *chain {
	return &chain{from: from, next: from + 1, add: add}
}

// take checks the next chunk. It ignores slots at or below c.from.
func (c *chain) take(ch *bucket.Chunk) {
	if ch.Revision <= c.from {
		return
	}
	if !c.place(ch) {
		return
	}
	switch {
	case ch.Err != nil: // reported by pass.count; the chunk's last revision is unknown
		c.next, c.unsure, c.last = ch.Revision+1, true, record.Pos{}
		return
	case len(ch.Records) == 0:
		c.add(Finding{Error, KindTombstone, ch.Key, fmt.Sprintf("a tombstone of epoch %d, but no two snapshots are at or above revision %d", ch.Header.Epoch, ch.Revision),
			"a snapshot was removed by something other than Netsy; keep the ones that are left, and make another with netsyctl bucket snapshot create"})
		c.next, c.unsure, c.last = ch.Revision+1, true, record.Pos{}
		return
	}
	c.checkEpochs(ch)
	c.next, c.unsure, c.last = ch.Last().Revision+1, false, ch.Last()
	c.header = max(c.header, ch.Header.Epoch)
}

// place checks for a gap or an overlap before ch. It returns false if ch overlaps and must be skipped.
func (c *chain) place(ch *bucket.Chunk) bool {
	switch {
	case ch.Revision < c.next:
		c.add(Finding{Error, KindOverlap, ch.Key, fmt.Sprintf("overlaps the previous chunk, which ends at revision %d", c.next-1),
			"another writer has used this bucket; keep a copy of both objects before anything is changed"})
		return false
	case ch.Revision > c.next && !c.unsure:
		c.gap(ch.Revision, fmt.Sprintf("the next one is %s", ch.Key))
	}
	return true
}

func (c *chain) gap(to record.Revision, witness string) {
	missing := fmt.Sprintf("revision %d is missing", c.next)
	if c.next < to-1 {
		missing = fmt.Sprintf("revisions %d to %d are missing", c.next, to-1)
	}
	c.add(Finding{Error, KindGap, objectlog.ChunkKey(c.next), missing + ": " + witness,
		"something other than Netsy removed the chunk: look for lifecycle rules on the bucket, switch them off, and restore the object from an older version or a copy of the bucket"})
	c.last = record.Pos{}
}

// checkEpochs checks that epochs never decrease, and that each has exactly one epoch start.
func (c *chain) checkEpochs(ch *bucket.Chunk) {
	if ch.Header.Epoch < c.header {
		c.add(Finding{Error, KindEpochs, ch.Key, fmt.Sprintf("was written in epoch %d, after chunks of epoch %d", ch.Header.Epoch, c.header), nextHistory})
	}
	last := c.last
	for i := range ch.Records {
		r := &ch.Records[i]
		isStart := string(r.Key) == record.EpochStartKey
		switch {
		case last == record.Pos{}: // the previous record is unknown
		case r.Epoch < last.Epoch:
			c.add(Finding{Error, KindEpochs, ch.Key, fmt.Sprintf("%v follows %v: epochs decrease", r.Pos(), last), nextHistory})
		case r.Epoch > last.Epoch && !isStart:
			c.add(Finding{Error, KindReign, ch.Key, fmt.Sprintf("epoch %d begins at revision %d without its epoch start", r.Epoch, r.Revision), nextHistory})
		case r.Epoch == last.Epoch && isStart && r.Revision > last.Revision:
			c.add(Finding{Error, KindReign, ch.Key, fmt.Sprintf("epoch %d begins again at revision %d", r.Epoch, r.Revision), nextHistory})
		}
		last = r.Pos()
	}
}

const nextHistory = "this should never happen: keep a copy of the bucket, and report it"

// end checks that the chain reaches the newest snapshot.
func (c *chain) end(newest record.Revision) {
	if newest >= c.next && !c.unsure {
		c.gap(newest+1, fmt.Sprintf("%s goes up to there, and no two snapshots are above them", objectlog.SnapshotKey(newest)))
	}
}
