package block

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// blockColumns defines a table of blocks.
const blockColumns = ` (
	id       INTEGER PRIMARY KEY,
	last     INTEGER NOT NULL,
	epoch    INTEGER NOT NULL,
	kinds    INTEGER NOT NULL,
	checksum INTEGER NOT NULL,
	data     BLOB    NOT NULL
)`

// Create creates the tables and their indexes. Each index gets a unique name, because indexes can't be renamed along
// with their table. No query refers to an index by name.
func (t Tables) Create(c sqlfile.Execer) error {
	n, err := sqlfile.UnusedNumber(c)
	if err != nil {
		return err
	}
	_, err = c.ExecContext(context.Background(), strings.Join([]string{
		"CREATE TABLE " + t.Keys.Name + blockColumns,
		"CREATE TABLE " + t.Values.Name + blockColumns,
		fmt.Sprintf("CREATE INDEX epoch_starts_%d ON %s (id)%s", n, t.Keys.Name, EpochStarts.Where()),
		fmt.Sprintf("CREATE INDEX leases_%d ON %s (id)%s", n, t.Keys.Name, LeaseRecords.Where()),
	}, ";"))
	return err
}

// Table is a table of blocks.
type Table struct {
	Name string
	// Pack repacks the records of consecutive blocks, omitting those for which drop returns true.
	Pack func(blocks []Block, drop func(kvbase.Pos) bool) ([]Block, error)

	SelectAll, SelectFrom, Insert, update, delete string
}

func newBlockTable(name string, pack func([]Block, func(kvbase.Pos) bool) ([]Block, error)) *Table {
	all := "SELECT id, last, epoch, kinds, checksum, data FROM " + name
	return &Table{
		Name: name, Pack: pack, SelectAll: all,
		SelectFrom: all + " WHERE id >= coalesce((SELECT max(id) FROM " + name + " WHERE id <= ?1), 0) ORDER BY id",
		// Any error rolls back the whole transaction, so OR FAIL lets SQLite skip the statement journal that it would
		// need to undo a single statement.
		Insert: "INSERT OR FAIL INTO " + name + " VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
		update: "UPDATE OR FAIL " + name + " SET last = ?2, epoch = ?3, kinds = ?4, checksum = ?5, data = ?6 WHERE id = ?1",
		delete: "DELETE FROM " + name + " WHERE id = ?",
	}
}

// Tables are the two tables that hold one history.
type Tables struct{ Keys, Values *Table }

func newTables(suffix string) Tables {
	return Tables{newBlockTable("key_blocks"+suffix, packKeys), newBlockTable("value_blocks"+suffix, PackValues)}
}

func (t Tables) Both() [2]*Table { return [...]*Table{t.Keys, t.Values} }

var (
	Live   = newTables("")
	Staged = newTables("_loading") // filled by a load in progress
)

// write runs t.Insert or t.update for b.
func (b *Block) write(c sqlfile.Execer, statement string) error {
	_, err := c.ExecContext(context.Background(), statement,
		b.ID, int64(b.Last), int64(b.Epoch), int64(b.Kinds), b.Checksum(), b.Data)
	return err
}

// Replace replaces the old blocks with the packed ones.
func (t *Table) Replace(c sqlfile.Execer, old, packed []Block) error {
	index := func(blocks []Block, id int64) int {
		return slices.IndexFunc(blocks, func(b Block) bool { return b.ID == id })
	}
	for _, b := range old {
		if index(packed, b.ID) < 0 {
			if _, err := c.ExecContext(context.Background(), t.delete, b.ID); err != nil {
				return err
			}
		}
	}
	for _, b := range packed {
		statement := t.Insert
		if i := index(old, b.ID); i >= 0 {
			if b.Last == old[i].Last && bytes.Equal(b.Data, old[i].Data) {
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

// read returns the blocks that a query selects. It stops early once they fill the given number of pages.
func (t *Table) read(ctx context.Context, q sqlfile.Querier, pages int, query string, args ...any) ([]Block, error) {
	c := NewCursor(ctx, q, t)
	defer c.Close()
	var blocks []Block
	err := c.query(query, args...)
	for ; err == nil && c.Valid; err = c.Next() {
		blocks = append(blocks, c.Block)
		if pages -= c.Block.Pages(); pages <= 0 {
			break
		}
	}
	return blocks, err
}

// ReadAfter returns the blocks with ids above id, stopping once they fill the given number of pages.
func (t *Table) ReadAfter(ctx context.Context, q sqlfile.Querier, id int64, pages int) ([]Block, error) {
	return t.read(ctx, q, pages, t.SelectAll+" WHERE id > ? ORDER BY id", id)
}

// readLast returns the table's last block, or none if it is empty.
func (t *Table) readLast(q sqlfile.Querier) ([]Block, error) {
	return t.read(context.Background(), q, 1, t.SelectAll+" ORDER BY id DESC LIMIT 1")
}
