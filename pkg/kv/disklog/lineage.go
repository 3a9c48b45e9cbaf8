package disklog

import (
	"context"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

// The table lineage holds the bucket state that the node last saw. It is in the SQLite file so that it has the same
// lifetime as the records. It is created on first use and doesn't affect the schema version: earlier versions ignore
// it.
const createLineage = "CREATE TABLE IF NOT EXISTS lineage (id INTEGER PRIMARY KEY CHECK (id = 1), seen BLOB NOT NULL)"

// SetLineage durably stores the bucket state that the node last saw. The log doesn't interpret the bytes.
func (l *Log) SetLineage(seen []byte) error {
	return l.db.write("store the lineage", func(w *writer, next *durable) error {
		next.lineageSum = sumOf(seen)
		if _, err := w.conn.ExecContext(context.Background(), createLineage); err != nil {
			return err
		}
		_, err := w.conn.ExecContext(context.Background(), "REPLACE INTO lineage VALUES (1, ?)", seen)
		return err
	})
}

// Lineage returns the bytes last stored by SetLineage, or nil.
func (l *Log) Lineage(ctx context.Context) (seen []byte, err error) {
	const op = "read the lineage"
	err = l.db.read(ctx, op, func(tx sqlfile.Querier) error {
		if seen, err = readLineage(ctx, tx); err != nil {
			return sqlfile.Wrap(op, err)
		}
		_, err := verifyMeta(ctx, tx)
		return err
	})
	return seen, err
}

func readLineage(ctx context.Context, q sqlfile.Querier) (seen []byte, err error) {
	var tables int
	err = q.QueryRowContext(ctx, "SELECT count(*) FROM sqlite_schema WHERE name = 'lineage'").Scan(&tables)
	if err == nil && tables > 0 {
		err = q.QueryRowContext(ctx, "SELECT seen FROM lineage").Scan(&seen)
	}
	return seen, err
}
