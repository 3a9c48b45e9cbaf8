package block

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Entry is a record without its value. A block of keys is a sequence of entries, each encoded as its difference from
// the one before it.
type Entry struct {
	kvbase.Entry

	saved     int // by how much compression has shortened the stored value
	CreatedAt Timestamp
	Epoch     record.Epoch
	LeaderID  string
	rare      rareFields
}

// rareFields are set only in data files of other programs.
type rareFields struct {
	dek                       int64
	compactedAt, replicatedAt Timestamp
}

// Timestamp is a time in nanoseconds, offset so that 0 can mean "not set".
type Timestamp int64

func timestampOf(t time.Time) (Timestamp, error) {
	if t.IsZero() {
		return 0, nil
	}
	if y := t.Year(); y < 1700 || y > 2200 { // the range of int64 nanoseconds, with a margin
		return 0, fmt.Errorf("timestamp %v is outside the years 1700 to 2200", t)
	}
	return Timestamp(t.UnixNano() ^ math.MinInt64), nil
}

func (t Timestamp) time() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(t)^math.MinInt64).UTC()
}

// EntryOf returns r's entry, which shares its key. It fails if the record's position or timestamps are out of range.
func EntryOf(r *record.Record) (e Entry, err error) {
	if e.Entry, err = kvbase.EntryOf(r); err != nil {
		return Entry{}, err
	}
	var times [3]Timestamp
	for i, t := range [...]time.Time{r.CreatedAt, r.CompactedAt, r.ReplicatedAt} {
		if times[i], err = timestampOf(t); err != nil {
			return Entry{}, fmt.Errorf("mvcc: revision %d: %w", r.Revision, err)
		}
	}
	return Entry{Entry: e.Entry, CreatedAt: times[0], Epoch: r.Epoch, LeaderID: r.LeaderID, rare: rareFields{r.DEK, times[1], times[2]}}, nil
}

// record returns e's record with the given value. The key is copied.
func (e *Entry) record(value []byte) *record.Record {
	r := e.sharedRecord(value)
	r.Key = append([]byte{}, e.Key...)
	return &r
}

// sharedRecord returns e's record with the given value. It shares e's key.
func (e *Entry) sharedRecord(value []byte) record.Record {
	return record.Record{
		Revision: e.Pos.Revision(), Sub: e.Pos.Sub(), Epoch: e.Epoch, Key: e.Key, Value: value,
		Created: e.Created, Deleted: e.Deleted, CreateRevision: e.CreateRevision, PrevRevision: e.PrevRevision,
		Version: e.Version, Lease: e.Lease, DEK: e.rare.dek, LeaderID: e.LeaderID,
		CreatedAt: e.CreatedAt.time(), CompactedAt: e.rare.compactedAt.time(), ReplicatedAt: e.rare.replicatedAt.time(),
	}
}

// hasValue reports whether e has an entry in the value table. Empty values are stored, so that a reader that knows only
// the position can distinguish them from missing ones.
func (e *Entry) hasValue() bool { return !e.Deleted || e.Size > 0 }

// Kinds is a bit set of the kinds of internal record in a block. The key table has an index for each kind.
type Kinds int64

const (
	EpochStarts Kinds = 1 << iota
	LeaseRecords
)

// IndexedKinds lists the kinds that have an index.
var IndexedKinds = [...]Kinds{EpochStarts, LeaseRecords}

func (k Kinds) countIn(blocks []Block) (n int64) {
	for i := range blocks {
		if blocks[i].Kinds&k != 0 {
			n++
		}
	}
	return n
}

// Where returns the SQL condition for blocks that have records of kind k. Queries with it use the index.
func (k Kinds) Where() string { return fmt.Sprintf(" WHERE kinds & %d != 0", k) }

func kindOf(key []byte) Kinds {
	switch {
	case string(key) == record.EpochStartKey:
		return EpochStarts
	case string(key) >= record.LeasesKey && string(key) < record.LeasesKey+"0": // LeasesKey and all keys under LeasesKey+"/"
		return LeaseRecords
	}
	return 0
}

// An encoded entry begins with these flags. Most of them mark optional fields that a typical entry omits.
const (
	flagCreated = 1 << iota
	flagDeleted
	flagRevisions // the entry isn't the first version of its key
	flagLease
	flagTime // the time differs from the previous entry's
	flagSub
	flagTerm // the epoch or the leader differs from the previous entry's
	flagRare
	flagSaved
)

func (e *Entry) flags(prev *Entry) (flags uint64) {
	for i, set := range [...]bool{
		e.Created,
		e.Deleted,
		e.CreateRevision != e.Pos.Revision() || e.PrevRevision != 0 || e.Version != 1,
		e.Lease != 0,
		e.CreatedAt != prev.CreatedAt,
		e.Pos.Sub() != 0,
		e.Epoch != prev.Epoch || e.LeaderID != prev.LeaderID,
		e.rare != rareFields{},
		e.saved != 0,
	} {
		if set {
			flags |= 1 << i
		}
	}
	return flags
}

