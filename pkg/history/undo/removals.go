package undo

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sort"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

var seed = maphash.MakeSeed()

// A window is the part of the history that is searched for removals. The zero window begins with the newest snapshot.
type window struct {
	since replay.Target
	whole bool
}

// A scan finds the removals in a window. A tombstone has no value, so the scan reads the window twice: findEnds finds
// the removed keys, and findVersions collects their values.
type scan struct {
	src    replay.Source
	wanted func(key []byte) bool
	keep   func(*record.Record, *removal) (spooled, error)

	window   window
	covered  []replay.Segment // the ranges of history that were read; never empty
	warnings []string
	tailErr  error
	removals []*removal            // sorted by start revision
	byKey    map[string][]*removal // oldest first

	// A read of the whole history skips what it can't read, and can't tell where the history ends.
	// These fields keep what the earlier reads have shown.
	newest            record.Revision // the highest revision that any read has reached
	presentUnreadable bool            // no snapshot leads to the end of the history
}

func keepNothing(*record.Record, *removal) (spooled, error) { return spooled{}, nil }

func (s *scan) run(ctx context.Context, w window) error {
	s.window, s.removals = w, nil
	err := s.findEnds(ctx)
	if !w.whole && (errors.Is(err, replay.ErrGap) || errors.Is(err, replay.ErrUnreachable)) {
		if w == (window{}) {
			s.presentUnreadable = true
		}
		return s.run(ctx, window{whole: true})
	}
	if err != nil || len(s.byKey) == 0 {
		return err
	}
	if !w.whole { // the compactor may have written another snapshot meanwhile
		s.window.since = replay.Target{Revision: s.first().Revision}
	}
	if err := s.findVersions(ctx); err != nil {
		return err
	}
	for _, lives := range s.byKey {
		s.removals = append(s.removals, lives...)
	}
	// Drop the removals for which the history has only the tombstone.
	s.removals = slices.DeleteFunc(s.removals, func(r *removal) bool { return r.created == 0 })
	linkCauses(s.removals)
	if inferUninstalls(s.removals) {
		linkCauses(s.removals)
	}
	return nil
}

// first returns the point since which the scan has seen every change.
func (s *scan) first() replay.Point { return s.covered[len(s.covered)-1].First }

// last returns the last point that the scan has read.
func (s *scan) last() replay.Point { return s.covered[len(s.covered)-1].Last }

// sawAll reports whether the scan has covered all of the retained history.
func (s *scan) sawAll() bool { return s.window.whole || s.first().Revision == 1 }

func (s *scan) read(ctx context.Context, v replay.Visitor) (replay.Coverage, error) {
	if s.window.whole {
		return replay.Walk(ctx, s.src, v)
	}
	read, err := query.ReadSpan(ctx, s.src, s.window.since, replay.Target{}, v)
	return replay.Coverage{Segments: []replay.Segment{{First: read.First, Last: read.At}}, TailErr: read.TailErr}, err
}

func (s *scan) findEnds(ctx context.Context) error {
	terminating, records := map[string]replay.Point{}, releaseRecords{}
	var previous *removal
	add := func(key string, began replay.Point, gone record.Revision) *removal {
		r := &removal{key: key, began: began, gone: gone, back: notYet}
		s.byKey[key] = append(s.byKey[key], r)
		return r
	}
	covered, err := s.read(ctx, replay.Visitor{
		Reset: func(replay.Base) error {
			s.byKey, previous = map[string][]*removal{}, nil
			clear(terminating)
			clear(records)
			return nil
		},
		Gap: func(_, _ record.Revision) { clear(terminating) },
		Record: func(rec *record.Record) error {
			if !s.wanted(rec.Key) {
				return nil
			}
			began, begun := terminating[string(rec.Key)]
			if !begun {
				began = replay.PointOf(rec)
			}
			if ending(rec) {
				terminating[string(rec.Key)] = began
			} else if begun {
				delete(terminating, string(rec.Key))
				if !rec.Deleted && kube.EncodingOf(rec.Value) != kube.Encrypted {
					// Keep a cancelled removal, so that an interrupted undo can find it again.
					add(string(rec.Key), began, rec.Revision).kept = true
				}
			}
			lastRecord := records.track(rec)
			if rec.Deleted {
				r := add(string(rec.Key), began, rec.Revision)
				r.lastRecord = lastRecord
				if previous != nil && previous.gone == r.gone {
					previous.bulk, r.bulk = true, true
				}
				previous = r
			}
			return nil
		},
	})
	if err != nil {
		return err
	}
	if len(covered.Segments) == 0 {
		return advice.Errorf("the bucket has no history that can be read: check the bucket's name, and see %s",
			advice.Netsyctl("bucket", "verify"))
	}
	for key, began := range terminating {
		add(key, began, notYet)
	}
	s.covered, s.warnings, s.tailErr = covered.Segments, covered.Damage, covered.TailErr
	s.newest = max(s.newest, s.last().Revision)
	return nil
}

