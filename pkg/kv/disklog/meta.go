package disklog

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// The table meta has one checksummed row, which stores the durable struct.
//
// Earlier versions update the row but not the checksum. However, every version first increments start_count, and a
// trigger in the database then sets the checksum to noChecksum. Open writes a new checksum before it returns.

// noChecksum differs in many bits from every checksum, so damage doesn't produce it.
const noChecksum = -0x4e5453594e545359

var (
	// addedColumns are the columns that addChecksum adds to the schema.
	addedColumns = []string{"owner_sum", "lineage_sum", "changes", "epoch_block_count", "lease_block_count", "slack_copy", "checksum"}
	// checkedColumns are the columns for durable.checked, followed by the checksum.
	checkedColumns = slices.Concat([]string{
		"promised", "served", "compact_revision", "purged_revision", "logged_first", "logged_epoch", "logged_revision",
	}, addedColumns)
	// countColumns are the columns for durable.counts.
	countColumns = []string{"key_block_count", "slack"}

	selectChecked = "SELECT " + strings.Join(checkedColumns, ", ") + " FROM meta"
	selectDurable = "SELECT " + strings.Join(slices.Concat(checkedColumns, countColumns), ", ") + `,
	coalesce((SELECT last FROM key_blocks ORDER BY id DESC LIMIT 1), 0), coalesce((SELECT epoch FROM key_blocks ORDER BY id DESC LIMIT 1), 0) FROM meta`
	updateDurable = "UPDATE meta SET " + strings.Join(slices.Concat(checkedColumns, countColumns), "=?, ") + "=?"

	durableColumns = len(checkedColumns) + len(countColumns) + 2 // number of columns in selectDurable
)

// checked returns the fields that the checksum covers.
func (d *durable) checked() []*int64 {
	return []*int64{
		(*int64)(&d.promised), (*int64)(&d.served), (*int64)(&d.compact), (*int64)(&d.purged),
		(*int64)(&d.logged.first), (*int64)(&d.logged.pos.Epoch), (*int64)(&d.logged.pos.Revision),
		&d.ownerSum, &d.lineageSum, &d.changes, &d.EpochBlocks, &d.LeaseBlocks, &d.Slack,
	}
}

// counts returns the fields that the checksum can't cover, because an earlier version's downgrade changes or drops
// their columns without incrementing start_count. They are verified in other ways: d.KeyBlocks is compared with the key
// table, and d.Slack has a checksummed copy.
func (d *durable) counts() []*int64 { return []*int64{&d.KeyBlocks, &d.Slack} }

func (d *durable) checksum() int64 {
	b := make([]byte, 0, 8*len(checkedColumns))
	for _, field := range d.checked() {
		b = binary.LittleEndian.AppendUint64(b, uint64(*field))
	}
	return sumOf(b)
}

func sumOf(b []byte) int64 { return int64(crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))) }

// parseDurable parses a row of selectDurable or selectChecked without verifying it.
func parseDurable(row []int64) (d durable, checksum int64) {
	var last kvbase.Pos
	fields := slices.Concat(d.checked(), []*int64{&checksum}, d.counts(), []*int64{(*int64)(&last), (*int64)(&d.tail.Epoch)})
	for i, v := range row {
		*fields[i] = v
	}
	d.tail.Revision = last.Revision()
	return d, checksum
}

// durableOf is like parseDurable, but fails if the row doesn't match its checksum.
func durableOf(row []int64) (durable, error) {
	d, checksum := parseDurable(row)
	if checksum != d.checksum() {
		return durable{}, &block.DamageError{What: "the table meta doesn't match its checksum"}
	}
	return d, nil
}

// readDurable reads the durable state through q, and verifies its checksum.
func readDurable(ctx context.Context, q sqlfile.Querier) (durable, error) {
	row, err := readInts(ctx, q, selectDurable, durableColumns)
	if err != nil {
		return durable{}, err
	}
	return durableOf(row)
}

func readInts(ctx context.Context, q sqlfile.Querier, query string, columns int) ([]int64, error) {
	row, dest := make([]int64, columns), make([]any, columns)
	for i := range row {
		dest[i] = &row[i]
	}
	if err := q.QueryRowContext(ctx, query).Scan(dest...); err != nil {
		return nil, sqlfile.Wrap("read the stored state", err)
	}
	return row, nil
}