// appendEntry appends the encoding of e, which follows prev in its block. The first entry follows the zero entry.
func appendEntry(b []byte, prev, e *Entry) []byte {
	flags, rev := e.flags(prev), e.Pos.Revision()
	shared := 0
	for shared < min(len(prev.Key), len(e.Key)) && prev.Key[shared] == e.Key[shared] {
		shared++
	}
	b = binary.AppendUvarint(b, flags)
	b = binary.AppendUvarint(b, uint64(rev-prev.Pos.Revision()))
	b = binary.AppendUvarint(b, uint64(e.Size))
	b = binary.AppendUvarint(b, uint64(shared))
	b = append(binary.AppendUvarint(b, uint64(len(e.Key)-shared)), e.Key[shared:]...)
	if flags&flagRevisions != 0 {
		b = binary.AppendVarint(b, int64(rev-e.CreateRevision))
		b = binary.AppendVarint(b, int64(rev-e.PrevRevision))
		b = binary.AppendVarint(b, e.Version)
	}
	if flags&flagLease != 0 {
		b = binary.AppendVarint(b, e.Lease)
	}
	if flags&flagTime != 0 {
		b = binary.AppendVarint(b, int64(e.CreatedAt-prev.CreatedAt))
	}
	if flags&flagSub != 0 {
		b = binary.AppendUvarint(b, uint64(e.Pos.Sub()))
	}
	if flags&flagTerm != 0 {
		b = binary.AppendVarint(b, int64(e.Epoch))
		b = append(binary.AppendUvarint(b, uint64(len(e.LeaderID))), e.LeaderID...)
	}
	if flags&flagRare != 0 {
		b = binary.AppendVarint(b, e.rare.dek)
		b = binary.AppendVarint(b, int64(e.rare.compactedAt))
		b = binary.AppendVarint(b, int64(e.rare.replicatedAt))
	}
	if flags&flagSaved != 0 {
		b = binary.AppendUvarint(b, uint64(e.saved))
	}
	return b
}

// nextEntry decodes the next entry into e, which must hold the previous entry. It overwrites the bytes of e.key. It
// returns false at the end of the block, or if the block is malformed.
func (d *decoder) nextEntry(e *Entry) bool {
	if len(d.rest) == 0 {
		return false
	}
	flags := d.uvarint()
	rev := e.Pos.Revision() + record.Revision(d.uvarint())
	e.Pos, e.Size = kvbase.Pos(rev)<<kvbase.SubBits, int(d.uvarint())
	e.Created, e.Deleted = flags&flagCreated != 0, flags&flagDeleted != 0
	shared := d.uvarint()
	if shared > uint64(len(e.Key)) {
		d.failed = true
		return false
	}
	e.Key = append(e.Key[:shared], d.bytes(d.uvarint())...)
	e.CreateRevision, e.PrevRevision, e.Version, e.Lease, e.rare = rev, 0, 1, 0, rareFields{}
	if flags&flagRevisions != 0 {
		e.CreateRevision = rev - record.Revision(d.varint())
		e.PrevRevision = rev - record.Revision(d.varint())
		e.Version = d.varint()
	}
	if flags&flagLease != 0 {
		e.Lease = d.varint()
	}
	if flags&flagTime != 0 {
		e.CreatedAt += Timestamp(d.varint())
	}
	if flags&flagSub != 0 {
		e.Pos |= kvbase.Pos(d.uvarint() & kvbase.MaxSub)
	}
	if flags&flagTerm != 0 {
		e.Epoch = record.Epoch(d.varint())
		e.LeaderID = string(d.bytes(d.uvarint()))
	}
	if flags&flagRare != 0 {
		e.rare = rareFields{d.varint(), Timestamp(d.varint()), Timestamp(d.varint())}
	}
	e.saved = 0
	if flags&flagSaved != 0 {
		e.saved = int(d.uvarint())
	}
	return !d.failed
}

// KeyPacker packs entries into blocks.
type KeyPacker struct {
	packer
	prev Entry // the last entry in the open block, with its own copy of the key
}

func (p *KeyPacker) add(e *Entry) {
	p.begin(IDAt(e.Pos))
	data := appendEntry(p.open.Data, &p.prev, e)
	if len(data) > Size && len(p.open.Data) > 0 {
		p.flush()
		p.prev = Entry{Key: p.prev.Key[:0]}
		p.add(e)
		return
	}
	p.open.Data, p.open.Last, p.open.Epoch = data, e.Pos, e.Epoch
	p.open.Kinds |= kindOf(e.Key)
	key := append(p.prev.Key[:0], e.Key...)
	p.prev = *e
	p.prev.Key = key
}

// resume reopens the stored block b, so that further entries are appended to it.
func (p *KeyPacker) resume(b Block) error {
	d := decoder{rest: b.Data}
	for d.nextEntry(&p.prev) {
	}
	p.open = b
	return d.err(&b)
}

// packKeys implements Table.Pack for the key table.
func packKeys(blocks []Block, drop func(kvbase.Pos) bool) ([]Block, error) {
	return packEntries(blocks, func(e *Entry) bool { return drop(e.Pos) })
}

// packEntries repacks consecutive key blocks. It calls drop once for each entry, in order.
func packEntries(blocks []Block, drop func(*Entry) bool) ([]Block, error) {
	var p KeyPacker
	for _, b := range blocks {
		d := decoder{rest: b.Data}
		for e := new(Entry); d.nextEntry(e); {
			if !drop(e) {
				p.add(e)
			}
		}
		if err := d.err(&b); err != nil {
			return nil, err
		}
	}
	return p.take(), nil
}
