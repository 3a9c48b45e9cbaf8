package disklog

import (
	"bytes"
	"compress/gzip"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// onFile runs fn on the SQLite file of a directory that no store has open.
func onFile(t *testing.T, dir string, fn func(*sql.Conn) error) {
	t.Helper()
	db, err := sql.Open("sqlite3", sqlfile.DSN(filepath.Join(dir, dbName), true))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(fn(conn), conn.Close(), db.Close()); err != nil {
		t.Fatal(err)
	}
}

func quietly(_, _ record.Revision) {}

func schemaOf(t *testing.T, dir string) (version int) {
	t.Helper()
	onFile(t, dir, func(c *sql.Conn) (err error) {
		version, err = schema.ReadVersion(t.Context(), c)
		return err
	})
	return version
}

// earlier is a schema 2 data directory with a large deletion, an index from the first release and an unfinished load.
type earlier struct {
	dir     string
	records []record.Record
}

// earlierRecords must keep returning the same records, because the files in testdata hold them.
func earlierRecords(records, size int) []record.Record {
	random := rand.New(rand.NewPCG(1, 2))
	recs := term(1, 1, record.Revision(records))
	for i := range recs[1:] {
		recs[i+1].Value, recs[i+1].Lease = randomBytes(random, size), int64(i%3)
	}
	recs[1].Value, recs[1].DEK, recs[1].CompactedAt, recs[1].ReplicatedAt = nil, 7, testNow, time.Unix(0, 0).UTC()
	recs[records-1].Value = bytes.Repeat([]byte("compressible"), 500)
	deletion := record.Revision(len(recs) + 1)
	for i := range fewKeys {
		recs = append(recs, record.Record{
			Revision: deletion, Sub: int32(i), Epoch: 2, Key: fmt.Appendf(nil, "gone%05d", i), Deleted: true,
			CreateRevision: 1, PrevRevision: 1, CreatedAt: testNow, LeaderID: "n2",
		})
	}
	return recs
}

func newEarlier(t *testing.T, records, size int) earlier {
	t.Helper()
	e := earlier{t.TempDir(), earlierRecords(records, size)}
	onFile(t, e.dir, func(c *sql.Conn) error {
		return errors.Join(setJournal(c, "wal"), sqlfile.Transaction(c, "make", func(tx *sql.Tx) error {
			_, err := tx.Exec(schema.V1 + fmt.Sprintf(`PRAGMA application_id = %d; PRAGMA user_version = 2;
				INSERT INTO meta VALUES (1, 'test', 'n1', 'before', 4, 9, 8, 0, 0, 2, 1, 3);
				CREATE INDEX records_by_key ON records (key, pos, deleted); CREATE TABLE records_loading %s`, schema.ApplicationID, schema.RecordsV1))
			for _, r := range rangedel.Pack(e.records, fewKeys) {
				err = errors.Join(err, schema.InsertRow(tx, "records", &r))
			}
			return err
		}))
	})
	return e
}

// halfDowngraded unpacks a file of testdata. Each was made from newEarlier(t, 1100, 20) by the store of 0.10.0, which
// opened it and began mvcc.Downgrade. That was stopped before it had moved a record, or after 1,000.
func halfDowngraded(t *testing.T, name string) earlier {
	t.Helper()
	e := earlier{t.TempDir(), earlierRecords(1100, 20)}
	database, err := gzip.NewReader(bytes.NewReader(readFile(t, filepath.Join("testdata", name))))
	testutil.Must(t, err)
	testutil.Must(t, fsutil.Replace(filepath.Join(e.dir, dbName), database, 0o600))
	return e
}

// check opens the directory, and verifies that it still has its original contents.
func (e earlier) check(t *testing.T) {
	t.Helper()
	s := openDir(t, e.dir)
	first, logged, _ := s.Logged()
	want := ElectionState{Promised: 9, Served: 8, Tail: e.records[len(e.records)-1].Pos()}
	if s.ElectionState() != want || s.Incarnation() != "before" || s.StartCount() < 5 || first != 2 || logged.Revision != 3 {
		t.Fatalf("%+v, start %d of %s, logged %v", s.ElectionState(), s.StartCount(), s.Incarnation(), logged)
	}
	if !reflect.DeepEqual(allRecords(t, s), e.records) {
		t.Fatal("the records differ")
	}
	if starts, err := s.EpochStarts(t.Context()); err != nil || len(starts) != 1 {
		t.Fatal(starts, err)
	}
	if err := errors.Join(s.db.checkKeys(t.Context()), s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestUpgrade(t *testing.T) {
	e := newEarlier(t, schema.StepBytes*5/4/2100, 2100)
	path := filepath.Join(e.dir, dbName)
	before := len(readFile(t, path))
	e.check(t)
	if after := len(readFile(t, path)); after > before || schemaOf(t, e.dir) != schema.Version {
		t.Errorf("the file had %d bytes, and has %d", before, after)
	}
}

func TestConversionRefuses(t *testing.T) {
	e := newEarlier(t, 50, 2100)
	o := options(e.dir)
	o.NodeID = "other"
	if _, err := Open(ctx, o); !errors.As(err, new(*IdentityError)) || schemaOf(t, e.dir) != 2 {
		t.Errorf("another node's directory: %v", err)
	}
	scribble(t, filepath.Join(e.dir, dbName))
	if _, err := Open(ctx, options(e.dir)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a damaged file: %v", err)
	}
}

// endsAfter is a context that is cancelled after a fixed number of calls to Err.
type endsAfter struct {
	context.Context
	left *int
}

func (c endsAfter) Err() error {
	if *c.left--; *c.left < 0 {
		return context.Canceled
	}
	return nil
}

// Open finishes a conversion that was interrupted after any of its transactions, also an earlier version's downgrade.
func TestInterruptedConversion(t *testing.T) {
	testutil.Heavy(t)
	for name, create := range map[string]func(*testing.T) earlier{
		"schema 2":          func(t *testing.T) earlier { return newEarlier(t, 1100, 20) },
		"downgrade begun":   func(t *testing.T) earlier { return halfDowngraded(t, "downgrade-begun.db.gz") },
		"downgrade halfway": func(t *testing.T) earlier { return halfDowngraded(t, "downgrade-halfway.db.gz") },
	} {
		t.Run(name, func(t *testing.T) {
			for steps, finished := 0, false; !finished; steps++ {
				e := create(t)
				finished = e.upgradeFor(t, steps)
				e.check(t)
			}
		})
	}
}

// upgradeFor converts the directory, and interrupts that after the given number of steps.
func (e earlier) upgradeFor(t *testing.T, steps int) (finished bool) {
	t.Helper()
	version := schemaOf(t, e.dir)
	var hasBlocks bool
	onFile(t, e.dir, func(c *sql.Conn) error {
		err := newConverter(c, e.dir, quietly).Upgrade(endsAfter{context.Background(), &steps}, version)
		if err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
		finished = err == nil
		hasBlocks, err = sqlfile.HasTable(ctx, c, "key_blocks")
		return err
	})
	if hasBlocks && schemaOf(t, e.dir) != schema.Version {
		t.Fatal("an earlier version would open half a file")
	}
	return finished
}

const convertEnv = "NETSY_MVCC_CONVERT_DIR"

// TestConvertingChild is not a test: it converts a directory, and waits to be killed.
func TestConvertingChild(t *testing.T) {
	dir := os.Getenv(convertEnv)
	if dir == "" {
		t.Skip("only run by TestKilledWhileConverting")
	}
	o := options(dir)
	o.Logger = hclog.New(&hclog.LoggerOptions{Output: os.Stdout})
	_, err := Open(context.Background(), o)
	testutil.Must(t, err)
	<-time.After(time.Minute)
}

func TestKilledWhileConverting(t *testing.T) {
	testutil.RealTime(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range testutil.Effort(5) {
		for _, e := range []earlier{newEarlier(t, schema.StepBytes*5/4/9000, 9000), halfDowngraded(t, "downgrade-begun.db.gz")} {
			killChild(t, "TestConvertingChild", convertEnv, e.dir, func(line string) bool {
				if !strings.Contains(line, "this version's layout") {
					return false
				}
				time.Sleep(time.Duration(random.IntN(120)) * time.Millisecond)
				return true
			})
			e.check(t)
		}
	}
}

// Salvage reads a directory of an earlier version without modifying it.
func TestSalvageOfAnEarlierSchema(t *testing.T) {
	e := newEarlier(t, 50, 2100)
	s, err := Salvage(ctx, e.dir, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if !reflect.DeepEqual(allRecords(t, s.Log), e.records) || schemaOf(t, e.dir) != 2 {
		t.Error("the records differ, or the original was converted")
	}
}
