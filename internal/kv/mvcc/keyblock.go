package mvcc

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// entry is a record without its value. A block of keys is a sequence of entries, each encoded as its difference from
// the one before it.
type entry struct {
	pos                          rowPos
	key                          []byte
	size                         int // length of the value
	saved                        int // by how much compression has shortened the stored value
	created, deleted             bool
	createRevision, prevRevision record.Revision
	version, lease               int64
	createdAt                    timestamp
	epoch                        record.Epoch
	leaderID                     string
	rare                         rareFields
}

// rareFields are set only in data files of other programs.
type rareFields struct {
	dek                       int64
	compactedAt, replicatedAt timestamp
}

// timestamp is a time in nanoseconds, offset so that 0 can mean "not set".
type timestamp int64

func timestampOf(t time.Time) (timestamp, error) {
	if t.IsZero() {
		return 0, nil
	}
	if y := t.Year(); y < 1700 || y > 2200 { // the range of int64 nanoseconds, with a margin
		return 0, fmt.Errorf("timestamp %v is outside the years 1700 to 2200", t)
	}
	return timestamp(t.UnixNano() ^ math.MinInt64), nil
}

func (t timestamp) time() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(t)^math.MinInt64).UTC()
}

// entryOf returns r's entry, which shares its key. It fails if the record's position or timestamps are out of range.
func entryOf(r *record.Record) (e entry, err error) {
	if e.pos, err = packPos(r.Revision, r.Sub); err != nil {
		return entry{}, err
	}
	var times [3]timestamp
	for i, t := range [...]time.Time{r.CreatedAt, r.CompactedAt, r.ReplicatedAt} {
		if times[i], err = timestampOf(t); err != nil {
			return entry{}, fmt.Errorf("mvcc: revision %d: %w", r.Revision, err)
		}
	}
	return entry{
		pos: e.pos, key: r.Key, size: len(r.Value), created: r.Created, deleted: r.Deleted,
		createRevision: r.CreateRevision, prevRevision: r.PrevRevision, version: r.Version, lease: r.Lease,
		createdAt: times[0], epoch: r.Epoch, leaderID: r.LeaderID, rare: rareFields{r.DEK, times[1], times[2]},
	}, nil
}

// record returns e's record with the given value. The key is copied.
func (e *entry) record(value []byte) *record.Record {
	return &record.Record{
		Revision: e.pos.revision(), Sub: e.pos.sub(), Epoch: e.epoch, Key: append([]byte{}, e.key...), Value: value,
		Created: e.created, Deleted: e.deleted, CreateRevision: e.createRevision, PrevRevision: e.prevRevision,
		Version: e.version, Lease: e.lease, DEK: e.rare.dek, LeaderID: e.leaderID,
		CreatedAt: e.createdAt.time(), CompactedAt: e.rare.compactedAt.time(), ReplicatedAt: e.rare.replicatedAt.time(),
	}
}

// hasValue reports whether e has an entry in the value table. Empty values are stored, so that a reader that knows only
// the position can distinguish them from missing ones.
func (e *entry) hasValue() bool { return !e.deleted || e.size > 0 }

// recordKinds is a bit set of the kinds of internal record in a block. The key table has an index for each kind.
type recordKinds int64

const (
	epochStarts recordKinds = 1 << iota
	leaseRecords
)

var indexedKinds = [...]recordKinds{epochStarts, leaseRecords}

func (k recordKinds) countIn(blocks []block) (n int64) {
	for i := range blocks {
		if blocks[i].kinds&k != 0 {
			n++
		}
	}
	return n
}

// where returns the SQL condition for blocks that have records of kind k. Queries with it use the index.
func (k recordKinds) where() string { return fmt.Sprintf(" WHERE kinds & %d != 0", k) }

