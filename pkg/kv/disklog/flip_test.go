package disklog

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

const walName, journalName = dbName + "-wal", dbName + journalSuffix

func noErrors(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// image holds the files of a data directory. An image of an open store matches the files that a killed process leaves.
type image map[string][]byte

func imageOf(t *testing.T, dir string) image {
	im := image{}
	for _, name := range []string{dbName, walName, journalName, lockName} {
		if b, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			im[name] = b
		}
	}
	if wal := im[walName]; wal != nil { // cut off the zeros and stale frames after the WAL's end
		im[walName] = wal[:bytes.LastIndex(wal, wal[16:24])-8+frameHeaderSize+pageSizeOf(filepath.Join(dir, dbName))]
	}
	return im
}

func (im image) flipped(name string, bit int) image {
	im = maps.Clone(im)
	im[name] = slices.Clone(im[name])
	im[name][bit/8] ^= 1 << (bit % 8)
	return im
}

func (im image) writeTo(t *testing.T, dir string) {
	noErrors(t, os.RemoveAll(dir), os.Mkdir(dir, 0o700))
	for name, b := range im {
		write(t, filepath.Join(dir, name), b)
	}
}

func (im image) open(t *testing.T, dir string) (*Log, error) {
	im.writeTo(t, dir)
	return Open(ctx, options(dir))
}

// wellUsed returns a store with several epochs, leases, a lineage and a compaction. Its last commits are only in the WAL.
func wellUsed(t *testing.T) *begun {
	b := begin(t)
	withoutPurger(b.Log)
	for round := range 6 {
		b.term(t, record.Epoch(round+2))
		recs := []record.Record{b.w.grantLease(int64(round + 1))}
		for i := range 30 {
			recs = append(recs, b.w.put(strconv.Itoa(round*20+i)+strings.Repeat("k", 150), strings.Repeat("v", 9*i)))
		}
		b.commit(t, recs...)
		b.del(t, string(recs[3].Key))
		if round == 2 {
			b.SetLogged(1, b.Tail())
			noErrors(t, b.Compact(ctx, b.Tail().Revision), b.SetLineage([]byte(`{"id":"history"}`)))
			purgeAll(t, b.Log)
		}
		if round == 4 {
			noErrors(t, b.db.checkpoint(ctx))
		}
	}
	b.put(t, "last", "write")
	return b
}

// questions lists every query that a node makes of its log.
var questions = map[string]func(*served) (any, error){
	"promises": func(s *served) (any, error) {
		first, logged, _ := s.Logged()
		return []any{s.Incarnation(), s.ElectionState(), s.CompactRevision(), first, logged}, nil
	},
	"lineage": func(s *served) (any, error) { return s.Lineage(ctx) },
	"epochs":  func(s *served) (any, error) { return s.EpochStarts(ctx) },
	"leases": func(s *served) (any, error) {
		leases, _, err := s.Leases(ctx)
		slices.SortFunc(leases, func(a, b record.Lease) int { return int(a.ID - b.ID) })
		return leases, err
	},
	"present": func(s *served) (any, error) { return s.describe(s.keys) },
	"past": func(s *served) (any, error) {
		past, err := s.keys.undone(s.Log, s.CompactRevision())
		if err != nil {
			return nil, err
		}
		return s.describe(past)
	},
	"events": func(s *served) (any, error) {
		var all []*mvccpb.Event
		err := s.Events(ctx, s.CompactRevision()+1, s.Tail().Revision, []byte{0}, []byte{0}, func(_ record.Revision, evs []*mvccpb.Event) error {
			all = append(all, evs...)
			return nil
		})
		return all, err
	},
	"records": func(s *served) (any, error) {
		var all []*record.Record
		err := s.Records(ctx, s.CompactRevision(), s.Tail().Revision, func(r *record.Record) error {
			all = append(all, r)
			return nil
		})
		return all, err
	},
	"last position": func(s *served) (any, error) { return s.PosAt(ctx, s.Tail().Revision) },
	"copy": func(s *served) (any, error) {
		c, err := s.Copy(ctx, 0)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		for all := []*record.Record{}; ; {
			switch r, err := c.Next(ctx); err {
			case nil:
				all = append(all, r)
			case io.EOF:
				return all, nil
			default:
				return nil, err
			}
		}
	},
}

// served is a log whose state a node has built and published.
type served struct {
	*Log
	keys *mapState
}

func publishAll(l *Log) (*served, error) {
	keys, err := stateAt(l, l.Tail().Revision)
	return &served{l, keys}, errors.Join(err, l.Publish(l.Tail().Revision))
}

// describe returns all that a client could read of a state.
func (s *served) describe(state *mapState) (any, error) {
	values, err := state.values(ctx, s.Log, kvbase.Reading{})
	return []any{state.keys, values}, err
}

