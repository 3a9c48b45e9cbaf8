package registry

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Members is one version of members.json, which holds the member id of every current or recent node. A node keeps its
// id unless etcd's member calls assign another: see Membership.
type Members struct {
	ClusterID string
	Seq       int64
	WriteID   string
	IDs       map[string]uint64 // by node id
	Expected  []Expected
	Removed   []uint64           // member ids of the nodes that must not rejoin
	Silent    map[string]Silence // by node id

	version objectstore.Version
	unknown jsontext.Value // see storedMembers
}

// Silence records when a registered node stopped sending heartbeats, for the next leading elector.
type Silence struct {
	StartID string    `json:"start_id"` // the registration that this entry applies to
	Since   time.Time `json:"since"`
}

// Equal reports whether s and o have the same values.
func (s Silence) Equal(o Silence) bool { return s.StartID == o.StartID && s.Since.Equal(o.Since) }

// Expected is a member that a client has added or updated. Its node has not started since, or it is a learner.
type Expected struct {
	ID       uint64   `json:"id"`
	PeerURLs []string `json:"peer_urls"`
	Learner  bool     `json:"learner"`
}

// storedMembers is the JSON of members.json.
type storedMembers struct {
	ClusterID string             `json:"cluster_id"`
	Seq       int64              `json:"seq"`
	WriteID   string             `json:"write_id"`
	IDs       map[string]uint64  `json:"members"`
	Expected  []Expected         `json:"expected,omitempty"`
	Removed   []uint64           `json:"removed,omitempty"`
	Silent    map[string]Silence `json:"silent,omitempty"`
	Unknown   jsontext.Value     `json:",embed"`
}

func parseMembers(b []byte, v objectstore.Version, clusterID string) (Members, error) {
	o, err := parseOwnObject(MembersKey, b, clusterID)
	if err != nil {
		return Members{}, err
	}
	var s storedMembers
	if err := o.decode(&s, "/seq", "/write_id", "/members"); err != nil {
		return Members{}, err
	}
	owner := map[uint64]string{}
	for node, id := range s.IDs {
		if other, taken := owner[id]; id == 0 || taken {
			return Members{}, &DamagedError{Key: MembersKey, Field: "members." + node, Err: fmt.Errorf("member id %d is zero or also that of %q", id, other)}
		}
		owner[id] = node
	}
	return Members{
		ClusterID: s.ClusterID, Seq: s.Seq, WriteID: s.WriteID,
		IDs: s.IDs, Expected: s.Expected, Removed: s.Removed, Silent: s.Silent,
		version: v, unknown: s.Unknown,
	}, nil
}

// encode advances m to its next version, and returns the JSON.
func (m *Members) encode() []byte {
	m.Seq++
	m.WriteID = newWriteID()
	return encodeObject(storedMembers{
		ClusterID: m.ClusterID, Seq: m.Seq, WriteID: m.WriteID,
		IDs: m.IDs, Expected: m.Expected, Removed: m.Removed, Silent: m.Silent,
		Unknown: m.unknown,
	})
}

// add assigns a member id to each node that has none, and reports whether it assigned any.
func (m *Members) add(nodeIDs []string) bool {
	used := m.used()
	added := false
	for _, n := range nodeIDs {
		if m.IDs[n] != 0 {
			continue
		}
		id := newMemberID(used)
		used[id], m.IDs[n], added = true, id, true
	}
	return added
}

func (m *Members) used() map[uint64]bool {
	used := make(map[uint64]bool, len(m.IDs))
	for _, id := range m.IDs {
		used[id] = true
	}
	for _, e := range m.Expected {
		used[e.ID] = true
	}
	return used
}

// NewID returns an unused member id.
func (m *Members) NewID() uint64 { return newMemberID(m.used()) }

// newMemberID returns a random unused id. It never returns zero, which means "no member" in etcd.
func newMemberID(used map[uint64]bool) uint64 {
	for {
		var b [8]byte
		rand.Read(b[:]) // rand.Read never fails
		if id := binary.BigEndian.Uint64(b[:]); id != 0 && !used[id] {
			return id
		}
	}
}

// Members reads members.json. It returns ErrNotFound if the document does not exist yet.
func (r *Registry) Members(ctx context.Context) (Members, error) {
	b, info, err := objectstore.ReadAll(ctx, r.store, MembersKey, maxDocument)
	if err != nil {
		return Members{}, readError(MembersKey, err)
	}
	return parseMembers(b, info.Version, r.clusterID)
}

// AssignMembers assigns a member id to each of the nodes that has none, and returns the document. It writes only if it
// assigned an id. Only the leading elector calls it. It is safe to retry after ErrUnknownOutcome.
func (r *Registry) AssignMembers(ctx context.Context, nodeIDs []string) (Members, error) {
	for range maxConflicts {
		m, err := r.Members(ctx)
		cond := objectstore.IfMatch(m.version)
		if errors.Is(err, ErrNotFound) {
			m, cond = Members{ClusterID: r.clusterID, IDs: map[string]uint64{}}, objectstore.IfAbsent()
		} else if err != nil {
			return Members{}, err
		}
		if !m.add(nodeIDs) {
			return m, nil
		}
		if err = r.putMembers(ctx, &m, cond); err == nil {
			return m, nil
		}
		if !errors.Is(err, ErrConflict) {
			return Members{}, err
		}
	}
	return Members{}, fmt.Errorf("%w: %s", ErrBusy, MembersKey)
}

// UpdateMembers applies the callback to the current members.json, and stores the result if it differs. It runs the
// callback again after a conflict. If the document is missing, it returns ErrNotFound instead of creating it.
func (r *Registry) UpdateMembers(ctx context.Context, change func(*Members) error) (Members, error) {
	for range maxConflicts {
		was, err := r.Members(ctx)
		if err != nil {
			return Members{}, err
		}
		m := was.Clone()
		if err := change(&m); err != nil || reflect.DeepEqual(m, was) {
			return was, err
		}
		if err := r.putMembers(ctx, &m, objectstore.IfMatch(was.version)); !errors.Is(err, ErrConflict) {
			return m, err
		}
	}
	return Members{}, fmt.Errorf("%w: %s", ErrBusy, MembersKey)
}

func (r *Registry) putMembers(ctx context.Context, m *Members, cond objectstore.Condition) (err error) {
	body := m.encode()
	m.version, err = r.cas(ctx, MembersKey, body, m.WriteID, cond, func(ctx context.Context) (document, error) {
		now, err := r.Members(ctx)
		return document{now.WriteID, now.version}, err
	})
	return err
}

// Clone returns a copy whose map and lists may be changed.
func (m Members) Clone() Members {
	m.IDs, m.Expected, m.Removed = maps.Clone(m.IDs), slices.Clone(m.Expected), slices.Clone(m.Removed)
	m.Silent = maps.Clone(m.Silent)
	return m
}
