package clusterview

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Followed is the state of a bucket that follows an etcd.
type Followed struct {
	Store     string              `json:"store"`
	EtcdID    string              `json:"etcd_cluster_id"`
	Follower  etcdfollower.Report `json:"follower"`
	Gaps      []registry.Gap      `json:"gaps"` // within the retained history, or just before it
	Reach     *RestoreWindow      `json:"restorable"`
	Encrypted bool                `json:"encrypted"`
	// SinceWithGaps is the moment from which all but the Gaps can be restored, if that precedes Reach.Since.
	SinceWithGaps *Moment `json:"any_moment_but_gaps_since,omitempty"`

	Document     registry.Document `json:"-"`
	DocumentLost bool              `json:"-"` // Document is the report's copy
	KeyringLost  bool              `json:"-"`
}

// ReadFollowed reads a bucket's state. Unless the bucket follows an etcd, the result has only the Document.
func ReadFollowed(ctx context.Context, st objectstore.Store) (*Followed, error) {
	doc, lost, err := etcdfollower.ReadDocument(ctx, st)
	if err != nil {
		return nil, err
	}
	f := &Followed{Document: doc, DocumentLost: lost, Gaps: []registry.Gap{}}
	if !doc.Cutover.Follows() {
		return f, nil
	}
	history := doc.Cutover.Followed
	f.Store, f.EtcdID, f.Encrypted = st.String(), fmt.Sprintf("%x", doc.Cutover.EtcdID), history.Encrypted
	if f.Follower, err = etcdfollower.ReadReport(ctx, st); err != nil {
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
	// The search for the window's start reads old chunks. If the store fails to deliver one, the latest state can still
	// be restored, and status must still report on it. So such a failure only shortens the window.
	origin := history.Origin(objectlog.Newest(snapshots).Revision)
	if f.Reach, err = ReadRestoreWindow(ctx, st, origin); err != nil {
		f.Reach, err = ReadRestoreWindow(ctx, st, max(origin, objectlog.OldestBase(snapshots).Revision))
	}
	if err == nil && len(f.Gaps) > 0 && f.Reach.Since != nil {
		f.SinceWithGaps, _ = readSinceWithGaps(ctx, st, snapshots, f.Gaps, f.Reach.Since.Revision)
	}
	return f, err
}

// readSinceWithGaps returns the oldest snapshot before a revision whose chunks the bucket still has, or nil.
func readSinceWithGaps(ctx context.Context, st objectstore.Store, snapshots []objectlog.File, gaps []registry.Gap, before record.Revision) (*Moment, error) {
	// No chunk follows the snapshot at which a gap begins, which the search would take for expiry.
	precedesGap := func(s objectlog.File) bool {
		return slices.ContainsFunc(gaps, func(g registry.Gap) bool { return g.After == s.Revision })
	}
	starts := slices.DeleteFunc(slices.Clone(snapshots), func(s objectlog.File) bool {
		isBase := s.Revision >= objectlog.OldestBase(snapshots).Revision // the search relies on those
		return s.Archived || (precedesGap(s) && !isBase)
	})
	const origin = 1 // a followed history begins with a snapshot
	since, stored, err := bucket.UnbrokenSince(ctx, st, starts, origin)
	if err != nil || since == 0 || since >= before {
		return nil, err
	}
	return new(storedAt(since, stored)), nil
}

// Window returns Reach, extended across the gaps.
func (f *Followed) Window() *RestoreWindow {
	if f.SinceWithGaps == nil {
		return f.Reach
	}
	window := *f.Reach
	window.Since = f.SinceWithGaps
	window.Snapshots = slices.DeleteFunc(slices.Clone(window.Snapshots), func(m Moment) bool { return m.Revision >= window.Since.Revision })
	return &window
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
