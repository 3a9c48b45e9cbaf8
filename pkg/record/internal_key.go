package record

import (
	"bytes"
	"fmt"
	"strconv"
	"time"
)

// Internal records store Netsy's own state in the history, under the reserved key or its prefix. They never appear in
// ranges, counts or watches, and clients can't write them.
const (
	reservedKey    = "_netsy"
	reservedPrefix = "_netsy/"

	// LeasesKey is written once, to mark the revision from which every lease has a record.
	LeasesKey   = "_netsy/leases"
	leasePrefix = LeasesKey + "/"

	// LeaseAgesKey holds the last checkpoint of the ages of long leases. It doesn't begin with LeasesKey, because
	// earlier versions reject unknown records there.
	LeaseAgesKey = "_netsy/lease-ages"

	// skippedPrefix, followed by an epoch, is the key of the placeholder records for lost revisions.
	skippedPrefix = "_netsy/skipped/"

	// emptyPrefix, followed by a revision, is the key of a record whose only purpose is to add that revision.
	emptyPrefix = "_netsy/empty/"

	// AuthKey holds the cluster-wide authentication state. Each user and role has its own key under AuthPrefix.
	AuthKey    = "_netsy/auth"
	AuthPrefix = AuthKey + "/"

	// EpochStartKey is the key of the record that begins a term (it seals the
	// object log against every older Primary).
	EpochStartKey = "_netsy/epoch"
)

// IsReserved reports whether key is reserved for Netsy's internal records.
func IsReserved(key []byte) bool {
	return string(key) == reservedKey || bytes.HasPrefix(key, []byte(reservedPrefix))
}

// Internal reports whether r is an internal record, which clients can't see.
func (r *Record) Internal() bool { return IsReserved(r.Key) }

// Lease is a lease as its record describes it.
type Lease struct {
	ID int64
	// TTL is in seconds. It is 0 while a revocation that spans several revisions is in progress.
	TTL int64
	// Created and At are the revisions of the record's first and current versions, or 0 if the lease has no record.
	Created, At Revision
}

// LeaseKey returns the key of a lease's record. The record's value is the TTL in seconds, in decimal.
func LeaseKey(id int64) []byte { return fmt.Appendf(nil, "%s%016x", leasePrefix, uint64(id)) }

// ParseLease returns the id and TTL in a lease record. ok is false if r is not a lease record. ttl is 0 for a
// tombstone.
func ParseLease(r *Record) (id, ttl int64, ok bool) {
	hex, ok := bytes.CutPrefix(r.Key, []byte(leasePrefix))
	if !ok || len(hex) != 16 {
		return 0, 0, false
	}
	n, err := strconv.ParseUint(string(hex), 16, 64)
	if err == nil && !r.Deleted {
		ttl, err = strconv.ParseInt(string(r.Value), 10, 64)
	}
	return int64(n), ttl, err == nil
}

// EpochStart returns the record that begins epoch at revision rev. prev is the state of the previous epoch-start
// record, or the zero value if there is none.
func EpochStart(rev Revision, epoch Epoch, leaderID string, prev KeyState, now time.Time) Record {
	r := Record{
		Revision: rev, Epoch: epoch, Key: []byte(EpochStartKey),
		CreateRevision: prev.CreateRevision, PrevRevision: prev.ModRevision, Version: prev.Version + 1,
		CreatedAt: now, LeaderID: leaderID,
	}
	if prev.Version == 0 {
		r.Created, r.CreateRevision, r.PrevRevision = true, rev, 0
	}
	return r
}

// Skipped returns placeholder records for the revisions in the range (start.Revision, until], or nil if that range is
// empty. The argument start is an epoch's first record. If there are several placeholders, the last one deletes their
// key.
func Skipped(start Record, until Revision) []Record {
	if until <= start.Revision {
		return nil
	}
	first, key := start.Revision+1, fmt.Appendf(nil, "%s%d", skippedPrefix, start.Epoch)
	recs := make([]Record, 0, until-start.Revision)
	for rev := first; rev <= until; rev++ {
		recs = append(recs, Record{
			Revision: rev, Epoch: start.Epoch, Key: key,
			Created: rev == first, CreateRevision: first, PrevRevision: rev - 1, Version: int64(rev - start.Revision),
			CreatedAt: start.CreatedAt, LeaderID: start.LeaderID,
		})
	}
	recs[0].PrevRevision = 0
	last := &recs[len(recs)-1]
	if len(recs) > 1 {
		last.Deleted, last.Version = true, 0
	}
	return recs
}

// EmptyKey returns the key of a record that is created at rev only so that the history has another revision.
func EmptyKey(rev Revision) []byte { return fmt.Appendf(nil, "%s%d", emptyPrefix, rev) }

// KeyState holds the fields of a key's current record that are needed to build its next one.
type KeyState struct {
	CreateRevision, ModRevision Revision
	Version                     int64
}
