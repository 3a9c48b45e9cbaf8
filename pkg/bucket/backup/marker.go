package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// Marker is copy/source.json. It is the first object of a copy, and never changes.
type Marker struct {
	ID        string    `json:"id"` // random id of this copy
	Source    string    `json:"source"`
	Created   time.Time `json:"created_at"`
	ClusterID string    `json:"cluster_id"`
	HistoryID string    `json:"history_id,omitempty"`
	// FirstChunk identifies a history that has no id, because only earlier versions have written its cluster.json. The
	// first slot is never freed, and its tombstone keeps the chunk's random id.
	FirstChunk string `json:"first_chunk,omitempty"`
}

// ReadMarker returns the marker of a copy, or nil if the bucket is not a copy.
func ReadMarker(ctx context.Context, st objectstore.Store) (*Marker, error) {
	if home, err := exists(ctx, st, registry.ClusterKey); err != nil || home {
		return nil, err
	}
	body, err := readDocument(ctx, st, bucket.CopyKey)
	if bucket.Gone(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	m := &Marker{}
	if err := json.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("%s in %s is damaged; restore it from an older version of the object: %w", bucket.CopyKey, st, err)
	}
	return m, nil
}

// session is the state of one pass, after the two buckets have been found to hold the same history.
type session struct {
	*Copier
	marker  *Marker
	follows bool // the pass extends the log

	encrypted bool              // the cluster is encrypted, according to the last read of cluster.json
	writeKey  *datafile.Key     // encrypts the source's plain files; nil until encryption has begun
	keyring   *keyring.Document // the newest version that the copy is known to have
}

// advance notes progress. Only that of the log counts for keeping the turn.
func (s *session) advance() {
	if s.follows {
		s.advanced.Store(true)
	}
}

// begin checks that the destination is a copy of the source's history. It initializes an empty destination.
func (c *Copier) begin(ctx context.Context) (*session, error) {
	cluster, err := c.cluster(ctx)
	if err != nil {
		return nil, err
	}
	s := &session{Copier: c}
	if s.marker, err = ReadMarker(ctx, c.o.Copy); err == nil && s.marker == nil {
		s.marker, err = c.claim(ctx, &cluster)
	}
	if err != nil {
		return nil, err
	}
	c.copyID.Store(s.marker.ID)
	if err := s.matches(ctx, &cluster); err != nil {
		return nil, err
	}
	if err := c.noteReplaced(ctx, &cluster); err != nil {
		return nil, err
	}
	if err := c.probe(ctx); err != nil {
		return nil, err
	}
	if err := c.copySettings(ctx, settings.Mirrored(&cluster)); err != nil {
		return nil, err
	}
	return s, s.copyKeyring(ctx)
}

func (c *Copier) cluster(ctx context.Context) (cluster registry.Cluster, err error) {
	err = retry.Request(ctx, func() error {
		cluster, err = c.registry.ClusterEvenIfRetired(ctx)
		return err
	})
	if doc, _ := registry.DocumentOf(cluster, err); doc.Cutover.Follows() {
		return cluster, fmt.Errorf("%w of a cluster: %s follows an etcd, so run another follower for a second copy", ErrNoCluster, c.o.Source)
	}
	if errors.Is(err, registry.ErrNotFound) {
		err = fmt.Errorf("%w: no cluster has begun in %s, or the bucket was emptied; the copy stays as it is", ErrNoCluster, c.o.Source)
	}
	return cluster, err
}

