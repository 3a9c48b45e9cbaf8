package disklog

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"hash/crc64"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

// Salvaged is a private copy of a node's data directory, opened as a Log.
type Salvaged struct {
	*Log
	ClusterID, NodeID string
	Damage            string // why the database is known to be damaged, or empty
}

// Salvage copies the database files of a data directory into a new subdirectory of temp, and opens the copy. It neither
// modifies nor locks the original, because opening the original would replay its WAL and increment its start count. The
// node may even be running, as long as it doesn't write. Close removes the copy.
func Salvage(ctx context.Context, from, temp string) (_ *Salvaged, err error) {
	dir, err := os.MkdirTemp(temp, "netsy-salvage-")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	if err := copyDatabase(ctx, from, dir); err != nil {
		return nil, err
	}
	s := &Salvaged{}
	noteLoss := func(cause string) { s.Damage = cmp.Or(s.Damage, cause+", so the last writes are missing") }
	if _, err := checkWAL(ctx, filepath.Join(dir, dbName)); errors.Is(err, ErrCorrupt) {
		noteLoss("SQLite's log is damaged")
	}
	// Only a clean stop moves all of the WAL to the database. Without the lock file's watermark, nothing shows that it did.
	unproven := absent(filepath.Join(dir, dbName+"-wal")) && absent(filepath.Join(dir, lockName))
	if err := s.readIdentity(ctx, dir); err != nil {
		return nil, err
	}
	if s.Log, err = Open(ctx, Options{Dir: dir, ClusterID: s.ClusterID, NodeID: s.NodeID, acceptLoss: noteLoss}); err != nil {
		return nil, err
	}
	if unproven {
		s.Damage = cmp.Or(s.Damage, "the files "+dbName+"-wal and "+lockName+" are absent, so the last writes are missing unless the node stopped cleanly")
	}
	if note, err := os.ReadFile(filepath.Join(from, dbName+markedCorrupt)); err == nil {
		if of, why, _ := strings.Cut(string(note), "\n"); of == s.Incarnation() {
			s.Damage = why
		}
	}
	return s, nil
}

// Close closes the copy, and removes it.
func (s *Salvaged) Close() error { return errors.Join(s.Log.Close(), os.RemoveAll(s.Dir())) }

var errNoDatabase = errors.New("there is no " + dbName + " in it: name the directory that the node has as --data-dir")

// copyAttempts limits the attempts to copy a database that its node is writing to.
const copyAttempts = 3

// copyDatabase copies the database with its WAL, its journals and its watermark. If a second read finds the same bytes, the copy is
// crash-consistent, and SQLite can recover it.
func copyDatabase(ctx context.Context, from, to string) error {
	if absent(filepath.Join(from, dbName)) {
		return errNoDatabase
	}
	for range copyAttempts {
		copied, err := readDatabase(ctx, from, to)
		if err != nil {
			return err
		}
		if again, err := readDatabase(ctx, from, ""); err != nil || maps.Equal(copied, again) {
			return err
		}
	}
	return errors.New("its node keeps writing to it: stop the node first")
}

// readDatabase returns the checksums of the database files in the source directory. If a destination directory is
// given, it also copies the files there.
func readDatabase(ctx context.Context, from, to string) (map[string]uint64, error) {
	sums := map[string]uint64{}
	for _, name := range []string{lockName, dbName, dbName + "-wal", dbName + "-journal", dbName + journalSuffix} {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		sum, err := readFileInto(filepath.Join(from, name), to)
		switch {
		case errors.Is(err, fs.ErrNotExist) && to != "": // an earlier attempt may have copied the file
			err = os.RemoveAll(filepath.Join(to, name))
		case errors.Is(err, fs.ErrNotExist):
			err = nil
		default:
			sums[name] = sum
		}
		if err != nil {
			return nil, err
		}
	}
	return sums, nil
}

// readFileInto returns the checksum of a file, and copies the file into dir unless that is empty.
func readFileInto(path, dir string) (_ uint64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	var w io.Writer = sum
	if dir != "" {
		copied, createErr := os.Create(filepath.Join(dir, filepath.Base(path)))
		if createErr != nil {
			return 0, createErr
		}
		defer func() { err = errors.Join(err, copied.Close()) }()
		w = io.MultiWriter(sum, copied)
	}
	_, err = io.Copy(w, f)
	return sum.Sum64(), err
}

func absent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// readIdentity sets the cluster and node that own the database in dir.
func (s *Salvaged) readIdentity(ctx context.Context, dir string) error {
	path, err := filepath.Abs(filepath.Join(dir, dbName))
	if err != nil {
		return err
	}
	db, err := sql.Open("sqlite3", sqlfile.DSN(path, true))
	if err == nil {
		err = db.QueryRowContext(ctx, "SELECT cluster_id, node_id FROM meta").Scan(&s.ClusterID, &s.NodeID)
		err = errors.Join(err, sqlfile.CloseDB(db))
	}
	if err != nil {
		return sqlfile.Wrap("read identity", err)
	}
	return nil
}
