package record

import (
	"bytes"
	"fmt"
	"strconv"
	"time"
)

// Internal records carry Netsy's own state in the history. They use the reserved
// key or its prefix, never show in ranges, counts or watches, and no client can
// write them.
const (
	reservedKey    = "_netsy"
	reservedPrefix = "_netsy/"

	// LeasesKey is written once: from there on each lease has a record.
	LeasesKey   = "_netsy/leases"
	leasePrefix = LeasesKey + "/"

	// skippedPrefix, with an epoch, is the key of the records that hold the places of lost ones.
	skippedPrefix = "_netsy/skipped/"

	// emptyPrefix, with a revision, is the key of records that only make the history longer.
	emptyPrefix = "_netsy/empty/"

	// AuthKey has what there is once of users and roles; each of them has a key of its own below it.
	AuthKey    = "_netsy/auth"
	AuthPrefix = AuthKey + "/"

	// EpochStartKey is the key of the record that begins a term (it seals the
	// object log against every older Primary).
	EpochStartKey = "_netsy/epoch"
)

// IsReserved says whether a key belongs to Netsy itself.
func IsReserved(key []byte) bool {
	return string(key) == reservedKey || bytes.HasPrefix(key, []byte(reservedPrefix))
}

// Internal says whether the record is one of Netsy's own marks.
func (r *Record) Internal() bool { return IsReserved(r.Key) }

// Lease is a lease as its record describes it.
type Lease struct {
	ID int64
	// TTL is in seconds. It is 0 if the lease ends in several revisions, and the first of them has been written.
	TTL int64
	// Created and At are the revisions of the record's first and present version; 0 if the lease has no record.
	Created, At Revision
}

// LeaseKey is the key of a lease's record, whose value is the TTL in seconds, in decimal.
func LeaseKey(id int64) []byte { return fmt.Appendf(nil, "%s%016x", leasePrefix, uint64(id)) }

// ParseLease is the inverse, for any record. ok is false if it is none of a lease. A tombstone has no TTL.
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

// EpochStart makes the record that begins epoch at revision rev. prev is the
// epoch-start record's last occurrence (zero values if there was none).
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

// Skipped makes the records that use up the revisions after start, an epoch's first record, up to until. The last one
// deletes their key. There are none if start is there already.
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
	if last := &recs[len(recs)-1]; len(recs) > 1 {
		last.Deleted, last.Version = true, 0
	}
	return recs
}

// EmptyKey returns the key of a record that is created at rev only so that the history has another revision.
func EmptyKey(rev Revision) []byte { return fmt.Appendf(nil, "%s%d", emptyPrefix, rev) }

// KeyState is what a key's next record needs to know of its present one.
type KeyState struct {
	CreateRevision, ModRevision Revision
	Version                     int64
}
