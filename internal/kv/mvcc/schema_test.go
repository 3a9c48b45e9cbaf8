package mvcc

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/record"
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

// TestIndexOfFormerVersions: a file loses the indexes that only former versions need, and is good otherwise.
func TestIndexOfFormerVersions(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := s.AppendLogged(t.Context(), term(1, 1, 5)); err != nil {
		t.Fatal(err)
	}
	for _, q := range []string{"DROP INDEX epoch_starts_1", "DROP INDEX later_keys_2", "DROP INDEX leases_3", "DROP INDEX deletions_4", "CREATE INDEX records_by_key ON records (key, pos, deleted)",
		"CREATE INDEX later_keys_2 ON records (key) WHERE pos & 1048575 > 0"} {
		s.tamper(t, q)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time nothing is to be done
		s = openDir(t, dir)
		var names string
		err := s.readDB.QueryRow("SELECT group_concat(name) FROM sqlite_schema WHERE type = 'index'").Scan(&names)
		if err != nil || names != "epoch_starts_1,later_keys_2,leases_3,deletions_4" {
			t.Fatal(names, err)
		}
		var former int
		if err := s.readDB.QueryRow("SELECT count(*) FROM sqlite_schema WHERE type = 'index' AND sql NOT LIKE '% WHERE key %' AND sql NOT LIKE '%deleted = 0'").Scan(&former); err != nil || former != 0 {
			t.Fatal(former, err)
		}
		if starts, err := s.EpochStarts(t.Context()); err != nil || len(starts) != 1 || len(revisions(t, s)) != 5 {
			t.Fatal(starts, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestQueriesGoByTheIndexes: the epoch starts are found without going through the history, and a
// key's record without going through its revision.
func TestQueriesGoByTheIndexes(t *testing.T) {
	if want := fmt.Sprintf("key = X'%X'", record.EpochStartKey); isEpochStart != want {
		t.Fatalf("%s, want %s", isEpochStart, want)
	}
	s := openDir(t, t.TempDir())
	starts := "SELECT pos, epoch FROM records WHERE " + isEpochStart + " ORDER BY pos"
	const keyAt = "SEARCH records USING COVERING INDEX later_keys_2 (key=? AND rowid>? AND rowid<?)"
	for _, c := range []struct {
		query string
		args  []any
		want  string
	}{
		{starts, nil, "SCAN records USING INDEX epoch_starts_1"},
		{starts + " DESC LIMIT 1", nil, "SCAN records USING INDEX epoch_starts_1"},
		{selectRecordAt, []any{[]byte("k"), 1}, keyAt},
		{selectSpan, []any{1, 2}, keyAt},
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
