package replay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// MomentForms lists what Parse accepts, for help texts and messages.
const MomentForms = `"10m ago", "3d ago", 2026-03-01T12:00:00Z, "now", a revision, or a pin's name`

// Moment is a point in history as somebody wrote it. At most one field is set; the zero Moment is "now".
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

// ParseMoment reads one of the Forms.
func ParseMoment(text string) (Moment, error) {
	s := strings.ToLower(strings.TrimSpace(text))
	if span, ok := strings.CutSuffix(s, " ago"); ok {
		d, err := ParseDuration(span)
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
	if _, err := ParseDuration(s); err == nil {
		return Moment{}, fmt.Errorf("%q is a length of time: write %q, with the quotes", text, s+" ago")
	}
	return Moment{}, fmt.Errorf("%q is no moment: write %s", text, MomentForms)
}

// timeLayouts are RFC 3339, and the ways in which netsyctl, date, kubectl and git print times. All have a zone, because
// a guessed zone would silently move a restore by hours.
var timeLayouts = []string{
	"2006-01-02T15:04:05ZONE", "2006-01-02 15:04:05ZONE", "2006-01-02T15:04ZONE", "2006-01-02 15:04ZONE",
	"Mon Jan 2 15:04:05ZONE 2006", "Mon Jan 2 3:04:05 PMZONE 2006", "Mon 2 Jan 15:04:05ZONE 2006",
	"Mon 2 Jan 2006 15:04:05ZONE", "Mon 2 Jan 2006 3:04:05 PMZONE", "Mon, 2 Jan 2006 15:04:05ZONE", "Mon Jan 2 15:04:05 2006ZONE",
}

var zoneLayouts = []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07", " UTC", " GMT", " MST"}

// parseTime reads a time in one of the timeLayouts. Abbreviations of zones are ambiguous, so beside UTC and GMT it knows
// only those of the local zone.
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

const day = 24 * time.Hour

var (
	termRE = regexp.MustCompile(`^(\d+(?:\.\d+)?) *([a-z]+) *`)
	units  = map[string]time.Duration{
		"ms": time.Millisecond,
		"s":  time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
		"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
		"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
		"d": day, "day": day, "days": day,
		"w": 7 * day, "week": 7 * day, "weeks": 7 * day,
	}
)

// ParseDuration reads a length of time such as 90s, 1h30m, 3d or "2 weeks". A day has 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	var total float64
	for rest := strings.ToLower(strings.TrimSpace(text)); ; {
		m := termRE.FindStringSubmatch(rest)
		if m == nil || units[m[2]] == 0 {
			return 0, fmt.Errorf("%q is no length of time: write it like 90s, 10m, 1h30m, 3d or 2w", text)
		}
		n, _ := strconv.ParseFloat(m[1], 64) // infinite if it is out of range
		if total += n * float64(units[m[2]]); total >= math.MaxInt64 {
			return 0, fmt.Errorf("%q is too long: at most 292 years are possible", text)
		}
		if rest = rest[len(m[0]):]; rest == "" {
			return time.Duration(math.Round(total)), nil
		}
	}
}

// Resolve returns the revision or the time that the moment stands for in a bucket. The other result is zero.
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

// Warning returns a warning if the moment is in the future, which most often means a wrong zone, and otherwise "".
func (m Moment) Warning(ctx context.Context, st objectstore.Store) string {
	const skew = time.Minute // between the clock that a person has read and this machine's
	if time.Until(m.Time) < skew {
		return ""
	}
	ahead := m.Time.Sub(BucketTime(ctx, st))
	if ahead < skew {
		return ""
	}
	return fmt.Sprintf("%s is %v in the future, so it means now: check its time zone", m.Time.Format(time.RFC3339), ahead.Round(time.Minute))
}

// keptAt returns the revision of the daily snapshot or the pin that netsyctl status shows with the time t, or 0. The
// chunks after such a moment are gone, so a reader could not tell from the records that it is the last one before t.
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

// BucketTime returns this machine's time, unless the store's clock is known to be further on. A reader can't ask a store for
// its time, but a running cluster renews the electors' lock every few seconds.
func BucketTime(ctx context.Context, st objectstore.Store) time.Time {
	lock, err := st.Stat(ctx, bucket.ElectorLockKey)
	now := time.Now()
	if err == nil && lock.Modified.After(now) {
		return lock.Modified
	}
	return now
}
