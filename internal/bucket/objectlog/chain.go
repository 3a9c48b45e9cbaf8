package objectlog

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// chain checks that each chunk continues the previous one. It does no I/O.
type chain struct {
	next record.Revision // the slot that comes next
	end  End             // the end so far; end.Last is zero until a chunk or snapshot has been read
}

// checkSlot checks that the object with the given first revision and key is in the chain's next slot.
func (c *chain) checkSlot(first record.Revision, key string) error {
	switch {
	case first > c.next:
		return gap(c.next, key)
	case first < c.next:
		return &ChainError{Kind: ErrOverlap, Key: key, Err: fmt.Errorf("the chain continues at revision %d", c.next)}
	}
	return nil
}

// add appends ch, or returns a *ChainError if ch does not continue the chain.
func (c *chain) add(ch *Chunk) error {
	if err := c.checkSlot(ch.Info.First, ch.Info.Key); err != nil {
		return err
	}
	first := ch.Records[0].Pos()
	if first.Epoch < c.end.Last.Epoch {
		return &ChainError{Kind: ErrEpochBack, Key: ch.Info.Key, Err: fmt.Errorf("%v follows %v", first, c.end.Last)}
	}
	c.advance(ch.Info)
	return nil
}

// advance moves the end of the chain to the end of a chunk.
func (c *chain) advance(info ChunkInfo) {
	c.next = info.Last.Revision + 1
	c.end.Last, c.end.Chunk = info.Last, info
	c.end.HeaderEpoch = max(c.end.HeaderEpoch, info.Epoch)
}

// decodeChunk decodes and verifies the object in the given slot. It reports a tombstone as ErrGap, because the records
// are now in a snapshot.
func decodeChunk(first record.Revision, body []byte, keys datafile.Keys) (Chunk, error) {
	key := ChunkKey(first)
	h, recs, err := datafile.DecodeChunkWithKeys(body, keys)
	switch {
	case err != nil:
		return Chunk{}, fmt.Errorf("objectlog: %q: %w", key, err)
	case h.Tombstone():
		return Chunk{Header: h}, &ChainError{Kind: ErrGap, Key: key, Err: fmt.Errorf("a tombstone of epoch %d: its records are in a snapshot", h.Epoch)}
	case recs[0].Revision != first:
		return Chunk{}, &ChainError{Kind: ErrMisplaced, Key: key, Err: fmt.Errorf("its first revision is %d", recs[0].Revision)}
	}
	return Chunk{Header: h, Info: infoOf(h, recs, len(body)), Records: recs}, nil
}

func infoOf(h datafile.Header, recs []record.Record, size int) ChunkInfo {
	first, last := recs[0].Revision, &recs[len(recs)-1]
	return ChunkInfo{
		Key: ChunkKey(first), First: first, Last: last.Pos(), Epoch: h.Epoch, LeaderID: h.LeaderID, ID: h.ChunkID,
		Records: len(recs), Size: int64(size), CreatedAt: h.CreatedAt, KeyID: h.KeyID,
	}
}

// The pure functions below decide where the chain begins and ends. They take the revisions of all listed snapshots, in
// ascending order.
//
// The compactor may free a slot once two snapshots cover it, and a deposed writer that was paused may then fill it
// again. So a slot's contents can be trusted only if a listing made after the read shows fewer than two such snapshots.

// checkStart returns ErrSuperseded if a slot above the given revision may have been freed.
func checkStart(after record.Revision, snapshots []record.Revision) error {
	if n := len(snapshots); n >= 2 && snapshots[n-2] > after {
		return &ChainError{Kind: ErrSuperseded, Key: SnapshotKey(snapshots[n-1]), Err: fmt.Errorf("two snapshots are above revision %d: load this one", after)}
	}
	return nil
}

// checkEnd checks that the chain really ends at an empty slot. The argument after is the revision at which the read
// began, and the argument next is the empty slot. The caller must have found that slot empty before it listed the
// snapshots, because the compactor writes a snapshot before it deletes the chunks.
func checkEnd(after, next record.Revision, snapshots []record.Revision) error {
	if err := checkStart(after, snapshots); err != nil {
		return err
	}
	if n := len(snapshots); n > 0 && snapshots[n-1] >= next {
		return gap(next, SnapshotKey(snapshots[n-1]))
	}
	return nil
}

// newestUpTo returns the newest snapshot at or below rev, or zero if there is none. Readers ignore the slots that this
// snapshot covers.
func newestUpTo(rev record.Revision, snapshots []record.Revision) (newest record.Revision) {
	for _, s := range snapshots {
		if s <= rev {
			newest = s
		}
	}
	return newest
}

func gap(missing record.Revision, evidence string) error {
	return &ChainError{Kind: ErrGap, Key: ChunkKey(missing), Err: fmt.Errorf("it is missing, but there is %q", evidence)}
}

// verdict identifies the winner of a slot.
type verdict uint8

const (
	lost  verdict = iota // the slot holds another writer's chunk
	won                  // the slot holds our chunk
	freed                // the slot holds the tombstone of our chunk
)

// classifySlot compares the header found in a slot with the header that was sent. The random chunk id should be enough,
// but comparing the epoch and leader too keeps a broken random source from producing two winners.
func classifySlot(found, sent *datafile.Header) verdict {
	switch {
	case found.Epoch != sent.Epoch, found.LeaderID != sent.LeaderID, found.ChunkID != sent.ChunkID:
		return lost
	case found.Tombstone():
		return freed
	default:
		return won
	}
}