// Whichever bit of the data directory is flipped, each query returns the right result or an error. The queries cover
// the promises and the tail, so one incarnation never reuses an epoch or a revision. RAPID_SEED chooses the bits.
func TestNoFlippedBitIsServed(t *testing.T) {
	testutil.Heavy(t)
	b, dir := journaled(t), filepath.Join(t.TempDir(), "data")
	killed := imageOf(t, b.db.dir)
	frames := frameOffsets(t, b.Log, killed)
	noErrors(t, b.Close())
	stopped, page := imageOf(t, b.db.dir), pageSizeOf(filepath.Join(b.db.dir, dbName))
	want := answers(t, openDir(t, b.db.dir))
	atRest := func(im image, name string) func(int) (*served, error) {
		return func(bit int) (*served, error) {
			s, err := im.flipped(name, bit).open(t, dir)
			if err != nil {
				return nil, err
			}
			return publishAll(s)
		}
	}
	inUse := func(bit int) (*served, error) {
		l, err := stopped.open(t, dir)
		noErrors(t, err)
		s, err := publishAll(withoutPurger(l))
		noErrors(t, err, s.db.checkpoint(ctx))
		s.db.readDB.SetMaxIdleConns(0) // closing the connections drops their page caches
		s.db.readDB.SetMaxIdleConns(readers)
		path := filepath.Join(dir, dbName)
		write(t, path, image{dbName: readFile(t, path)}.flipped(dbName, bit)[dbName])
		return s, nil
	}
	seed, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64)
	if os.Getenv("RAPID_SEED") == "0" {
		seed = rand.Uint64()
	}
	for _, c := range []struct {
		name       string
		size, unit int
		open       func(bit int) (*served, error)
	}{
		{"file of a stopped node", len(stopped[dbName]), page, atRest(stopped, dbName)},
		{"file of a killed node", len(killed[dbName]), page, atRest(killed, dbName)},
		{"WAL", len(killed[walName]), frameHeaderSize + page, atRest(killed, walName)},
		{"journal", frames[len(frames)-1] + 512, 512, atRest(killed, journalName)},
		{"file in use", len(stopped[dbName]), page, inUse},
	} {
		random, refused := rand.New(rand.NewPCG(seed, 2)), 0
		for range testutil.Effort(200) {
			// SQLite's own structures, and the small tables and indexes, are at the two ends of a page.
			within := []int{random.IntN(16), random.IntN(64), random.IntN(c.unit), c.unit - 1 - random.IntN(64)}[random.IntN(4)]
			bit := 8*(random.IntN(c.size/c.unit)*c.unit+within) + random.IntN(8)
			where := fmt.Sprintf("%s, seed %d, bit %d of byte %d of page %d", c.name, seed, bit%8, within, bit/8/c.unit+1)
			answered := func(err error) bool {
				inHeader := bit/8 < 100 // a flip there can mean "read-only" or "newer schema"
				if err != nil && !errors.Is(err, ErrCorrupt) && !inHeader {
					t.Errorf("%s: not called damage: %v", where, err)
				}
				if err != nil {
					refused++
				}
				return err == nil
			}
			s, err := c.open(bit)
			if answered(err) {
				for name, ask := range questions {
					if got, err := ask(s); answered(err) && !reflect.DeepEqual(got, want[name]) {
						t.Errorf("%s: wrong answer about %s", where, name)
					}
				}
			}
			if s != nil {
				s.Close()
			}
		}
		if refused == 0 {
			t.Errorf("%s: no damage was found", c.name)
		}
	}
}

func TestEachColumnOfMetaIsChecked(t *testing.T) {
	b := wellUsed(t)
	noErrors(t, b.Close())
	im := imageOf(t, b.db.dir)
	damages := []string{"UPDATE lineage SET seen = 'x'", "DROP TABLE lineage", "DELETE FROM meta",
		"UPDATE journal SET salt = salt + 1", "DELETE FROM journal"}
	for _, column := range slices.Concat(checkedColumns, []string{"cluster_id", "node_id", "incarnation", "start_count", "key_block_count", "slack"}) {
		damages = append(damages, fmt.Sprintf("UPDATE meta SET %s = %[1]s + 1", column))
	}
	for _, damage := range damages {
		write(t, filepath.Join(b.db.dir, dbName), im[dbName])
		runSQL(t, b.db.dir, "DROP TRIGGER start_voids_checksum;"+damage)
		if _, err := Open(ctx, options(b.db.dir)); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("%s: %v", damage, err)
		}
	}
}

func runSQL(t *testing.T, dir, statements string) {
	db, err := sql.Open("sqlite3", sqlfile.DSN(filepath.Join(dir, dbName), true))
	noErrors(t, err)
	_, err = db.Exec(statements)
	noErrors(t, err, db.Close())
}

func TestLeaseIndexThatLacksABlock(t *testing.T) {
	b := wellUsed(t)
	var root int
	noErrors(t, b.db.readDB.QueryRow("SELECT rootpage FROM sqlite_schema WHERE name GLOB 'leases_*'").Scan(&root), b.db.checkpoint(ctx))
	path := filepath.Join(b.db.dir, dbName)
	file := readFile(t, path)
	file[(root-1)*pageSizeOf(path)+4]-- // the page's cell count
	write(t, path, file)
	b.db.readDB.SetMaxIdleConns(0)
	if leases, _, err := b.Leases(ctx); !errors.Is(err, ErrCorrupt) {
		t.Errorf("in use: %d leases, %v", len(leases), err)
	}
	noErrors(t, b.Close())
	if _, err := Open(ctx, options(b.db.dir)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("at the start: %v", err)
	}
}

