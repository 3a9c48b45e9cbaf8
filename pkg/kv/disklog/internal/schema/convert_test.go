package schema

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestRoomToConvert(t *testing.T) {
	for _, c := range []struct {
		free, size int64
		ok         bool
	}{
		{convertRoom, 40 << 30, true}, {convertRoom - 1, 40 << 30, false}, {2 << 20, 1 << 20, true},
	} {
		if err := roomToConvert(c.free, c.size); errors.Is(err, sqlfile.ErrDisk) == c.ok {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// A file keeps its records on the way to schema 1 and back.
func TestRoundTrip(t *testing.T) {
	ctx := t.Context()
	db, err := sql.Open("sqlite3", ":memory:")
	testutil.Must(t, err)
	defer db.Close()
	conn, err := db.Conn(ctx)
	testutil.Must(t, err)
	defer conn.Close()
	testutil.Must(t, Create(conn))

	var want []*record.Record
	var counts block.Counts
	w, err := block.NewWriter(conn, block.Live)
	testutil.Must(t, err)
	for rev := record.Revision(1); rev <= 300; rev++ {
		r := record.Record{
			Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "key%d", rev), Value: bytes.Repeat([]byte("v"), 10*int(rev)),
			Created: true, CreateRevision: rev, Version: 1, Lease: int64(rev % 3), LeaderID: "n1",
		}
		_, err := w.Append(conn, &counts, []record.Record{r})
		testutil.Must(t, err)
		want = append(want, &r)
	}
	_, err = conn.ExecContext(ctx, `INSERT INTO meta (id, cluster_id, node_id, incarnation, start_count, key_block_count)
		VALUES (1, 'test', 'n1', 'first', 1, ?)`, counts.KeyBlocks)
	testutil.Must(t, err)

	c := Converter{
		Conn:      conn,
		FreeSpace: func() (int64, bool) { return 1 << 30, true },
		Progress:  func(_, _ record.Revision) {},
	}
	wantVersion := func(want int) {
		t.Helper()
		got, err := ReadVersion(ctx, conn)
		testutil.Must(t, err)
		testutil.Equal(t, "the schema", got, want)
	}
	_, err = conn.ExecContext(ctx, "CREATE TABLE "+RestoredTable+RecordsV1)
	testutil.Must(t, err)
	testutil.Must(t, c.finishDowngrade(ctx))
	wantVersion(1)
	testutil.Must(t, c.Upgrade(ctx, 1))
	wantVersion(Version)

	got, err := block.ReadPiece(ctx, conn, 1, kvbase.MaxRevision)
	testutil.Must(t, err)
	if !reflect.DeepEqual(got.Records, want) {
		t.Errorf("%d records are read that differ from the %d written", len(got.Records), len(want))
	}
}