// updateArgs returns the arguments of updateDurable.
func (d *durable) updateArgs() []driver.NamedValue {
	args := make([]driver.NamedValue, 0, durableColumns)
	for i, field := range slices.Concat(d.checked(), []*int64{new(d.checksum())}, d.counts()) {
		args = append(args, driver.NamedValue{Ordinal: i + 1, Value: *field})
	}
	return args
}

// readSums computes the expected values of durable.ownerSum and durable.lineageSum.
func readSums(ctx context.Context, q sqlfile.Querier) (ownerSum, lineageSum int64, err error) {
	var cluster, node, incarnation, starts string
	var seen []byte
	err = q.QueryRowContext(ctx, "SELECT cluster_id, node_id, incarnation, start_count FROM meta").Scan(&cluster, &node, &incarnation, &starts)
	if err == nil {
		seen, err = readLineage(ctx, q)
	}
	if err != nil {
		return 0, 0, sqlfile.Wrap("read the identity and the lineage", err)
	}
	return sumOf([]byte(strings.Join([]string{cluster, node, incarnation, starts}, "\x00"))), sumOf(seen), nil
}

func hasChecksumColumn(ctx context.Context, q sqlfile.Querier) (bool, error) {
	row, err := readInts(ctx, q, "SELECT count(*) FROM pragma_table_info('meta') WHERE name = 'checksum'", 1)
	return err == nil && row[0] > 0, err
}

// verifyMeta verifies the tables meta and lineage in a file of any schema. It returns false if they have no checksum.
func verifyMeta(ctx context.Context, q sqlfile.Querier) (verified bool, err error) {
	if there, err := hasChecksumColumn(ctx, q); !there {
		return false, err
	}
	row, err := readInts(ctx, q, selectChecked, len(checkedColumns))
	if err != nil || row[len(row)-1] == noChecksum {
		return false, err
	}
	d, err := durableOf(row)
	if err != nil {
		return false, err
	}
	ownerSum, lineageSum, err := readSums(ctx, q)
	if err == nil && (ownerSum != d.ownerSum || lineageSum != d.lineageSum) {
		err = &block.DamageError{What: "the node's identity or the table lineage doesn't match its checksum"}
	}
	return err == nil, err
}

// addChecksum computes meta's checksum from the current contents of the database, and stores it.
func addChecksum(ctx context.Context, c *sql.Conn) error {
	return sqlfile.Transaction(c, "store the checksum of meta", func(tx *sql.Tx) error {
		if err := addColumns(ctx, tx); err != nil {
			return err
		}
		row, err := readInts(ctx, tx, selectDurable, durableColumns)
		if err != nil {
			return err
		}
		d, _ := parseDurable(row)
		if d.ownerSum, d.lineageSum, err = readSums(ctx, tx); err != nil {
			return err
		}
		err = tx.QueryRowContext(ctx, "SELECT count(*) FILTER ("+block.EpochStarts.Where()+"), count(*) FILTER ("+block.LeaseRecords.Where()+
			") FROM key_blocks NOT INDEXED").Scan(&d.EpochBlocks, &d.LeaseBlocks)
		if err != nil {
			return err
		}
		var args []any
		for _, arg := range d.updateArgs() {
			args = append(args, arg.Value)
		}
		_, err = tx.Exec(updateDurable, args...)
		return err
	})
}

// addColumns adds addedColumns and the trigger, unless the file has them.
func addColumns(ctx context.Context, tx *sql.Tx) error {
	if there, err := hasChecksumColumn(ctx, tx); there || err != nil {
		return err
	}
	for _, column := range addedColumns {
		if _, err := tx.Exec("ALTER TABLE meta ADD COLUMN " + column + " INTEGER"); err != nil {
			return err
		}
	}
	_, err := tx.Exec(fmt.Sprintf(`UPDATE meta SET %s = 0;
		CREATE TRIGGER start_voids_checksum AFTER UPDATE OF start_count ON meta BEGIN UPDATE meta SET checksum = %d; END`,
		strings.Join(addedColumns, " = 0, "), int64(noChecksum)))
	return err
}