// An earlier version updates neither the checksum nor the watermark.
func TestEarlierVersionInBetweenIsNoDamage(t *testing.T) {
	b := wellUsed(t)
	noErrors(t, b.Close())
	noErrors(t, os.Remove(filepath.Join(b.db.dir, journalName))) // those versions have none
	runSQL(t, b.db.dir, `UPDATE meta SET start_count = start_count + 1;
		UPDATE meta SET promised = 99, key_block_count = key_block_count - 1; REPLACE INTO lineage VALUES (1, 'later');
		DELETE FROM key_blocks WHERE id = (SELECT max(id) FROM key_blocks)`)
	s := openDir(t, b.db.dir)
	if s.ElectionState().Promised != 99 || s.Incarnation() != b.Incarnation() {
		t.Error(s.ElectionState())
	}
	if verified, err := verifyMeta(ctx, s.db.readDB); !verified {
		t.Error("the checksum has not come back: ", err)
	}
}

// A power cut loses the watermark. Damage must then be detected in the WAL itself, and a torn last commit must not
// count as damage.
func TestDamagedWALAfterAPowerCut(t *testing.T) {
	b, dir := wellUsed(t), t.TempDir()
	synced := len(imageOf(t, b.db.dir)[walName])
	b.put(t, "next to last", "write")
	torn := len(imageOf(t, b.db.dir)[walName])
	b.put(t, "torn", testutil.Incompressible(50_000))
	im := imageOf(t, b.db.dir)
	delete(im, lockName)
	clear(im[journalName]) // it would make up for the torn commit
	for at := 0; at < synced; at += 3 + at/4 {
		damaged := im.flipped(walName, 8*at)
		if _, err := damaged.open(t, dir); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("byte %d: %v", at, err)
		}
		if !bytes.Equal(readFile(t, filepath.Join(dir, walName)), damaged[walName]) {
			t.Fatal("the damaged WAL was changed")
		}
	}
	salvaged, err := Salvage(ctx, dir, t.TempDir())
	noErrors(t, err)
	if noErrors(t, salvaged.Close()); salvaged.Damage == "" {
		t.Error("the salvaged copy seems whole")
	}
	s, err := im.flipped(walName, 8*(torn+100)).open(t, dir)
	noErrors(t, err)
	if noErrors(t, s.Close()); s.Tail().Revision != b.Tail().Revision-1 {
		t.Error(s.Tail())
	}
}

func FuzzHidesCommits(f *testing.F) {
	f.Add(make([]byte, 200), uint8(8))
	f.Fuzz(func(t *testing.T, wal []byte, pageSize uint8) {
		hides, err := hidesCommits(bytes.NewReader(wal), int(pageSize))
		if err != nil || hides && len(wal) < walHeaderSize+2*(frameHeaderSize+int(pageSize)) {
			t.Fatal(hides, err)
		}
	})
}

func TestWatermarkProvesLoss(t *testing.T) {
	life := []watermark{ // successive watermarks of one database, including a truncation
		{start: 1, changes: 1, tail: 5}, {start: 1, changes: 1, tail: 6}, {start: 1, changes: 2, tail: 3}, {start: 1, changes: 3, tail: 3},
		{start: 2, changes: 0, tail: 2},
	}
	for i, mark := range life {
		for j, db := range life {
			if mark.provesLoss(db, true) != (i > j) || mark.provesLoss(db, false) != (i > j && mark.start == db.start) {
				t.Errorf("watermark %d, database %d", i, j)
			}
			if db.incarnation++; mark.provesLoss(db, true) {
				t.Errorf("watermark %d counts for another incarnation", i)
			}
		}
	}
}

func TestCommittedRecordsThatAreSetAsideAreCounted(t *testing.T) {
	s := copyOf(t, term(1, 1, 9))
	publishAt(t, s, 6)
	s.NotePublished()
	s = reopen(t, reopen(t, s, s.db.dir), s.db.dir)
	for _, step := range [][2]int64{{6, 0}, {4, 2}} {
		if noErrors(t, s.TruncateAfter(ctx, record.Revision(step[0]))); s.CommittedSetAside() != step[1] {
			t.Errorf("%d after revision %d", s.CommittedSetAside(), step[0])
		}
	}
}

func TestOnlyTheOwnerReadsTheFiles(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		s := openDir(t, dir)
		for _, name := range []string{dbName, walName, journalName} {
			info, err := os.Stat(filepath.Join(dir, name))
			if noErrors(t, err); info.Mode() != 0o600 {
				t.Errorf("%s has mode %v", name, info.Mode())
			}
		}
		noErrors(t, s.Close(), os.Chmod(filepath.Join(dir, dbName), 0o644)) // as earlier versions left it
		noErrors(t, os.Chmod(filepath.Join(dir, journalName), 0o660))       // as a volume with an fsGroup does
	}
}
