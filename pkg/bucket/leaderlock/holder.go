package leaderlock

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// maxSize is the size limit for reading a lock object, which has about 500 bytes.
const maxSize = 16 << 10

// Holder identifies the leader, and the address at which it can be reached.
type Holder struct {
	LeaderID string
	Address  string
}

// body is the lock object. UpdatedAt is only for display, and is never compared with a clock. WriteID is random, so
// that no two versions have the same bytes, and a writer can recognize its own write.
type body struct {
	ClusterID string    `json:"cluster_id"`
	LeaderID  string    `json:"leader_id"` // empty if the lock is released
	Address   string    `json:"address"`
	UpdatedAt time.Time `json:"updated_at"`
	Session   string    `json:"session"` // random, one per competing Lock
	Seq       int64     `json:"seq"`
	WriteID   string    `json:"write_id"`
	Standby   string    `json:"standby,omitempty"` // the waiter that may take the lock before the timeout
	HasKey    bool      `json:"has_key,omitempty"` // the writer has opened the keyring

	Drained bool   `json:"drained,omitempty"`  // released, and nothing that any holder has granted is still in use
	Quiet   bool   `json:"-"`                  // the holder renews this version by reading it; stored as quietMark
	KnockOn string `json:"knock_on,omitempty"` // write id of the quiet version that a waiter has replaced with this one

	Protocol protocol.Version `json:"protocol,omitempty"` // the holder's, if it has written it

	Connectivity *Connectivity `json:"reach,omitempty"` // nil if not reported, or if the holder is already challenged
	Challenger   challenger    `json:"challenger,omitzero"`
}

// seen is one version of the lock object.
type seen struct {
	body
	version   objectstore.Version // empty if the object does not exist
	encrypted bool                // the lock's cluster_id has the encryption mark
}

// DamagedError reports an invalid lock object. Such an object is never overwritten.
type DamagedError struct {
	Key string
	Err error
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("leaderlock: %s: %v; delete the object if it is not Netsy's lock of this cluster", e.Key, e.Err)
}

func (e *DamagedError) Unwrap() error { return e.Err }

func parse(b []byte, v objectstore.Version, key, clusterID string) (seen, error) {
	s := seen{version: v}
	if err := json.Unmarshal(b, &s.body); err != nil {
		return seen{}, &DamagedError{Key: key, Err: err}
	}
	s.ClusterID, s.Quiet = strings.CutSuffix(s.ClusterID, quietMark)
	s.ClusterID, s.encrypted = encryption.UnmarkID(s.ClusterID)
	switch {
	case s.ClusterID != clusterID:
		return seen{}, &DamagedError{Key: key, Err: fmt.Errorf("belongs to cluster %q, this process is configured for %q", s.ClusterID, clusterID)}
	case s.WriteID == "" || s.Seq < 1:
		return seen{}, &DamagedError{Key: key, Err: fmt.Errorf("write_id %q, seq %d: both are set in every version", s.WriteID, s.Seq)}
	}
	return s, nil
}

// ClusterIDOf returns the cluster's id, given the cluster_id of a lock or of any other document. A lock's has the most marks.
func ClusterIDOf(stored string) string {
	id, _ := encryption.UnmarkID(strings.TrimSuffix(stored, quietMark))
	return id
}

func (b body) encode() []byte {
	if b.Quiet {
		b.ClusterID += quietMark
	}
	out, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("leaderlock: marshalling the lock: %v", err)) // unreachable: all fields can be marshalled
	}
	return append(out, '\n')
}

func newWriteID() string {
	var b [16]byte
	rand.Read(b[:]) // rand.Read never fails
	return hex.EncodeToString(b[:])
}

// Read returns the holder of the lock at key, without competing for it. LeaderID is empty if the lock was released. The
// error is objectstore.ErrNotFound if it was never held.
func Read(ctx context.Context, store objectstore.Store, key, clusterID string) (Holder, error) {
	s, err := ReadStatus(ctx, store, key, clusterID)
	return s.Holder, err
}

// Status describes one version of a lock.
type Status struct {
	Holder
	objectstore.Info
	Protocol     protocol.Version // the current or last holder of the lock has at least this version
	HasKey       bool             // the current or last holder of the lock has a master key
	Connectivity *Connectivity    // nil if not reported, or if the holder is already challenged

	// Renewal differs between two reads if a holder has written the lock meanwhile. Version also changes with a
	// waiter's knock, which is no sign of the holder's life.
	Renewal string
	// Quiet means that the holder writes the lock only every QuietFor.
	Quiet bool

	seen seen
}

// ClockAhead returns how far the writer's clock was ahead of the store's.
func (s Status) ClockAhead() time.Duration { return s.seen.UpdatedAt.Sub(s.Modified) }

// ReadStatus is like Read, but returns the full Status.
func ReadStatus(ctx context.Context, store objectstore.Store, key, clusterID string) (Status, error) {
	b, info, err := objectstore.ReadAll(ctx, store, key, maxSize)
	if err != nil {
		return Status{}, err
	}
	s, err := parse(b, info.Version, key, clusterID)
	if err != nil {
		return Status{}, err
	}
	return Status{
		Holder:       Holder{LeaderID: s.LeaderID, Address: s.Address},
		Info:         info,
		Protocol:     s.Protocol,
		HasKey:       s.HasKey,
		Connectivity: s.Connectivity,
		Renewal:      cmp.Or(s.KnockOn, s.WriteID),
		Quiet:        s.Quiet,
		seen:         s,
	}, nil
}