func kindOf(key []byte) recordKinds {
	switch {
	case string(key) == record.EpochStartKey:
		return epochStarts
	case string(key) >= record.LeasesKey && string(key) < record.LeasesKey+"0": // LeasesKey and all keys under LeasesKey+"/"
		return leaseRecords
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

func (e *entry) flags(prev *entry) (flags uint64) {
	for i, set := range [...]bool{
		e.created,
		e.deleted,
		e.createRevision != e.pos.revision() || e.prevRevision != 0 || e.version != 1,
		e.lease != 0,
		e.createdAt != prev.createdAt,
		e.pos.sub() != 0,
		e.epoch != prev.epoch || e.leaderID != prev.leaderID,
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
func appendEntry(b []byte, prev, e *entry) []byte {
	flags, rev := e.flags(prev), e.pos.revision()
	shared := 0
	for shared < min(len(prev.key), len(e.key)) && prev.key[shared] == e.key[shared] {
		shared++
	}
	b = binary.AppendUvarint(b, flags)
	b = binary.AppendUvarint(b, uint64(rev-prev.pos.revision()))
	b = binary.AppendUvarint(b, uint64(e.size))
	b = binary.AppendUvarint(b, uint64(shared))
	b = append(binary.AppendUvarint(b, uint64(len(e.key)-shared)), e.key[shared:]...)
	if flags&flagRevisions != 0 {
		b = binary.AppendVarint(b, int64(rev-e.createRevision))
		b = binary.AppendVarint(b, int64(rev-e.prevRevision))
		b = binary.AppendVarint(b, e.version)
	}
	if flags&flagLease != 0 {
		b = binary.AppendVarint(b, e.lease)
	}
	if flags&flagTime != 0 {
		b = binary.AppendVarint(b, int64(e.createdAt-prev.createdAt))
	}
	if flags&flagSub != 0 {
		b = binary.AppendUvarint(b, uint64(e.pos.sub()))
	}
	if flags&flagTerm != 0 {
		b = binary.AppendVarint(b, int64(e.epoch))
		b = append(binary.AppendUvarint(b, uint64(len(e.leaderID))), e.leaderID...)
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
func (d *decoder) nextEntry(e *entry) bool {
	if len(d.rest) == 0 {
		return false
	}
	flags := d.uvarint()
	rev := e.pos.revision() + record.Revision(d.uvarint())
	e.pos, e.size = rowPos(rev)<<subBits, int(d.uvarint())
	e.created, e.deleted = flags&flagCreated != 0, flags&flagDeleted != 0
	shared := d.uvarint()
	if shared > uint64(len(e.key)) {
		d.failed = true
		return false
	}
	e.key = append(e.key[:shared], d.bytes(d.uvarint())...)
	e.createRevision, e.prevRevision, e.version, e.lease, e.rare = rev, 0, 1, 0, rareFields{}
	if flags&flagRevisions != 0 {
		e.createRevision = rev - record.Revision(d.varint())
		e.prevRevision = rev - record.Revision(d.varint())
		e.version = d.varint()
	}
	if flags&flagLease != 0 {
		e.lease = d.varint()
	}
	if flags&flagTime != 0 {
		e.createdAt += timestamp(d.varint())
	}
	if flags&flagSub != 0 {
		e.pos |= rowPos(d.uvarint() & maxSub)
	}
	if flags&flagTerm != 0 {
		e.epoch = record.Epoch(d.varint())
		e.leaderID = string(d.bytes(d.uvarint()))
	}
	if flags&flagRare != 0 {
		e.rare = rareFields{d.varint(), timestamp(d.varint()), timestamp(d.varint())}
	}
	if e.saved = 0; flags&flagSaved != 0 {
		e.saved = int(d.uvarint())
	}
	return !d.failed
}

// keyPacker packs entries into blocks.
type keyPacker struct {
	packer
	prev entry // the last entry in the open block, with its own copy of the key
}

func (p *keyPacker) add(e *entry) {
	p.begin(blockID(e.pos))
	data := appendEntry(p.open.data, &p.prev, e)
	if len(data) > blockSize && len(p.open.data) > 0 {
		p.flush()
		p.prev = entry{key: p.prev.key[:0]}
		p.add(e)
		return
	}
	p.open.data, p.open.last, p.open.epoch = data, e.pos, e.epoch
	p.open.kinds |= kindOf(e.key)
	key := append(p.prev.key[:0], e.key...)
	p.prev = *e
	p.prev.key = key
}

// resume reopens the stored block b, so that further entries are appended to it.
func (p *keyPacker) resume(b block) error {
	d := decoder{rest: b.data}
	for d.nextEntry(&p.prev) {
	}
	p.open = b
	return d.err(&b)
}

// packKeys implements blockTable.pack for the key table.
func packKeys(blocks []block, drop func(rowPos) bool) ([]block, error) {
	return packEntries(blocks, func(e *entry) bool { return drop(e.pos) })
}

// packEntries repacks consecutive key blocks. It calls drop once for each entry, in order.
func packEntries(blocks []block, drop func(*entry) bool) ([]block, error) {
	var p keyPacker
	for _, b := range blocks {
		d := decoder{rest: b.data}
		for e := new(entry); d.nextEntry(e); {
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
