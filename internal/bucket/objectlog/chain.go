package objectlog

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// chain is the rule by which chunks follow each other. It is pure.
type chain struct {
	next record.Revision // the slot that comes next
	end  End             // what is known so far; Last is zero until something is
}

// place checks that the object at key begins where the chain goes on.
func (c *chain) place(first record.Revision, key string) error {
	switch {
	case first > c.next:
		return gap(c.next, key)
	case first < c.next:
		return &ChainError{Kind: ErrOverlap, Key: key, Err: fmt.Errorf("the chain goes on at revision %d", c.next)}
	}
	return nil
}

// add takes the chunk found at the slot first.
func (c *chain) add(ch *Chunk) error {
	if err := c.place(ch.Info.First, ch.Info.Key); err != nil {
		return err
	}
	first := ch.Records[0].Pos()
	if first.Epoch < c.end.Last.Epoch {
		return &ChainError{Kind: ErrEpochBack, Key: ch.Info.Key, Err: fmt.Errorf("%v follows %v", first, c.end.Last)}
	}
	c.reach(ch.Info)
	return nil
}

// reach moves the end of the chain to the end of a chunk.
func (c *chain) reach(info ChunkInfo) {
	c.next = info.Last.Revision + 1
	c.end.Last, c.end.Chunk = info.Last, info
	c.end.HeaderEpoch = max(c.end.HeaderEpoch, info.Epoch)
}

// decodeChunk verifies the object found at the slot first. A tombstone is a gap: its
// records are in a snapshot.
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

// The rules of where the chain begins and ends, given the revisions of all snapshots
// that a listing showed, ascending. They are pure.
//
// A slot may be freed only when two snapshots are above it, and a deposed writer
// that was paused may then take it again: what is in a slot proves nothing unless
// a listing made after it was read shows fewer than two.

// checkStart says whether the slots behind after can be trusted at all.
func checkStart(after record.Revision, snapshots []record.Revision) error {
	if n := len(snapshots); n >= 2 && snapshots[n-2] > after {
		return &ChainError{Kind: ErrSuperseded, Key: SnapshotKey(snapshots[n-1]), Err: fmt.Errorf("two snapshots are above revision %d: load this one", after)}
	}
	return nil
}

// checkEnd says whether the chain that was read from after on ends before next. Slot
// next was found missing before the snapshots were listed: the order matters, since
// the compactor deletes a chunk only once its snapshot is there.
func checkEnd(after, next record.Revision, snapshots []record.Revision) error {
	if err := checkStart(after, snapshots); err != nil {
		return err
	}
	if n := len(snapshots); n > 0 && snapshots[n-1] >= next {
		return gap(next, SnapshotKey(snapshots[n-1]))
	}
	return nil
}

// newestUpTo returns the newest snapshot at or below rev; zero if there is none. Slots
// at or below it are not looked at: the snapshot is the chain up to there.
func newestUpTo(rev record.Revision, snapshots []record.Revision) (newest record.Revision) {
	for _, s := range snapshots {
		if s <= rev {
			newest = s
		}
	}
	return newest
}

func gap(missing record.Revision, witness string) error {
	return &ChainError{Kind: ErrGap, Key: ChunkKey(missing), Err: fmt.Errorf("it is missing, but there is %q", witness)}
}

// verdict says whose chunk is in a slot.
type verdict uint8

const (
	lost  verdict = iota // somebody else's
	won                  // the one that we sent
	freed                // ours, but a snapshot has taken its place since
)

// classifySlot compares what is in a slot with what was sent to it. It is pure. The
// chunk id alone would do, being random; epoch and leader are compared as well so
// that a broken source of randomness can't make two writers believe to have won.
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
