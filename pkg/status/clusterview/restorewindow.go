package clusterview

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// RestoreWindow describes the points in time to which a cluster can be restored.
type RestoreWindow struct {
	Oldest    *Moment  `json:"oldest"`           // the oldest of the moments below; nil if there is no history yet
	Since     *Moment  `json:"any_moment_since"` // start of the continuous history; nil if there is no history yet
	Snapshots []Moment `json:"snapshots"`        // individual moments before Since, oldest first
	Pins      []Pin    `json:"pins"`

	archived []expiry.Hazard // the snapshots and pins that are left out
}

func (r *RestoreWindow) leaveOut(key string) {
	class := expiry.Class{Bucket: usage.First, Kind: expiry.Archived}
	r.archived = append(r.archived, expiry.Hazard{Class: class, Key: key})
}

// Moment is a revision that can be restored, and a time by which it had been written.
type Moment struct {
	Revision record.Revision `json:"revision"`
	Time     time.Time       `json:"time"`
}

func (m Moment) String() string { return fmt.Sprintf("%s (revision %d)", showTime(m.Time), m.Revision) }

// storedAt returns the Moment for rev. It rounds t up to a second, so that restoring to the printed time includes the
// revision.
func storedAt(rev record.Revision, t time.Time) Moment {
	return Moment{rev, t.Add(time.Second - 1).Truncate(time.Second).UTC()}
}

// Pin is a named moment.
type Pin struct {
	Name string `json:"name"`
	Moment
	Expires time.Time `json:"expires_at"` // by the store's clock
}

// readRestoreWindow leaves the window unknown if it fails. An earlier part has reported the cause.
func (c *Collector) readRestoreWindow(ctx context.Context, r *Reading) error {
	var origin record.Revision
	if r.Leadership != nil {
		origin = r.Leadership.Cluster.Origin
	}
	r.view.Reach, _ = ReadRestoreWindow(ctx, c.o.Store, origin)
	return nil
}

func redactRestoreWindow(v *View) { v.Reach = v.Reach.redacted() }

// redacted returns a copy without pin names, which users choose.
func (r *RestoreWindow) redacted() *RestoreWindow {
	if r == nil {
		return nil
	}
	public := *r
	public.Pins = slices.Clone(r.Pins)
	for i := range public.Pins {
		public.Pins[i].Name = ""
	}
	return &public
}

// ReadRestoreWindow costs up to four listings and 2*log2(snapshots) + 2 small reads.
func ReadRestoreWindow(ctx context.Context, st objectstore.Store, origin record.Revision) (*RestoreWindow, error) {
	snapshots, err := bucket.DatedSnapshots(ctx, st)
	if err != nil {
		return nil, err
	}
	since, stored, err := bucket.UnbrokenSince(ctx, st, snapshots, origin)
	if err != nil {
		return nil, err
	}
	pins, err := bucket.ListPins(ctx, st)
	if err != nil {
		return nil, err
	}
	reach := &RestoreWindow{Snapshots: []Moment{}, Pins: []Pin{}}
	baseless := false // the continuous history would begin at an archived snapshot
	for _, s := range snapshots {
		switch {
		case s.Archived:
			reach.leaveOut(s.Key)
			baseless = baseless || s.Revision == since
		case baseless:
			since, stored, baseless = s.Revision, s.Modified, false
		case s.Revision < since:
			reach.Snapshots = append(reach.Snapshots, storedAt(s.Revision, s.Modified))
		}
	}
	all := slices.Clone(reach.Snapshots)
	if since > 0 && !baseless {
		m := storedAt(since, stored)
		reach.Since, all = &m, append(all, m)
	}
	for _, p := range pins {
		if p.Archived {
			reach.leaveOut(p.Key)
			continue
		}
		m := Moment{p.Revision, p.Time}
		reach.Pins, all = append(reach.Pins, Pin{p.Name, m, p.Expires().UTC()}), append(all, m)
	}
	for i, m := range all {
		if reach.Oldest == nil || m.Revision < reach.Oldest.Revision {
			reach.Oldest = &all[i]
		}
	}
	return reach, nil
}

func (r *RestoreWindow) String() string {
	switch {
	case r == nil:
		return "unknown"
	case r.Oldest == nil:
		return "nothing yet"
	}
	var parts []string
	if r.Since != nil {
		parts = append(parts, fmt.Sprintf("any moment since %v", r.Since))
	}
	switch n := len(r.Snapshots); {
	case n == 1:
		parts = append(parts, fmt.Sprintf("a snapshot of %v", r.Snapshots[0]))
	case n > 1:
		parts = append(parts, fmt.Sprintf("%d snapshots back to %v", n, r.Snapshots[0]))
	}
	if len(r.Pins) > 0 {
		oldest := slices.MinFunc(r.Pins, func(a, b Pin) int { return a.Time.Compare(b.Time) })
		if len(r.Pins) == 1 {
			parts = append(parts, fmt.Sprintf("the pin %s of %v", oldest.Name, oldest.Moment))
		} else {
			parts = append(parts, fmt.Sprintf("%d pins back to %v", len(r.Pins), oldest.Moment))
		}
	}
	return strings.Join(parts, "; ")
}
