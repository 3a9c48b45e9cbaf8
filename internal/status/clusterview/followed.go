package clusterview

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/followed"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Followed is the state of a bucket that follows an etcd.
type Followed struct {
	Store     string          `json:"store"`
	EtcdID    string          `json:"etcd_cluster_id"`
	Follower  followed.Report `json:"follower"`
	Gaps      []registry.Gap  `json:"gaps"` // within the retained history, or just before it
	Reach     *RestoreWindow  `json:"restorable"`
	Encrypted bool            `json:"encrypted"`

	Document     registry.Document `json:"-"`
	DocumentLost bool              `json:"-"` // Document is the report's copy
	KeyringLost  bool              `json:"-"`
}

// ReadFollowed reads a bucket's state. Unless the bucket follows an etcd, the result has only the Document.
func ReadFollowed(ctx context.Context, st objectstore.Store) (*Followed, error) {
	doc, lost, err := followed.ReadDocument(ctx, st)
	if err != nil {
		return nil, err
	}
	f := &Followed{Document: doc, DocumentLost: lost, Gaps: []registry.Gap{}}
	if !doc.Cutover.Follows() {
		return f, nil
	}
	history := doc.Cutover.Followed
	f.Store, f.EtcdID, f.Encrypted = st.String(), fmt.Sprintf("%x", doc.Cutover.EtcdID), history.Encrypted
	if f.Follower, err = followed.ReadReport(ctx, st); err != nil {
		return nil, err
	}
	if f.Encrypted && f.Follower.Revision > 0 {
		_, err := keyring.Read(ctx, st)
		f.KeyringLost = errors.Is(err, keyring.ErrNoKeyring) || errors.Is(err, keyring.ErrDamaged)
		if err != nil && !f.KeyringLost {
			return nil, err
		}
	}
	snapshots, err := bucket.Snapshots(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, g := range history.Gaps {
		isFirstCopy := g.Cause == ""
		if !isFirstCopy && len(snapshots) > 0 && g.Before >= snapshots[0].Revision {
			f.Gaps = append(f.Gaps, g)
		}
	}
	f.Reach, err = ReadRestoreWindow(ctx, st, history.Origin(objectlog.Newest(snapshots).Revision))
	return f, err
}

// Redact removes what the status page must not show.
func (f *Followed) Redact() {
	r := &f.Follower
	r.Error, r.UpkeepError = redact(r.Error), redact(r.UpkeepError)
	r.Hazards = slices.Clone(r.Hazards)
	for i := range r.Hazards {
		redactHazard(&r.Hazards[i])
	}
	f.Store, f.Reach = providerOf(f.Store), f.Reach.redacted()
}

// GapText describes a gap in a followed history.
func GapText(g registry.Gap) string {
	return fmt.Sprintf("between revisions %d and %d, until %s, because a revision %s",
		g.After, g.Before, showTime(g.Ended), g.Cause)
}
