package mvcc

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/netsy-io/netsy/pkg/record"
)

// A block is one row of the key table (keyblock.go) or the value table (valueblock.go). It holds the keys or the values
// of as many consecutive records as fill a database page.
type block struct {
	id    int64        // at most the blockID of this block's first record, and greater than the blockID of every record in earlier blocks
	last  rowPos       // position of the last record
	epoch record.Epoch // epoch of the last record; key blocks only
	kinds recordKinds  // key blocks only
	data  []byte
}

const (
	// blockSize is how much data fills a page. SQLite keeps a row of up to 4,061 bytes in one page of 4,096, and a
	// block's other columns take up to 33 of them. See https://www.sqlite.org/fileformat2.html#b_tree_pages.
	blockSize = 4061 - 33
	// overflowSize is the amount of data that fits in each overflow page of a row.
	overflowSize = 4092
	// minLocalSize is the least that SQLite keeps in the first page of a row with overflow pages.
	minLocalSize = 489
	// secondRowSize is how much less data fills a page that has two rows.
	secondRowSize = 40
)

// blockID returns the id of a block that begins with the record at pos. The result is always even. The next odd number
// is used for a block that begins with the continuation of that record's value.
func blockID(pos rowPos) int64 { return int64(min(pos, math.MaxInt64>>1)) << 1 }

// floor returns a lower bound for the position of b's first record.
func (b *block) floor() rowPos { return rowPos(b.id >> 1) }

// pages returns the number of pages that b occupies, assuming that it shares none with other rows.
func (b *block) pages() int { return 1 + (max(0, len(b.data)-blockSize)+overflowSize-1)/overflowSize }

