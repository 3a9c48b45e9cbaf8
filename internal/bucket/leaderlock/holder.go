package leaderlock

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// maxSize bounds what is read into memory; a lock object has about 500 bytes.
const maxSize = 16 << 10

// Holder says who leads, for people and for those who want to ask the leader.
type Holder struct {
	LeaderID string
	Address  string
}

// body is the lock object. Nothing in it is compared with a clock: updated_at is
// for people. write_id is random, so that no two versions have equal bytes and a
// writer recognises its own write.
type body struct {
	ClusterID string    `json:"cluster_id"`
	LeaderID  string    `json:"leader_id"` // empty: released
	Address   string    `json:"address"`
	UpdatedAt time.Time `json:"updated_at"`
	Session   string    `json:"session"` // random, one per competing Lock
	Seq       int64     `json:"seq"`
	WriteID   string    `json:"write_id"`
	Standby   string    `json:"standby,omitempty"` // the name under which one waits who may take the lock before the timeout
	HasKey    bool      `json:"has_key,omitempty"` // the writer has opened the keyring

	Connectivity *Connectivity `json:"reach,omitempty"` // nil: the holder doesn't tell, or is challenged already
	Challenger   challenger    `json:"challenger,omitzero"`
}

// seen is one version of the lock object.
type seen struct {
	body
	version   objectstore.Version // empty: there is no object
	encrypted bool                // its cluster_id is marked
}

// DamagedError: the lock object can't be understood. It is never overwritten.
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
	s.ClusterID, s.encrypted = encryption.UnmarkID(s.ClusterID)
	switch {
	case s.ClusterID != clusterID:
		return seen{}, &DamagedError{Key: key, Err: fmt.Errorf("belongs to cluster %q, this process is configured for %q", s.ClusterID, clusterID)}
	case s.WriteID == "" || s.Seq < 1:
		return seen{}, &DamagedError{Key: key, Err: fmt.Errorf("write_id %q, seq %d: both are set in every version", s.WriteID, s.Seq)}
	}
	return s, nil
}

func (b body) encode() []byte {
	out, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("leaderlock: marshalling the lock: %v", err)) // strings, a number and a valid time
	}
	return append(out, '\n')
}

func newWriteID() string {
	var b [16]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// Read returns who holds the lock at key, for those who don't compete for it. The
// zero Holder: it was released. objectstore.ErrNotFound: nobody ever held it.
func Read(ctx context.Context, store objectstore.Store, key, clusterID string) (Holder, error) {
	h, _, err := ReadVersion(ctx, store, key, clusterID)
	return h, err
}

// ReadVersion is Read, with the token of the version that was read. A holder that lives
// renews the lock, so that the token changes.
func ReadVersion(ctx context.Context, store objectstore.Store, key, clusterID string) (Holder, objectstore.Version, error) {
	s, err := ReadStatus(ctx, store, key, clusterID)
	return s.Holder, s.Version, err
}

// Status is one version of a lock, for those who don't compete for it.
type Status struct {
	Holder
	objectstore.Info
	HasKey       bool          // the process that holds it, or held it last, has a master key
	Connectivity *Connectivity // nil: the holder doesn't tell, or is challenged already

	seen seen
}

// ReadStatus is Read, with all that the lock says.
func ReadStatus(ctx context.Context, store objectstore.Store, key, clusterID string) (Status, error) {
	b, info, err := objectstore.ReadAll(ctx, store, key, maxSize)
	if err != nil {
		return Status{}, err
	}
	s, err := parse(b, info.Version, key, clusterID)
	if err != nil {
		return Status{}, err
	}
	return Status{Holder{LeaderID: s.LeaderID, Address: s.Address}, info, s.HasKey, s.Connectivity, s}, nil
}
