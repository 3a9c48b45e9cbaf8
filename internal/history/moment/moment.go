// Package moment reads the ways in which people name a point in a cluster's history.
package moment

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
	"github.com/netsy-io/netsy/internal/bucket/pin"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Forms lists what Parse accepts, for help texts and messages.
const Forms = `"10m ago", "3d ago", 2026-03-01T12:00:00Z, "now", a revision, or a pin's name`

// Moment is a point in history as somebody wrote it. At most one field is set; the zero Moment is "now".
type Moment struct {
	Revision record.Revision
	Time     time.Time
	Ago      time.Duration
	Pin      string
}

// timeLayouts are RFC 3339, and the ways in which netsyctl and other tools print it. All have a zone, because a guessed
// zone would silently move a restore by hours.
var timeLayouts = []string{
	time.RFC3339Nano, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04Z07:00", "2006-01-02 15:04Z07:00",
	"2006-01-02 15:04:05 UTC", "2006-01-02 15:04:05 -0700",
}

var (
	revisionRE = regexp.MustCompile(`^[-+]?\d+$`)
	dateRE     = regexp.MustCompile(`^\d{4}-\d\d-\d\d`)
)

// Parse reads one of the Forms.
func Parse(text string) (Moment, error) {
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
		for _, layout := range timeLayouts {
			if t, err := time.Parse(layout, strings.ToUpper(s)); err == nil && !t.IsZero() {
				return Moment{Time: t}, nil
			}
		}
		return Moment{}, fmt.Errorf("a time must be like 2026-03-01T12:00:00Z or 2026-03-01T12:00:00+01:00, with its zone (got %q)", text)
	case pin.CheckName(s) == nil:
		return Moment{Pin: s}, nil
	}
	if _, err := ParseDuration(s); err == nil {
		return Moment{}, fmt.Errorf("%q is a length of time: write %q, with the quotes", text, s+" ago")
	}
	return Moment{}, fmt.Errorf("%q is no moment: write %s", text, Forms)
}

const day = 24 * time.Hour

var (
	termRE = regexp.MustCompile(`^(\d+(?:\.\d+)?) *([a-z]+) *`)
	units  = map[string]time.Duration{
		"ms": time.Millisecond,
		"s":  time.Second, "sec": time.Second, "second": time.Second, "seconds": time.Second,
		"m": time.Minute, "min": time.Minute, "minute": time.Minute, "minutes": time.Minute,
		"h": time.Hour, "hour": time.Hour, "hours": time.Hour,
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
		p, err := pin.Find(ctx, st, m.Pin)
		if errors.Is(err, pin.ErrNotFound) {
			err = fmt.Errorf("%w; a moment is %s", err, Forms)
		}
		return p.Revision, time.Time{}, err
	}
	return 0, Now(ctx, st).Add(-m.Ago), nil
}

// keptAt returns the revision of the daily snapshot or the pin that netsyctl status shows with the time t, or 0. The
// chunks after such a moment are gone, so a reader could not tell from the records that it is the last one before t.
func keptAt(ctx context.Context, st objectstore.Store, t time.Time) (record.Revision, error) {
	snapshots, err := bucket.Snapshots(ctx, st)
	if err != nil {
		return 0, err
	}
	pins, err := pin.List(ctx, st)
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

// Now returns this machine's time, unless the store's clock is known to be further on. A reader can't ask a store for
// its time, but a running cluster renews the electors' lock every few seconds.
func Now(ctx context.Context, st objectstore.Store) time.Time {
	lock, err := st.Stat(ctx, bucket.ElectorLockKey)
	now := time.Now()
	if err == nil && lock.Modified.After(now) {
		return lock.Modified
	}
	return now
}
