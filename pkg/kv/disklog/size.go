package disklog

import (
	"time"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

type fileSize struct {
	total, inUse int64
	loading      bool // the file has staged or discarded tables
	disk         disk
}

// live returns the bytes in use without the dead values. It is never 0, although f and d may be one commit apart.
func (f fileSize) live(d *durable) int64 { return max(f.inUse-d.Slack, block.Size) }

const selectSize = `SELECT page_size * page_count, page_size * (page_count - freelist_count),
	EXISTS (SELECT 1 FROM sqlite_schema WHERE name GLOB '*_loading' OR name GLOB '` + schema.DiscardPrefix + `*')
	FROM pragma_page_size, pragma_page_count, pragma_freelist_count`

// sizeEvery is the interval between size measurements during continuous appends. A measurement costs as much as storing
// a few records.
const sizeEvery = time.Second

// Size returns the size of the SQLite file and the bytes in use, as of the last transaction. The last second of
// transactions is estimated. Dead values don't count as in use, and the WAL and the journal are excluded. Size doesn't block.
func (l *Log) Size() (total, inUse int64) {
	size := l.db.size.Load()
	return size.total, size.live(l.db.state.Load())
}

// HistorySize returns the bytes in use, or 0 while they include the staged or discarded tables of a load.
func (l *Log) HistorySize() int64 {
	size := l.db.size.Load()
	if size.loading {
		return 0
	}
	return size.live(l.db.state.Load())
}

// grow adds the bytes of an append to the size, until the next measurement.
func (db *database) grow(bytes int) {
	size := *db.size.Load()
	size.inUse += int64(bytes)
	size.disk.free -= max(0, size.inUse-size.total)
	size.total = max(size.total, size.inUse)
	db.size.Store(&size)
}

// measure updates the size, including the changes of the current transaction.
func (db *database) measure(w *writer) error {
	var row [3]int64
	if err := sqlfile.QueryInts(w.size, row[:]); err != nil {
		return err
	}
	db.size.Store(&fileSize{total: row[0], inUse: row[1], loading: row[2] != 0, disk: diskOf(db.dir)})
	db.measured = time.Now()
	return nil
}
