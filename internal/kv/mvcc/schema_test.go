package mvcc

import (
	"errors"
	"slices"
	"testing"
)

func TestForeignAndNewerFilesAreRefused(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	s.tamper(t, "PRAGMA user_version = 99")
	s.Close()
	if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrNewerSchema) {
		t.Fatal(err)
	}
	dir = t.TempDir()
	s = openDir(t, dir)
	s.tamper(t, "PRAGMA application_id = 1")
	s.Close()
	if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

// Lookups of epoch starts, leases and positions don't scan the history.
func TestQueriesGoByTheIndexes(t *testing.T) {
	s, keys := openDir(t, t.TempDir()), liveTables.keys
	for _, c := range []struct {
		query string
		args  []any
		want  string
	}{
		{keys.selectAll + epochStarts.where() + " ORDER BY id", nil, "SCAN key_blocks USING INDEX epoch_starts_1"},
		{keys.selectAll + leaseRecords.where() + " ORDER BY id", nil, "SCAN key_blocks USING INDEX leases_1"},
		{keys.selectFrom, []any{1}, "SEARCH key_blocks USING INTEGER PRIMARY KEY (rowid>?)"},
	} {
		var plan []string
		rows, err := s.readDB.Query("EXPLAIN QUERY PLAN "+c.query, c.args...)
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
