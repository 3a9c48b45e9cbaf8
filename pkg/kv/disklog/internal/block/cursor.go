package block

import (
	"context"
	"database/sql"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// Cursor iterates over the blocks that a query selects, and verifies each. It must be closed.
type Cursor struct {
	ctx   context.Context
	q     sqlfile.Querier
	table *Table
	from  func(id int64) (Rows, error) // if set, used instead of q to run Table.SelectFrom

	rows     Rows
	Block    Block
	checksum int64 // the stored checksum of block
	Valid    bool  // true while the cursor is positioned on a block

	joined  []byte      // reused to reassemble split values
	decoded decodedPart // of Block
}

// NewCursor returns a cursor that queries the table through q.
func NewCursor(ctx context.Context, q sqlfile.Querier, table *Table) Cursor {
	return Cursor{ctx: ctx, q: q, table: table}
}

// NewCursorOver returns a cursor that can only seek. It gets its rows from a function that runs Table.SelectFrom.
func NewCursorOver(table *Table, from func(id int64) (Rows, error)) Cursor {
	return Cursor{ctx: context.Background(), table: table, from: from}
}

// Rows are the rows of a query that begins with Table.SelectAll.
type Rows interface {
	// Next reads the next row, and reports whether there was one.
	Next(b *Block, checksum *int64) (bool, error)
	Close() error
}

type sqlBlocks struct{ *sql.Rows }

func (r sqlBlocks) Next(b *Block, checksum *int64) (bool, error) {
	if !r.Rows.Next() {
		return false, r.Err()
	}
	return true, r.Scan(&b.ID, (*int64)(&b.Last), (*int64)(&b.Epoch), (*int64)(&b.Kinds), checksum, (*sqlfile.Uncopied)(&b.Data))
}

// query moves to the first row of a query that begins with Table.SelectAll and orders by id.
func (c *Cursor) query(query string, args ...any) error {
	c.Close()
	// A cancellable context makes each row several times more expensive in the driver, so c.Next checks for
	// cancellation instead.
	rows, err := c.q.QueryContext(context.Background(), query, args...)
	return c.first(sqlBlocks{rows}, err)
}

// Between moves to the first block with an id in low..high. The cursor ends after the last such block.
func (c *Cursor) Between(low, high int64) error {
	return c.query(c.table.SelectAll+" WHERE id BETWEEN ? AND ? ORDER BY id", low, high)
}

// first makes the cursor iterate over rows, and moves it to the first row. err is the error of the query that returned
// rows.
func (c *Cursor) first(rows Rows, err error) error {
	if err != nil {
		return sqlfile.Wrap("read "+c.table.Name, err)
	}
	c.rows = rows
	return c.Next()
}

// seek moves the cursor to the block in which the record at pos would begin. If every block begins after pos, it moves
// to the first block.
func (c *Cursor) seek(pos kvbase.Pos) error {
	// A reader of consecutive records needs the next row, which costs far less than a query.
	if last := c.Block.Last; c.Valid && (pos == last+1 || pos == kvbase.FirstOf(last.Revision()+1)) {
		if err := c.Next(); err != nil {
			return err
		}
	}
	if c.Valid && c.Block.ID <= IDAt(pos) && pos <= c.Block.Last {
		return nil
	}
	if c.from != nil {
		c.Close()
		return c.first(c.from(IDAt(pos)))
	}
	return c.query(c.table.SelectFrom, IDAt(pos))
}

// Next moves to the next block, and verifies it. After the last block, c.Valid is false.
func (c *Cursor) Next() error {
	previous, hadPrevious := c.Block.ID, c.Valid
	c.Valid, c.decoded = false, decodedPart{}
	if err := c.ctx.Err(); err != nil {
		return err
	}
	b := &c.Block
	switch found, err := c.rows.Next(b, &c.checksum); {
	case err != nil:
		return sqlfile.Wrap("read "+c.table.Name, err)
	case !found:
		return nil
	case c.checksum != b.Checksum():
		return &DamageError{Near: b.Floor(), What: "a row of " + c.table.Name + " doesn't match its checksum"}
	case hadPrevious && b.ID <= previous:
		return &DamageError{Near: b.Floor(), What: "the rows of " + c.table.Name + " are out of order"}
	}
	c.Valid = true
	return nil
}

func (c *Cursor) Close() {
	if c.rows != nil {
		c.rows.Close() // the error is ignored, because c.Next has already reported any query error
	}
	c.rows, c.Valid, c.Block.Data = nil, false, nil
}