func (s *scan) findVersions(ctx context.Context) error {
	end := s.last().Revision
	covered, err := s.read(ctx, replay.Visitor{
		Reset: func(replay.Base) error {
			for _, lives := range s.byKey {
				for _, r := range lives {
					r.created, r.back = 0, notYet
				}
			}
			return nil
		},
		Record: func(rec *record.Record) error {
			if lives := s.byKey[string(rec.Key)]; lives != nil && !rec.Deleted && rec.Revision <= end {
				return s.takeVersion(rec, lives)
			}
			return nil
		},
	})
	if covered.TailErr != nil {
		s.tailErr = covered.TailErr
	}
	if err != nil || !s.window.whole {
		return err
	}
	// This read may have skipped an object that findEnds could read, and so lack a key's last value.
	for _, damage := range covered.Damage {
		if !slices.Contains(s.warnings, damage) {
			s.warnings = append(s.warnings, damage)
		}
	}
	s.covered = overlap(s.covered, covered.Segments)
	if len(s.covered) == 0 {
		return replay.ErrMoving
	}
	return nil
}

// takeVersion adds a record to the next removal of the record's key. The second argument holds all removals of that
// key, oldest first.
func (s *scan) takeVersion(rec *record.Record, lives []*removal) (err error) {
	i := sort.Search(len(lives), func(i int) bool { return lives[i].gone > rec.Revision })
	returns := rec.Version == 1 || (i > 0 && lives[i-1].kept && lives[i-1].back == notYet)
	if i == len(lives) && !returns {
		return nil
	}
	f := factsOf(lives[0].key, rec.Value, rec.Lease)
	v := version{at: replay.PointOf(rec), length: len(rec.Value), sum: maphash.Bytes(seed, rec.Value)}
	if returns && f.object.UID == "" && i > 0 && slices.ContainsFunc(lives[i-1].versions, func(old version) bool { return old.sum == v.sum }) {
		lives[i-1].back = rec.Revision
	}
	if returns && f.object.UID != "" && f.object.Helm.Status != kube.Uninstalled {
		for _, earlier := range lives[:i] {
			if earlier.uid == f.object.UID {
				earlier.back = min(earlier.back, rec.Revision)
			}
		}
	}
	if i == len(lives) {
		return nil
	}
	r := lives[i]
	if r.created != rec.CreateRevision {
		r.created, r.versions = rec.CreateRevision, nil
	}
	r.uninstall = f.object.Helm.Status == kube.Uninstalling && f.key.RecordedRelease() != ""
	if f.object.Deleting && len(r.versions) > 0 {
		return nil
	}
	r.kube, r.size, r.transient = f.key, len(rec.Value), transient(f, false) != ""
	r.uid, r.account, r.owners, r.encrypted = f.object.UID, f.object.Account, f.object.Owners, f.object.Encoding == kube.Encrypted
	r.release, r.automatic = cmp.Or(f.key.RecordedRelease(), f.object.Helm.Release), automatic(f, rec.Value, r.began)
	if f.object.Deleting {
		return nil
	}
	if r.transient || r.kube.Name == "" {
		r.versions = r.versions[:0] // only the last version matters
	}
	v.spooled, err = s.keep(rec, r)
	r.versions = append(r.versions, v)
	return err
}