// claim writes the marker to a destination that is empty or has lost it, and returns the stored marker.
func (c *Copier) claim(ctx context.Context, cluster *registry.Cluster) (*Marker, error) {
	var page objectstore.Page
	err := retry.Request(ctx, func() (err error) {
		page, err = c.o.Copy.List(ctx, "", "", 1)
		return err
	})
	if err != nil {
		return nil, err
	}
	empty, lost := len(page.Objects) == 0, false
	if !empty {
		if lost, err = c.lostMarker(ctx); err != nil {
			return nil, err
		}
	}
	if empty || lost {
		m := Marker{ID: rand.Text(), Source: c.o.Source.String(), Created: time.Now().UTC(), ClusterID: cluster.ClusterID, HistoryID: cluster.HistoryID}
		if lost {
			m.ID = cmp.Or(c.knownID(), m.ID)
		}
		if m.FirstChunk, err = c.firstChunk(ctx); err != nil {
			return nil, err
		}
		if _, err := c.createObject(ctx, bucket.CopyKey, document(m)); err != nil {
			return nil, err
		}
		c.settingsSeq.Store(0)
	}
	if lost {
		c.refill.Store(true)
		c.suspect.Store(true)
		c.o.Logger.Warn("the copy had lost its marker: look for a lifecycle rule that deletes objects in the second bucket",
			"event", logevent.BackupMarkerRestored, "copy", c.o.Copy.String())
	}
	m, err := ReadMarker(ctx, c.o.Copy) // read the marker back, because another copier may have written it first
	if err == nil && m == nil {
		err = fmt.Errorf("%w: %s holds a cluster, other objects, or a copy that has lost %s and may not be restorable; "+
			"name an empty bucket or prefix", ErrOccupied, c.o.Copy, bucket.CopyKey)
	}
	return m, err
}

// checkSource returns an error unless the source still holds the history of the copy.
func (s *session) checkSource(ctx context.Context) error {
	cluster, err := s.cluster(ctx)
	if err != nil {
		return err
	}
	return s.matches(ctx, &cluster)
}

func (s *session) matches(ctx context.Context, cluster *registry.Cluster) error {
	m := s.marker
	s.encrypted = cluster.Encrypted
	same := m.ClusterID == cluster.ClusterID
	switch {
	case m.HistoryID != "" && cluster.HistoryID != "":
		same = same && m.HistoryID == cluster.HistoryID
	case m.FirstChunk != "":
		first, err := s.firstChunk(ctx)
		if err != nil {
			return err
		}
		same = same && first == m.FirstChunk
	}
	if !same {
		return s.refuse(fmt.Errorf("%w: the copy is of cluster %q in %s, as it was on %s", ErrOtherHistory, m.ClusterID, m.Source, m.Created.Format(time.DateOnly)))
	}
	return nil
}

// refuse adds advice for the operator to an ErrOtherHistory. It returns other errors unchanged.
func (c *Copier) refuse(err error) error {
	if !errors.Is(err, ErrOtherHistory) {
		return err
	}
	return fmt.Errorf("%w; %s stays as it is: restore from it, or name an empty prefix for a new copy", err, c.o.Copy)
}

// firstChunk returns the key and the id of the source's first chunk, or "" if it is missing or damaged.
func (c *Copier) firstChunk(ctx context.Context) (id string, err error) {
	err = retry.Request(ctx, func() error {
		page, err := objectlog.ListPage(ctx, c.o.Source, objectlog.ChunkPrefix, 0, 1)
		if err != nil || len(page.Files) == 0 {
			return err
		}
		h, err := objectlog.ReadHeader(ctx, c.o.Source, page.Files[0].Key)
		if err == nil {
			id = fmt.Sprintf("%s %v", page.Files[0].Key, h.ChunkID)
		}
		return err
	})
	if objectlog.Damaged(err) {
		return "", nil
	}
	return id, err
}

// guard writes members.json to the copy before any data. No elector of any release creates a cluster in a bucket that
// has this document but no cluster.json. Without it, a copy with only one snapshot would look like a restore.
func (s *session) guard(ctx context.Context) error {
	if there, err := exists(ctx, s.o.Copy, registry.MembersKey); err != nil || there {
		return err
	}
	_, err := s.createObject(ctx, registry.MembersKey, document(map[string]any{
		"cluster_id": s.marker.ClusterID, "seq": 1, "write_id": s.marker.ID, "members": map[string]int{},
	}))
	return err
}

// document encodes a value that always marshals.
func document(v any) []byte {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("backup: encoding %T: %v", v, err))
	}
	return append(b, '\n')
}
