package bucket

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file keeps named moments of a cluster's history.
//
// A pin is one immutable object below pins/: a snapshot of its own, whose key says everything else. It depends on no
// chunk and no other snapshot, so nothing that a compactor of any version frees, however late, can harm it.

// PinPrefix is where pins lie in a bucket.
const PinPrefix = "pins/"

// MaxPinLifetime is how long a pin may last at most.
const MaxPinLifetime = 10 * 365 * 24 * time.Hour

// ErrPinNotFound means that no pin has the name that was asked for.
var ErrPinNotFound = errors.New("there is no such pin")

// Pin is a named moment.
type Pin struct {
	Name     string
	Revision record.Revision
	Time     time.Time     // when that revision was written, in whole seconds
	Lifetime time.Duration // in whole seconds, from the moment at which the object was first stored, in whichever bucket
	objectstore.Info
}

// A name begins with a letter, so that it can't be taken for a revision or a time. It has no capitals, because some
// file systems would not tell two such names apart.
const namePattern = `[a-z][a-z0-9._-]{0,62}`

var (
	nameRE = regexp.MustCompile(`^` + namePattern + `$`)
	keyRE  = regexp.MustCompile(`^` + PinPrefix + `(` + namePattern + `)/(\d{19})-(\d{1,12})-(\d{1,9})s-[a-z0-9]+\.netsy$`)
)

// CheckPinName returns why name can't be that of a pin, or nil.
func CheckPinName(name string) error {
	switch {
	case name == "now":
		return errors.New(`"now" is a time, and can't be the name of a pin`)
	case !nameRE.MatchString(name):
		return fmt.Errorf("%q can't be the name of a pin: use up to 63 of a-z, 0-9, '.', '_' and '-', beginning with a letter", name)
	}
	return nil
}

// PinKey returns the key for a new pin. Its random part makes sure that a late deletion of an expired pin never hits a
// new one of the same name.
func PinKey(name string, rev record.Revision, written time.Time, lifetime time.Duration) string {
	return fmt.Sprintf("%s%s/%s-%d-%ds-%s.netsy", PinPrefix, name, rev.Key(), max(written.Unix(), 0), lifetime/time.Second,
		strings.ToLower(rand.Text()[:8]))
}

// ParsePin returns the pin that a listed object is. ok is false if its key is not that of a pin.
func ParsePin(o objectstore.Info) (p Pin, ok bool) {
	m := keyRE.FindStringSubmatch(o.Key)
	if m == nil {
		return Pin{}, false
	}
	rev, err := record.ParseRevisionKey(m[2])
	if err != nil || rev < 1 {
		return Pin{}, false
	}
	written, _ := strconv.ParseInt(m[3], 10, 64) // keyRE admits only numbers that fit
	seconds, _ := strconv.ParseInt(m[4], 10, 64)
	return Pin{Name: m[1], Revision: rev, Time: time.Unix(written, 0).UTC(), Lifetime: time.Duration(seconds) * time.Second, Info: o}, true
}

// Expires returns when the pin ends, by the store's clock.
func (p Pin) Expires() time.Time { return p.Modified.Add(p.Lifetime) }

// Expired reports whether the pin has ended when the store's clock shows now. A pin of unknown age has not.
func (p Pin) Expired(now time.Time) bool { return !p.Modified.IsZero() && !p.Expires().After(now) }

// ListPins returns all pins in the order in which they were stored, including those that have expired but are still there.
func ListPins(ctx context.Context, st objectstore.Store) (all []Pin, err error) {
	err = retry.Request(ctx, func() error {
		all = nil
		return objectstore.ListAll(ctx, st, PinPrefix, "", func(o objectstore.Info) error {
			if p, ok := ParsePin(o); ok {
				all = append(all, p)
			}
			return nil
		})
	})
	var notes Ages
	if err == nil && len(all) > 0 {
		notes, err = ListAges(ctx, st)
	}
	if err != nil {
		return nil, fmt.Errorf("listing pins: %w", err)
	}
	for i, p := range all {
		all[i].Modified = notes.Stored(p.Key, p.Modified)
	}
	slices.SortStableFunc(all, func(a, b Pin) int { return a.Modified.Compare(b.Modified) })
	return all, nil
}

// FindPin returns the pin of that name. If there are several, as in a copy of a bucket in which the name was used again,
// the newest counts.
func FindPin(ctx context.Context, st objectstore.Store, name string) (Pin, error) {
	all, err := ListPins(ctx, st)
	if err != nil {
		return Pin{}, err
	}
	for _, p := range slices.Backward(all) {
		if p.Name == name {
			return p, nil
		}
	}
	return Pin{}, fmt.Errorf("%w: %q; netsyctl pin list shows the pins of %s", ErrPinNotFound, name, st)
}
