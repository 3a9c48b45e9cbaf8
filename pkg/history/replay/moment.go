package replay

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// MomentForms lists the forms that ParseMoment accepts, for help texts and messages.
const MomentForms = `"10m ago", "3d ago", 2026-03-01T12:00:00Z, "now", a revision, or a pin's name`

// Moment is a point in history as the user specified it. At most one field is set; the zero Moment is "now".
type Moment struct {
	Revision record.Revision
	Time     time.Time
	Ago      time.Duration
	Pin      string
}

var (
	revisionRE = regexp.MustCompile(`^[-+]?\d+$`)
	dateRE     = regexp.MustCompile(`^\d{4}-\d\d-\d\d|\d:\d\d`)
)

// ParseMoment parses one of the MomentForms.
func ParseMoment(text string) (Moment, error) {
	s := strings.ToLower(strings.TrimSpace(text))
	if span, ok := strings.CutSuffix(s, " ago"); ok {
		d, err := flags.Span(span)
		return Moment{Ago: d}, err
	}
	switch {
	case s == "now":
		return Moment{}, nil
	case revisionRE.MatchString(s):
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < 1 {
			return Moment{}, fmt.Errorf("there is no revision %s: revisions begin at 1, and have 63 bits", s)
		}
		return Moment{Revision: record.Revision(n)}, nil
	case dateRE.MatchString(s):
		if t, ok := parseTime(s, time.Local); ok {
			return Moment{Time: t}, nil
		}
		return Moment{}, fmt.Errorf("a time must be like 2026-03-01T12:00:00Z or 2026-03-01T12:00:00+01:00, with its zone (got %q)", text)
	case bucket.CheckPinName(s) == nil:
		return Moment{Pin: s}, nil
	}
	if _, err := flags.Span(s); err == nil {
		return Moment{}, fmt.Errorf("%q is a duration: write %q, with the quotes", text, s+" ago")
	}
	return Moment{}, fmt.Errorf("%q is not a point in time: write %s", text, MomentForms)
}

// timeLayouts covers RFC 3339 and the formats printed by netsyctl, date, kubectl and git. All require a zone, because
// guessing one could silently shift a restore by hours.
var timeLayouts = []string{
	"2006-01-02T15:04:05ZONE", "2006-01-02 15:04:05ZONE", "2006-01-02T15:04ZONE", "2006-01-02 15:04ZONE",
	"Mon Jan 2 15:04:05ZONE 2006", "Mon Jan 2 3:04:05 PMZONE 2006", "Mon 2 Jan 15:04:05ZONE 2006",
	"Mon 2 Jan 2006 15:04:05ZONE", "Mon 2 Jan 2006 3:04:05 PMZONE", "Mon, 2 Jan 2006 15:04:05ZONE", "Mon Jan 2 15:04:05 2006ZONE",
}

var zoneLayouts = []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07", " UTC", " GMT", " MST"}

// parseTime parses a time in one of the timeLayouts. Zone abbreviations are ambiguous, so it accepts only UTC, GMT and
// those of the local zone.
func parseTime(s string, local *time.Location) (time.Time, bool) {
	for _, layout := range timeLayouts {
		for _, zone := range zoneLayouts {
			in := time.UTC
			if zone == " MST" {
				in = local
			}
			t, err := time.ParseInLocation(strings.Replace(layout, "ZONE", zone, 1), strings.ToUpper(s), in)
			if err == nil && !t.IsZero() && (zone != " MST" || t.Location() == local) {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// Resolve converts the moment to either a revision or a time in the given bucket. The other result is zero.
func (m Moment) Resolve(ctx context.Context, st objectstore.Store) (record.Revision, time.Time, error) {
	switch {
	case m.Revision > 0:
		return m.Revision, time.Time{}, nil
	case !m.Time.IsZero():
		if rev, err := keptAt(ctx, st, m.Time); err != nil || rev > 0 {
			return rev, time.Time{}, err
		}
		return 0, m.Time, nil
	case m.Pin != "":
		p, err := bucket.FindPin(ctx, st, m.Pin)
		if errors.Is(err, bucket.ErrPinNotFound) {
			err = fmt.Errorf("%w; a moment is %s", err, MomentForms)
		}
		return p.Revision, time.Time{}, err
	}
	return 0, BucketTime(ctx, st).Add(-m.Ago), nil
}

// Warning returns a warning if the moment is in the future, which usually means a wrong time zone. Otherwise it returns
// "".
func (m Moment) Warning(ctx context.Context, st objectstore.Store) string {
	const skew = time.Minute // tolerated difference between the user's clock and this machine's
	if time.Until(m.Time) < skew {
		return ""
	}
	ahead := m.Time.Sub(BucketTime(ctx, st))
	if ahead < skew {
		return ""
	}
	return fmt.Sprintf("%s is %v in the future, so it means now: check its time zone", m.Time.Format(time.RFC3339), ahead.Round(time.Minute))
}

// keptAt returns the revision of the daily snapshot or pin that netsyctl status lists with time t, or 0 if there is
// none. The chunks after such a snapshot have been freed, so the records alone can't show that its revision is the last
// one before t.
func keptAt(ctx context.Context, st objectstore.Store, t time.Time) (record.Revision, error) {
	snapshots, err := bucket.DatedSnapshots(ctx, st)
	if err != nil {
		return 0, err
	}
	pins, err := bucket.ListPins(ctx, st)
	if err != nil {
		return 0, err
	}
	var rev record.Revision
	for _, s := range snapshots {
		if s.Modified.Sub(t).Abs() < time.Second {
			rev = s.Revision
		}
	}
	for _, p := range pins {
		if rev == 0 && p.Time.Equal(t) {
			rev = p.Revision
		}
	}
	if rev == 0 {
		return 0, nil
	}
	unbroken, since, err := bucket.UnbrokenSince(ctx, st, snapshots, 0)
	if err != nil || rev >= unbroken || !t.Before(since) { // in a copy, old snapshots may have been stored last
		return 0, err
	}
	return rev, nil
}

// BucketTime returns the local time, or the store's time if that is known to be later. It is no lower bound, so nothing
// may be deleted by it.
//
// It makes one request, for the date of the response. It asks about the electors' lock, because in a store that gives
// no date, that is the object most likely to be recent.
func BucketTime(ctx context.Context, st objectstore.Store) time.Time {
	var clock storeclock.Clock
	if lock, err := st.Stat(clock.Listen(ctx), bucket.ElectorLockKey); err == nil {
		clock.Saw(lock.Modified)
	}
	return slices.MaxFunc([]time.Time{time.Now(), clock.Estimate(), clock.Reached()}, time.Time.Compare)
}
