package etcdsnap

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	bolt "go.etcd.io/bbolt"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// walEntry is a WAL's record of a Raft entry with an empty request in the given field: 4 is a put, 3 a read.
func walEntry(index, request byte) []byte {
	rec := []byte{1 << 3, 2, 3<<3 | 2, 6, 3 << 3, index, 4<<3 | 2, 2, request<<3 | 2, 0}
	return slices.Concat(binary.LittleEndian.AppendUint64(nil, 0x86<<56|10), rec, make([]byte, 6))
}

func TestPendingWrites(t *testing.T) {
	wal := slices.Concat(walEntry(1, 4), walEntry(2, 4), walEntry(3, 4), walEntry(4, 4), walEntry(3, 3))
	if got, err := appendPending(nil, append(wal, make([]byte, 64)...), 1); err != nil || !slices.Equal(got, []uint64{2}) {
		t.Errorf("%v, %v; want only the put that is neither applied nor replaced", got, err)
	}
	if _, err := appendPending(nil, wal[:len(wal)-9], 9); err == nil {
		t.Error("a WAL that is cut off counts as applied")
	}
}

func TestRequestsOfOlderEtcds(t *testing.T) {
	const (
		v2Sync      = "\x08\x01\x12\x04SYNC\x1a\x00\x22\x00\x28\x00" // its empty value is in the field of v3's put
		putByLatin1 = "\x22\x00\xa2\x06\x03\x12\x01\xe4"             // the header names the user
	)
	testutil.Equal(t, "a sync of the v2 API is a write", isWrite([]byte(v2Sync)), false)
	testutil.Equal(t, "a put by a user whose name isn't UTF-8 is a write", isWrite([]byte(putByLatin1)), true)
}

func TestOlderVersionsAreExplained(t *testing.T) {
	for version, want := range map[string]struct{ v2, cleanStop bool }{"3.4.0": {true, true}, "3.5.0": {v2: true}, "3.6.0": {}} {
		dir := t.TempDir()
		check(t, os.CopyFS(dir, fstest.MapFS{"snap/db": {}, "wal/0.wal": {Data: walEntry(1, 4)}}))
		path := filepath.Join(dir, "snap", "db")
		db, err := bolt.Open(path, 0o600, nil)
		check(t, err)
		check(t, db.Update(func(tx *bolt.Tx) error {
			for _, name := range []string{"key", "meta", "cluster"} {
				_, err := tx.CreateBucket([]byte(name))
				check(t, err)
			}
			return tx.Bucket([]byte("cluster")).Put([]byte("clusterVersion"), []byte(version))
		}))
		check(t, db.Close())
		f, err := Open(t.Context(), path, OpenOptions{SkipHash: true})
		check(t, err)
		defer f.Close()
		_, err = f.CheckMember(t.Context(), path)
		wantError(t, err, ErrBehindWAL)
		testutil.Equal(t, version+": the note on a clean stop", strings.Contains(err.Error(), "clean stop"), want.cleanStop)
		testutil.Equal(t, version+": the warning about v2", len(f.LeftOut()) > 0, want.v2)
	}
}

func FuzzWAL(f *testing.F) {
	f.Add(slices.Concat(walEntry(2, 4), walEntry(3, 4)))
	f.Fuzz(func(t *testing.T, wal []byte) {
		if got, _ := appendPending(nil, wal, 2); !slices.IsSorted(got) || len(got) > 0 && got[0] <= 2 {
			t.Errorf("pending: %v", got)
		}
	})
}
