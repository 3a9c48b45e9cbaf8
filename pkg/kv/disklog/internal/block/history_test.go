package block

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// newFile returns a connection to a new database with the live tables.
func newFile(t *testing.T) *sql.Conn {
	t.Helper()
	db, err := sql.Open("sqlite3", ":memory:")
	testutil.Must(t, err)
	t.Cleanup(func() { db.Close() })
	conn, err := db.Conn(t.Context())
	testutil.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	testutil.Must(t, Live.Create(conn))
	return conn
}

// appendPuts stores one put for each of the revisions from..to, with values around each size at which the packing changes.
func appendPuts(t *testing.T, conn *sql.Conn, counts *Counts, from, to record.Revision) []record.Record {
	t.Helper()
	random := rand.NewChaCha8([32]byte{byte(from)})
	sizes := []int{1, 300, 2000, Size, Size + OverflowSize, 32 << 10}
	var recs []record.Record
	for rev := from; rev <= to; rev++ {
		value := make([]byte, sizes[int(rev)%len(sizes)]+int(rev)%40)
		random.Read(value[:len(value)/(1+int(rev)%5/4)]) // every fifth value is half zeros, and so is compressed
		recs = append(recs, record.Record{
			Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "%0200d", rev*7919%1000), Value: value,
			Created: true, CreateRevision: rev, Version: 1, LeaderID: "n1",
		})
	}
	w, err := NewWriter(conn, Live)
	testutil.Must(t, err)
	_, err = w.Append(conn, counts, recs)
	testutil.Must(t, err)
	return recs
}

func readAll(t *testing.T, conn *sql.Conn) (all []record.Record, _ error) {
	r := NewReader(t.Context(), conn, Live)
	defer r.Close()
	err := r.Each(1, kvbase.MaxRevision, func(e *Entry) error {
		rec, err := r.Record(e)
		if err == nil {
			all = append(all, *rec)
		}
		return err
	})
	return all, err
}

func TestAppendReadAndRemove(t *testing.T) {
	conn := newFile(t)
	var counts Counts
	check := func(step string, want []record.Record) {
		t.Helper()
		got, err := readAll(t, conn)
		testutil.Must(t, err)
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("after %s, %d records are read that differ from the %d expected", step, len(got), len(want))
		}
		var rows int64
		testutil.Must(t, conn.QueryRowContext(t.Context(), "SELECT count(*) FROM key_blocks").Scan(&rows))
		testutil.Equal(t, "the count of key blocks after "+step, counts.KeyBlocks, rows)
	}

	want := appendPuts(t, conn, &counts, 1, 200)
	want = append(want, appendPuts(t, conn, &counts, 201, 600)...)
	check("two appends", want)

	testutil.Must(t, RemoveAfter(conn, &counts, kvbase.LastOf(450)))
	want = want[:450]
	check("a truncation", want)

	var gone []kvbase.Pos
	want = slices.DeleteFunc(want, func(r record.Record) bool {
		if r.Revision%3 == 0 {
			return false
		}
		gone = append(gone, kvbase.FirstOf(r.Revision))
		return true
	})
	for len(gone) > 0 {
		done, err := RemoveKeys(conn, &counts, gone, 0, 1)
		testutil.Must(t, err)
		gone = gone[done:]
	}
	check("a removal of keys", want)
}

func TestChangedColumnIsDamage(t *testing.T) {
	for _, table := range Live.Both() {
		for _, change := range []string{"last = last + 1", "epoch = epoch + 1", "kinds = 2", "checksum = checksum + 1", "data = substr(data, 2)"} {
			conn := newFile(t)
			appendPuts(t, conn, new(Counts), 1, 20)
			_, err := conn.ExecContext(t.Context(), "UPDATE "+table.Name+" SET "+change)
			testutil.Must(t, err)
			if _, err := readAll(t, conn); !errors.Is(err, sqlfile.ErrCorrupt) {
				t.Errorf("reading %s after %s: %v, want ErrCorrupt", table.Name, change, err)
			}
		}
	}
}
