package ctl

import (
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Values of slotRow.Kind.
const (
	slotChunk     = "chunk"
	slotTombstone = "tombstone" // a tombstone replaced the chunk, whose records are in a snapshot
	slotFreed     = "freed"     // the slot was deleted, and its records are in a snapshot
	slotGap       = "gap"       // a required slot is missing
	slotDamaged   = "damaged"
	slotForeign   = "foreign" // the key is not a valid chunk key
)

// slotRow is one entry in the chain: an object, or the missing range between two objects.
type slotRow struct {
	Kind    string          `json:"kind"`
	Key     string          `json:"key,omitempty"`
	First   record.Revision `json:"first"`
	Last    record.Revision `json:"last,omitempty"` // zero if unknown
	Records int64           `json:"records"`
	Size    int64           `json:"size"`
	Epoch   record.Epoch    `json:"epoch"` // epoch of the Primary that uploaded the chunk
	Leader  string          `json:"leader_id,omitempty"`
	ChunkID string          `json:"chunk_id,omitempty"`
	DataKey datafile.KeyID  `json:"data_key,omitzero"`    // zero if unencrypted
	Created *time.Time      `json:"created_at,omitempty"` // by the uploader's clock
	Problem string          `json:"problem,omitempty"`
}

// endImplied reports whether a chunk's last revision can be inferred from the start of the next slot. That is the case
// if the distance equals the chunk's record count. Otherwise a revision has several records, or there is a gap or an
// overlap, and the chunk must be read.
func endImplied(s *slotRow, next record.Revision) bool {
	return s.Kind == slotChunk && int64(next-s.First) == s.Records
}

// chainOf inserts rows for the missing ranges between slots, and annotates slots that have problems. The slots must be
// in ascending order, with Last set unless it can be inferred. begin is the first revision to examine, freed is the
// highest revision whose slot may have been freed, and newest is the revision of the newest snapshot.
func chainOf(slots []slotRow, begin, freed, newest record.Revision) (out []slotRow) {
	next, header := begin, record.Epoch(0)
	sure := begin <= freed+1 // whether a slot is required to start exactly at the next revision
	for i := range slots {
		s := slots[i]
		if s.Kind == slotForeign {
			out = append(out, s)
			continue
		}
		if s.First > next && sure {
			out = append(out, missing(next, s.First-1, freed)...)
		}
		if s.First < next && sure && s.First > freed {
			s.Problem = fmt.Sprintf("overlaps the preceding log, which ends at revision %d", next-1)
		}
		if s.Kind == slotChunk && s.Epoch < header && s.First > freed {
			s.Problem = fmt.Sprintf("was written in epoch %d, after chunks of epoch %d", s.Epoch, header)
		}
		if s.Kind == slotTombstone && s.First > freed {
			s.Problem = "a tombstone, but no two snapshots are at or above it"
		}
		header = max(header, s.Epoch)
		if s.Last == 0 && i+1 < len(slots) && endImplied(&s, slots[i+1].First) {
			s.Last = slots[i+1].First - 1
		}
		// The last revision of a tombstone or a damaged slot is unknown.
		if s.Last != 0 {
			sure, next = true, max(next, s.Last+1)
		} else {
			sure, next = s.First <= freed, max(next, s.First+1)
		}
		out = append(out, s)
	}
	if newest >= next && sure && newest > freed {
		out = append(out, slotRow{Kind: slotGap, Key: objectlog.ChunkKey(max(next, freed+1)), First: max(next, freed+1), Last: newest,
			Problem: "missing, but there is " + objectlog.SnapshotKey(newest)})
	}
	return out
}

// missing returns the rows that describe the revision range [first, last], which no slot covers.
func missing(first, last, freed record.Revision) (out []slotRow) {
	if first <= freed {
		out = append(out, slotRow{Kind: slotFreed, First: first, Last: min(last, freed)})
		first = freed + 1
	}
	if first <= last {
		out = append(out, slotRow{Kind: slotGap, Key: objectlog.ChunkKey(first), First: first, Last: last,
			Problem: "missing, but the log continues at " + objectlog.ChunkKey(last+1)})
	}
	return out
}
