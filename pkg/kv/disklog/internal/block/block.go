package block

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// A Block is one row of the key table (keys.go) or the value table (values.go). It holds the keys or the values
// of as many consecutive records as fill a database page.
type Block struct {
	ID    int64        // at most the IDAt of this block's first record, and greater than the IDAt of every record in earlier blocks
	Last  kvbase.Pos   // position of the last record
	Epoch record.Epoch // epoch of the last record; key blocks only
	Kinds Kinds        // key blocks only
	Data  []byte
}

const (
	// Size is how much data fills a page. SQLite keeps a row of up to 4,061 bytes in one page of 4,096, and a
	// block's other columns take up to 33 of them. See https://www.sqlite.org/fileformat2.html#b_tree_pages.
	Size = 4061 - 33
	// OverflowSize is the amount of data that fits in each overflow page of a row.
	OverflowSize = 4092
	// MinLocalSize is the least that SQLite keeps in the first page of a row with overflow pages.
	MinLocalSize = 489
	// secondRowSize is how much less data fills a page that has two rows.
	secondRowSize = 40
)

// IDAt returns the id of a block that begins with the record at pos. The result is always even. The next odd number
// is used for a block that begins with the continuation of that record's value.
func IDAt(pos kvbase.Pos) int64 { return int64(min(pos, math.MaxInt64>>1)) << 1 }

// Floor returns a lower bound for the position of b's first record.
func (b *Block) Floor() kvbase.Pos { return kvbase.Pos(b.ID >> 1) }

// Pages returns the number of pages that b occupies, assuming that it shares none with other rows.
func (b *Block) Pages() int { return 1 + (max(0, len(b.Data)-Size)+OverflowSize-1)/OverflowSize }

// slack returns how many more bytes would fit into b's pages.
func (b *Block) slack() int64 { return int64(Size + (b.Pages()-1)*OverflowSize - len(b.Data)) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum covers all columns, so it also detects an intact block that is stored in the wrong place.
func (b *Block) Checksum() int64 {
	columns := make([]byte, 0, 32)
	for _, n := range [...]int64{b.ID, int64(b.Last), int64(b.Epoch), int64(b.Kinds)} {
		columns = binary.LittleEndian.AppendUint64(columns, uint64(n))
	}
	return int64(crc32.Update(crc32.Checksum(columns, castagnoli), castagnoli, b.Data))
}

// DamageError reports that part of the file differs from the data that the store wrote.
type DamageError struct {
	Near kvbase.Pos // approximate position of the damage, or 0 if the damage is not in a block
	What string
}

func (e *DamageError) Error() string {
	if e.Near == 0 {
		return fmt.Sprintf("%v: %s", sqlfile.ErrCorrupt, e.What)
	}
	return fmt.Sprintf("%v: near revision %d, %s", sqlfile.ErrCorrupt, e.Near.Revision(), e.What)
}

func (e *DamageError) Unwrap() error { return sqlfile.ErrCorrupt }

// packer collects blocks as they fill.
type packer struct {
	full  []Block
	open  Block  // the block being filled; it has no data until begin is called
	spare []byte // buffer for the next block, recycled by drain
}

// begin opens a block with the given id, unless one is open.
func (p *packer) begin(id int64) {
	if p.open.Data == nil {
		if p.spare == nil {
			p.spare = make([]byte, 0, Size)
		}
		p.open, p.spare = Block{ID: id, Last: kvbase.Pos(id >> 1), Data: p.spare}, nil
	}
}

// flush closes the open block.
func (p *packer) flush() {
	if len(p.open.Data) > 0 {
		p.full = append(p.full, p.open)
	}
	p.open = Block{}
}

// take returns the blocks that have filled since the last call, and the open block, which stays open.
func (p *packer) take() []Block {
	blocks := append(p.full, p.Opened()...)
	p.full = nil
	return blocks
}

// Drain returns the blocks that have filled since the last call. They are valid only until p is used again.
func (p *packer) Drain() []Block {
	full := p.full
	if len(full) > 0 {
		p.full, p.spare = full[:0], full[0].Data[:0]
	}
	return full
}

// Opened returns the open block, unless it is empty.
func (p *packer) Opened() []Block {
	if len(p.open.Data) == 0 {
		return nil
	}
	return []Block{p.open}
}

// decoder reads the numbers and strings of a block. After it runs out of data, it returns zero values.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.rest, d.failed = nil, true
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// varint decodes a number written by binary.AppendVarint.
func (d *decoder) varint() int64 {
	v := d.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

func (d *decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.rest, d.failed = nil, true
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

// err returns an error if d failed to decode the data of b.
func (d *decoder) err(b *Block) error {
	if d.failed {
		return &DamageError{Near: b.Floor(), What: "a block is malformed"}
	}
	return nil
}

// SlackOf returns how many more bytes would fit into the pages of the blocks.
func SlackOf(blocks []Block) (bytes int64) {
	for i := range blocks {
		bytes += blocks[i].slack()
	}
	return bytes
}

// PagesOf returns the number of pages that the blocks occupy.
func PagesOf(blocks []Block) (pages int) {
	for i := range blocks {
		pages += blocks[i].Pages()
	}
	return pages
}