// slack returns how many more bytes would fit into b's pages.
func (b *block) slack() int64 { return int64(blockSize + (b.pages()-1)*overflowSize - len(b.data)) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum covers all columns, so it also detects an intact block that is stored in the wrong place.
func (b *block) checksum() int64 {
	columns := make([]byte, 0, 32)
	for _, n := range [...]int64{b.id, int64(b.last), int64(b.epoch), int64(b.kinds)} {
		columns = binary.LittleEndian.AppendUint64(columns, uint64(n))
	}
	return int64(crc32.Update(crc32.Checksum(columns, castagnoli), castagnoli, b.data))
}

// damageError reports that part of the file differs from the data that the store wrote.
type damageError struct {
	near rowPos // approximate position of the damage, or 0 if the damage is not in a block
	what string
}

func (e *damageError) Error() string {
	if e.near == 0 {
		return fmt.Sprintf("%v: %s", ErrCorrupt, e.what)
	}
	return fmt.Sprintf("%v: near revision %d, %s", ErrCorrupt, e.near.revision(), e.what)
}

func (e *damageError) Unwrap() error { return ErrCorrupt }

// packer collects blocks as they fill.
type packer struct {
	full  []block
	open  block  // the block being filled; it has no data until begin is called
	spare []byte // buffer for the next block, recycled by drain
}

// begin opens a block with the given id, unless one is open.
func (p *packer) begin(id int64) {
	if p.open.data == nil {
		if p.spare == nil {
			p.spare = make([]byte, 0, blockSize)
		}
		p.open, p.spare = block{id: id, last: rowPos(id >> 1), data: p.spare}, nil
	}
}

// flush closes the open block.
func (p *packer) flush() {
	if len(p.open.data) > 0 {
		p.full = append(p.full, p.open)
	}
	p.open = block{}
}

// take returns the blocks that have filled since the last call, and the open block, which stays open.
func (p *packer) take() []block {
	blocks := append(p.full, p.opened()...)
	p.full = nil
	return blocks
}

// drain returns the blocks that have filled since the last call. They are valid only until p is used again.
func (p *packer) drain() []block {
	full := p.full
	if len(full) > 0 {
		p.full, p.spare = full[:0], full[0].data[:0]
	}
	return full
}

// opened returns the open block, unless it is empty.
func (p *packer) opened() []block {
	if len(p.open.data) == 0 {
		return nil
	}
	return []block{p.open}
}

// blockTable is a table of blocks.
type blockTable struct {
	name string
	// pack repacks the records of consecutive blocks, omitting those for which drop returns true.
	pack func(blocks []block, drop func(rowPos) bool) ([]block, error)

	selectAll, selectFrom, insert, update, delete string
}

func newBlockTable(name string, pack func([]block, func(rowPos) bool) ([]block, error)) *blockTable {
	all := "SELECT id, last, epoch, kinds, checksum, data FROM " + name
	return &blockTable{
		name: name, pack: pack, selectAll: all,
		selectFrom: all + " WHERE id >= coalesce((SELECT max(id) FROM " + name + " WHERE id <= ?1), 0) ORDER BY id",
		// Any error rolls back the whole transaction, so OR FAIL lets SQLite skip the statement journal that it would
		// need to undo a single statement.
		insert: "INSERT OR FAIL INTO " + name + " VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
		update: "UPDATE OR FAIL " + name + " SET last = ?2, epoch = ?3, kinds = ?4, checksum = ?5, data = ?6 WHERE id = ?1",
		delete: "DELETE FROM " + name + " WHERE id = ?",
	}
}

// tables are the two tables that hold one history.
type tables struct{ keys, values *blockTable }

func newTables(suffix string) tables {
	return tables{newBlockTable("key_blocks"+suffix, packKeys), newBlockTable("value_blocks"+suffix, packValues)}
}

func (t tables) both() [2]*blockTable { return [...]*blockTable{t.keys, t.values} }

var (
	liveTables   = newTables("")
	stagedTables = newTables("_loading") // filled by a load in progress
)

// write runs t.insert or t.update for b.
func (b *block) write(c execer, statement string) error {
	_, err := c.ExecContext(context.Background(), statement,
		b.id, int64(b.last), int64(b.epoch), int64(b.kinds), b.checksum(), b.data)
	return err
}

// replace replaces the old blocks with the packed ones.
func (t *blockTable) replace(c execer, old, packed []block) error {
	index := func(blocks []block, id int64) int {
		return slices.IndexFunc(blocks, func(b block) bool { return b.id == id })
	}
	for _, b := range old {
		if index(packed, b.id) < 0 {
			if _, err := c.ExecContext(context.Background(), t.delete, b.id); err != nil {
				return err
			}
		}
	}
	for _, b := range packed {
		statement := t.insert
		if i := index(old, b.id); i >= 0 {
			if b.last == old[i].last && bytes.Equal(b.data, old[i].data) {
				continue
			}
			statement = t.update
		}
		if err := b.write(c, statement); err != nil {
			return err
		}
	}
	return nil
}

// blockCursor iterates over the blocks that a query selects, and verifies each. It must be closed.
type blockCursor struct {
	ctx   context.Context
	q     querier
	table *blockTable
	from  func(id int64) (blockRows, error) // if set, used instead of q to run table.selectFrom

	rows     blockRows
	block    block
	checksum int64 // the stored checksum of block
	valid    bool  // true while the cursor is positioned on a block

	joined []byte // reused to reassemble split values
}

// blockRows are the rows of a query that begins with table.selectAll.
type blockRows interface {
	// next reads the next row, and reports whether there was one.
	next(b *block, checksum *int64) (bool, error)
	Close() error
}

type sqlBlocks struct{ *sql.Rows }

func (r sqlBlocks) next(b *block, checksum *int64) (bool, error) {
	if !r.Next() {
		return false, r.Err()
	}
	return true, r.Scan(&b.id, (*int64)(&b.last), (*int64)(&b.epoch), (*int64)(&b.kinds), checksum, (*uncopied)(&b.data))
}

// query moves to the first row of a query that begins with table.selectAll and orders by id.
func (c *blockCursor) query(query string, args ...any) error {
	c.close()
	// A cancellable context makes each row several times more expensive in the driver, so c.next checks for
	// cancellation instead.
	rows, err := c.q.QueryContext(context.Background(), query, args...)
	return c.first(sqlBlocks{rows}, err)
}

// first makes the cursor iterate over rows, and moves it to the first row. err is the error of the query that returned
// rows.
func (c *blockCursor) first(rows blockRows, err error) error {
	if err != nil {
		return sqlError("read "+c.table.name, err)
	}
	c.rows = rows
	return c.next()
}

// seek moves the cursor to the block in which the record at pos would begin. If every block begins after pos, it moves
// to the first block.
func (c *blockCursor) seek(pos rowPos) error {
	if c.valid && c.block.id <= blockID(pos) && pos <= c.block.last {
		return nil
	}
	if c.from != nil {
		c.close()
		return c.first(c.from(blockID(pos)))
	}
	return c.query(c.table.selectFrom, blockID(pos))
}

func (c *blockCursor) next() error {
	previous, hadPrevious := c.block.id, c.valid
	c.valid = false
	if err := c.ctx.Err(); err != nil {
		return err
	}
	b := &c.block
	switch found, err := c.rows.next(b, &c.checksum); {
	case err != nil:
		return sqlError("read "+c.table.name, err)
	case !found:
		return nil
	case c.checksum != b.checksum():
		return &damageError{b.floor(), "a row of " + c.table.name + " doesn't match its checksum"}
	case hadPrevious && b.id <= previous:
		return &damageError{b.floor(), "the rows of " + c.table.name + " are out of order"}
	}
	c.valid = true
	return nil
}

func (c *blockCursor) close() {
	if c.rows != nil {
		c.rows.Close() // the error is ignored, because c.next has already reported any query error
	}
	c.rows, c.valid, c.block.data = nil, false, nil
}

// uncopied is a scan target that keeps database/sql from copying a blob. Skipping the copy is safe because the driver
// allocates a new slice for each blob.
type uncopied []byte

func (u *uncopied) Scan(src any) error {
	b, ok := src.([]byte)
	if !ok {
		return errors.New("not a blob")
	}
	*u = b
	return nil
}

// read returns the blocks that a query selects. It stops early once they fill the given number of pages.
func (t *blockTable) read(ctx context.Context, q querier, pages int, query string, args ...any) ([]block, error) {
	c := blockCursor{ctx: ctx, q: q, table: t}
	defer c.close()
	var blocks []block
	err := c.query(query, args...)
	for ; err == nil && c.valid; err = c.next() {
		blocks = append(blocks, c.block)
		if pages -= c.block.pages(); pages <= 0 {
			break
		}
	}
	return blocks, err
}

// readAfter returns the blocks with ids above id, stopping once they fill the given number of pages.
func (t *blockTable) readAfter(ctx context.Context, q querier, id int64, pages int) ([]block, error) {
	return t.read(ctx, q, pages, t.selectAll+" WHERE id > ? ORDER BY id", id)
}

// readLast returns the table's last block, or none if it is empty.
func (t *blockTable) readLast(q querier) ([]block, error) {
	return t.read(context.Background(), q, 1, t.selectAll+" ORDER BY id DESC LIMIT 1")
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
func (d *decoder) err(b *block) error {
	if d.failed {
		return &damageError{b.floor(), "a block is malformed"}
	}
	return nil
}
