package mvcc

import (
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

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/kv/mvcc/block"
	"github.com/netsy-io/netsy/internal/kv/mvcc/schema"
	"github.com/netsy-io/netsy/internal/kv/mvcc/sqlfile"
	"github.com/netsy-io/netsy/internal/kv/rangedel"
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

func newEarlier(t *testing.T, records, size int) earlier {
	t.Helper()
	random := rand.New(rand.NewPCG(1, 2))
	recs := term(1, 1, record.Revision(records))
	for i := range recs[1:] {
		recs[i+1].Value, recs[i+1].Lease = randomBytes(random, size), int64(i%3)
	}
	recs[1].Value, recs[1].DEK, recs[1].CompactedAt, recs[1].ReplicatedAt = nil, 7, testNow, time.Unix(0, 0).UTC()
	deletion := record.Revision(len(recs) + 1)
	for i := range fewKeys {
		recs = append(recs, record.Record{
			Revision: deletion, Sub: int32(i), Epoch: 2, Key: fmt.Appendf(nil, "gone%05d", i), Deleted: true,
			CreateRevision: 1, PrevRevision: 1, CreatedAt: testNow, LeaderID: "n2",
		})
	}
	e := earlier{t.TempDir(), recs}
	onFile(t, e.dir, func(c *sql.Conn) error {
		return errors.Join(setJournal(c, "wal"), sqlfile.Transaction(c, "make", func(tx *sql.Tx) error {
			_, err := tx.Exec(schema.V1 + fmt.Sprintf(`PRAGMA application_id = %d; PRAGMA user_version = 2;
				INSERT INTO meta VALUES (1, 'test', 'n1', 'before', 4, 9, 8, 0, 0, 2, 1, 3);
				CREATE INDEX records_by_key ON records (key, pos, deleted); CREATE TABLE records_loading %s`, schema.ApplicationID, schema.RecordsV1))
			for _, r := range rangedel.Pack(recs, fewKeys) {
				err = errors.Join(err, schema.InsertRow(tx, "records", &r))
			}
			return err
		}))
	})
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
	if err := errors.Join(s.checkKeys(t.Context()), s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestUpgradeAndDowngrade(t *testing.T) {
	e := newEarlier(t, schema.StepBytes*5/4/2100, 2100)
	path := filepath.Join(e.dir, dbName)
	before := len(readFile(t, path))
	if converted, err := Downgrade(ctx, e.dir, quietly); converted || err != nil {
		t.Fatal(converted, err)
	}
	e.check(t)
	if after := len(readFile(t, path)); after > before || schemaOf(t, e.dir) != schema.Version {
		t.Errorf("the file had %d bytes, and has %d", before, after)
	}
	if converted, err := Downgrade(ctx, e.dir, quietly); !converted || err != nil {
		t.Fatal(converted, err)
	}
	var tables string
	var rows, columns int
	onFile(t, e.dir, func(c *sql.Conn) error {
		return errors.Join(quickCheck(ctx, c), c.QueryRowContext(ctx, `SELECT group_concat(name ORDER BY name), (SELECT count(*) FROM records),
			(SELECT count(*) FROM pragma_table_info('meta')) FROM sqlite_schema`).Scan(&tables, &rows, &columns))
	})
	if schemaOf(t, e.dir) != 1 || tables != "meta,records" || rows != len(e.records) || columns != 12 {
		t.Errorf("tables %s, %d rows of %d, %d columns of meta", tables, rows, len(e.records), columns)
	}
	estimate := int64(0)
	for _, r := range e.records {
		estimate += schema.SpaceOfRow(r.Size() + len(r.LeaderID))
	}
	if size := int64(len(readFile(t, path))); estimate < size*95/100 || estimate > size*11/10 {
		t.Errorf("the file has %d bytes, and %d were expected", size, estimate)
	}
	e.check(t)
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
	if _, err := Downgrade(ctx, begin(t).dir, quietly); !errors.Is(err, ErrLocked) {
		t.Errorf("a running node's directory: %v", err)
	}
	if _, err := Downgrade(ctx, t.TempDir(), quietly); !errors.Is(err, errNoDatabase) {
		t.Errorf("an empty directory: %v", err)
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

// Both Open and Downgrade finish a conversion that was interrupted after any of its transactions.
func TestInterruptedConversion(t *testing.T) {
	testutil.Heavy(t)
	e := newEarlier(t, block.PieceRecords+100, 20) // a downgrade takes two steps
	e.check(t)
	stepped := func(convert func(schema.Converter, context.Context) error, steps int) (finished bool) {
		onFile(t, e.dir, func(c *sql.Conn) error {
			err := convert(newConverter(c, e.dir, quietly), endsAfter{context.Background(), &steps})
			if finished = err == nil; errors.Is(err, context.Canceled) {
				return nil
			}
			return err
		})
		return finished
	}
	downgrade := func() {
		if _, err := Downgrade(ctx, e.dir, quietly); err != nil || schemaOf(t, e.dir) != 1 {
			t.Fatal(err)
		}
	}
	up := func(c schema.Converter, ctx context.Context) error { return c.Upgrade(ctx, 1) }
	down := func(c schema.Converter, ctx context.Context) error {
		return errors.Join(c.BeginDowngrade(context.Background()), c.FinishDowngrade(ctx))
	}
	for steps, finished := 0, false; !finished; steps++ {
		for _, thenDown := range []bool{false, true} {
			downgrade()
			finished = stepped(up, steps)
			if thenDown {
				downgrade()
			}
			e.check(t)
			finished = stepped(down, steps) && finished
			if !finished && steps < 3 && schemaOf(t, e.dir) != schema.Version {
				t.Fatal("an earlier version would open half a file")
			}
			if thenDown {
				downgrade()
			}
			e.check(t)
		}
	}
}

const convertEnv = "NETSY_MVCC_CONVERT_DIR"

// TestConvertingChild is not a test: it converts a directory up and down until it is killed.
func TestConvertingChild(t *testing.T) {
	dir := os.Getenv(convertEnv)
	if dir == "" {
		t.Skip("only run by TestKilledWhileConverting")
	}
	o := options(dir)
	o.Logger = hclog.New(&hclog.LoggerOptions{Output: os.Stdout})
	for {
		s, err := Open(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		s.Close()
		if _, err := Downgrade(context.Background(), dir, func(_, _ record.Revision) { fmt.Println("to earlier versions") }); err != nil {
			t.Fatal(err)
		}
	}
}

func TestKilledWhileConverting(t *testing.T) {
	testutil.RealTime(t)
	e, random := newEarlier(t, schema.StepBytes*5/4/9000, 9000), rand.New(rand.NewPCG(1, 2))
	for round := range testutil.Effort(10) {
		if _, err := Downgrade(ctx, e.dir, quietly); err != nil {
			t.Fatal(err)
		}
		direction := []string{"this version's layout", "earlier versions"}[round%2]
		killChild(t, "TestConvertingChild", convertEnv, e.dir, func(line string) bool {
			if !strings.Contains(line, direction) {
				return false
			}
			time.Sleep(time.Duration(random.IntN(120)) * time.Millisecond)
			return true
		})
		e.check(t)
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
	if !reflect.DeepEqual(allRecords(t, s.Store), e.records) || schemaOf(t, e.dir) != 2 {
		t.Error("the records differ, or the original was converted")
	}
}
