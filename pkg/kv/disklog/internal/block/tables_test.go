package block

import (
	"slices"
	"testing"
)

// Lookups of epoch starts, leases and positions don't scan the history.
func TestQueriesGoByTheIndexes(t *testing.T) {
	conn, keys := newFile(t), Live.Keys
	for _, c := range []struct {
		query string
		args  []any
		want  string
	}{
		{keys.SelectAll + EpochStarts.Where() + " ORDER BY id", nil, "SCAN key_blocks USING INDEX epoch_starts_1"},
		{keys.SelectAll + LeaseRecords.Where() + " ORDER BY id", nil, "SCAN key_blocks USING INDEX leases_1"},
		{keys.SelectFrom, []any{1}, "SEARCH key_blocks USING INTEGER PRIMARY KEY (rowid>?)"},
	} {
		var plan []string
		rows, err := conn.QueryContext(t.Context(), "EXPLAIN QUERY PLAN "+c.query, c.args...)
		if err != nil {
			t.Fatal(err)
		}
		for rows.Next() {
			var a, b, c int
			var step string
			if err := rows.Scan(&a, &b, &c, &step); err != nil {
				t.Fatal(err)
			}
			plan = append(plan, step)
		}
		if err := rows.Close(); err != nil || !slices.Contains(plan, c.want) {
			t.Errorf("%s: %q, %v", c.query, plan, err)
		}
	}
}
