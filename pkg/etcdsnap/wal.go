package etcdsnap

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// CheckMember checks whether a member's own database, opened from path, is up to date. etcd acknowledges a write once
// it is in the write-ahead log (WAL), and updates the database later. CheckMember returns ErrBehindWAL if the member's
// WAL has newer writes. Otherwise it returns human-readable warnings about data that the file may still lack.
func (f *File) CheckMember(ctx context.Context, path string) (doubts []string, err error) {
	if info, err := os.Stat(path); err != nil || hasHash(info.Size()) {
		return nil, err
	}
	var applied uint64
	err = f.view(func(tx *bolt.Tx) error {
		if v := tx.Bucket(bucketMeta).Get(metaConsistentIndex); len(v) == 8 {
			applied = binary.BigEndian.Uint64(v)
		}
		if b := tx.Bucket([]byte("members")); b != nil && b.Stats().KeyN > 1 {
			doubts = append(doubts, "the file is from one of several members, and lacks any writes that the others acknowledged after that one "+
				"had stopped: unless the clients were stopped first, import the file of the member that stopped last")
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(filepath.Dir(path), "..", "wal")
	pending, err := pendingInDir(ctx, dir, applied)
	const advice = "start etcd again, and import the file of `etcdctl snapshot save`; or, to do without the WAL, import a copy of " +
		"the database from another directory"
	switch {
	case errors.Is(err, fs.ErrNotExist):
		doubts = append(doubts, "there is no WAL next to the file: if etcd was killed, its last acknowledged writes may be missing")
	case errors.Is(err, errTornWAL):
		return nil, &Error{Class: ErrBehindWAL, At: dir, Err: fmt.Errorf("%w: %s", err, advice)}
	case err != nil:
		return nil, fmt.Errorf("etcdsnap: reading the WAL: %w", err)
	case len(pending) > 0 && f.olderThan(5):
		return nil, &Error{Class: ErrBehindWAL, At: dir, Err: fmt.Errorf("before 3.5, etcd's database doesn't show whether it has "+
			"the last requests (%d), which it does after a clean stop: %s", len(pending), advice)}
	case len(pending) > 0:
		return nil, &Error{Class: ErrBehindWAL, At: dir, Err: fmt.Errorf("writes that etcd may have acknowledged are only there (%d): %s", len(pending), advice)}
	}
	return doubts, nil
}

// HasServed reports whether etcd has run in a member's directory, as opposed to one that etcdutl snapshot restore has just
// made. That writes only entries of Raft's first term, and each election begins a later one.
func HasServed(ctx context.Context, memberDir string) (served bool, err error) {
	err = eachSegment(ctx, filepath.Join(memberDir, "wal"), func(segment []byte) error {
		return eachEntry(segment, func(e raftEntry) { served = served || e[entryTerm].number > 1 })
	})
	return served, err
}

// pendingInDir returns the Raft indexes of the writes in a WAL directory that come after the given applied index.
func pendingInDir(ctx context.Context, dir string, applied uint64) (pending []uint64, err error) {
	err = eachSegment(ctx, dir, func(segment []byte) (err error) {
		pending, err = appendPending(pending, segment, applied)
		return err
	})
	return pending, err
}

// appendPending continues pendingInDir with one WAL file.
func appendPending(pending []uint64, segment []byte, applied uint64) ([]uint64, error) {
	const normalEntry = 0
	err := eachEntry(segment, func(e raftEntry) {
		index := e[entryIndex].number
		kept, _ := slices.BinarySearch(pending, index) // a new leader's entry replaces all entries at or above its index
		pending = pending[:kept]
		if index > applied && e[entryType].number == normalEntry && isWrite(e[entryData].bytes) {
			pending = append(pending, index)
		}
	})
	if err != nil {
		return nil, err
	}
	return pending, nil
}

// eachSegment calls fn with the content of each file of a WAL directory, in log order.
func eachSegment(ctx context.Context, dir string, fn func(segment []byte) error) error {
	files, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		return err
	}
	for _, file := range files {
		if filepath.Ext(file.Name()) != ".wal" {
			continue
		}
		segment, err := os.ReadFile(filepath.Join(dir, file.Name())) // each WAL file is about 64 MB
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if err := fn(segment); err != nil {
			return err
		}
	}
	return nil
}

var errTornWAL = errors.New("the WAL can't be read to its end")

// raftEntry holds the fields of a raftpb.Entry, indexed by their numbers.
type raftEntry [5]wireField

const entryType, entryTerm, entryIndex, entryData = 1, 2, 3, 4

// eachEntry scans one WAL file. Each record is preceded by 8 bytes, the lower seven of which hold its length, and
// is padded to a multiple of 8. The rest of the file is zeros.
func eachEntry(segment []byte, fn func(raftEntry)) error {
	const (
		recordType, recordData = 1, 3 // fields of walpb.Record
		holdsEntry             = 2    // a value of recordType
	)
	for len(segment) >= 8 {
		size := binary.LittleEndian.Uint64(segment) << 8 >> 8
		padded := (size + 7) &^ 7
		segment = segment[8:]
		if size == 0 {
			break
		} else if padded > uint64(len(segment)) {
			return errTornWAL
		}
		rec, err := parseFields(segment[:size])
		segment = segment[padded:]
		if err != nil {
			return err
		} else if rec[recordType].number != holdsEntry {
			continue
		}
		e, err := parseFields(rec[recordData].bytes)
		if err != nil {
			return err
		}
		fn(e)
	}
	return nil
}

type wireField struct {
	number uint64
	bytes  []byte
}

// parseFields returns fields 1 to 4 of a protobuf message, indexed by number.
func parseFields(b []byte) (fields [5]wireField, err error) {
	for len(b) > 0 {
		num, kind, length := protowire.ConsumeField(b)
		if length < 0 {
			return fields, errTornWAL
		}
		_, _, tag := protowire.ConsumeTag(b)
		switch {
		case int(num) >= len(fields):
		case kind == protowire.VarintType:
			fields[num].number, _ = protowire.ConsumeVarint(b[tag:])
		case kind == protowire.BytesType:
			fields[num].bytes, _ = protowire.ConsumeBytes(b[tag:])
		}
		b = b[length:]
	}
	return fields, nil
}

// isWrite reports whether a Raft entry may change keys, leases, users or roles.
func isWrite(data []byte) bool {
	const v2Method = 2 // only requests of the v2 API have this field, and their other fields mean something else
	if fields, err := parseFields(data); err != nil || fields[v2Method].bytes != nil {
		return false
	}
	var r pb.InternalRaftRequest
	if proto.Unmarshal(data, &r) != nil {
		return true // etcd before 3.7 applies a request with a name that isn't UTF-8
	}
	return r.Put != nil || r.DeleteRange != nil || r.Txn != nil || r.LeaseGrant != nil || r.LeaseRevoke != nil ||
		r.AuthEnable != nil || r.AuthDisable != nil || r.AuthUserAdd != nil || r.AuthUserDelete != nil ||
		r.AuthUserChangePassword != nil || r.AuthUserGrantRole != nil || r.AuthUserRevokeRole != nil ||
		r.AuthRoleAdd != nil || r.AuthRoleDelete != nil || r.AuthRoleGrantPermission != nil || r.AuthRoleRevokePermission != nil
}
