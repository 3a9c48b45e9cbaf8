package lookback

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// MaxListedValue is the size up to which History keeps values.
const MaxListedValue = 1 << 10

// KeyHistory is what the bucket knows about the changes of one key.
type KeyHistory struct {
	Name
	Versions []Version // oldest first
	Omitted  int       // older versions, beyond the limit
}

// History returns the newest versions of a key: at most limit, or all if limit is 0.
func History(ctx context.Context, src replay.Source, key string, limit int) (KeyHistory, replay.Coverage, error) {
	var h *historian
	covered, err := replay.Walk(ctx, src, replay.Visitor{
		Reset: func(replay.Base) error {
			h = &historian{key: key, limit: limit}
			return nil
		},
		Record: func(r *record.Record) error {
			if string(r.Key) == key {
				h.take(r)
			}
			return nil
		},
		Gap: func(after, until record.Revision) { h.gap(after, until) },
	})
	if err != nil {
		return KeyHistory{}, covered, err
	}
	h.closeGap()
	return KeyHistory{Name: NameOf(key, h.kube), Versions: h.versions, Omitted: h.omitted}, covered, nil
}

// historian collects the versions of one key.
type historian struct {
	key      string
	limit    int
	kube     kube.Key
	versions []Version
	omitted  int

	object  kube.Object     // of the last version
	created record.Revision // of the key's present life; 0 if the key doesn't exist
	unseen  *Version        // the deletion to report unless the state after a gap has the key
}

func (h *historian) take(r *record.Record) {
	if h.unseen != nil && r.Revision <= h.unseen.Revision {
		if r.CreateRevision == h.created {
			h.unseen = nil
		} else {
			h.unseen.Revision = r.CreateRevision - 1
		}
	}
	h.closeGap()
	if n := len(h.versions); n > 0 && r.Revision <= h.versions[n-1].Revision {
		return // the state after a gap repeats it
	}
	if h.created = 0; !r.Deleted {
		h.created = r.CreateRevision
		h.kube, _ = kube.Recognize(h.key, r.Value)
	}
	v, object := describe(r, h.kube, &h.object)
	if h.object = object; !r.Deleted && len(r.Value) <= MaxListedValue {
		v.Value = append([]byte{}, r.Value...)
	}
	h.add(v)
}

func (h *historian) gap(after, until record.Revision) {
	if h.closeGap(); h.created > 0 {
		h.unseen = &Version{Change: Deleted, After: after, Revision: until}
	}
}

func (h *historian) closeGap() {
	if h.unseen != nil {
		h.add(*h.unseen)
		h.unseen, h.created = nil, 0
	}
}

func (h *historian) add(v Version) {
	if h.versions = append(h.versions, v); h.limit > 0 && len(h.versions) > h.limit {
		h.versions, h.omitted = h.versions[1:], h.omitted+1
	}
}

// NotFoundError means that a key did not exist at a moment.
type NotFoundError struct {
	Key     string
	At      replay.Point
	Deleted *replay.Point // the key's deletion, if the reader came across it
}

func (e *NotFoundError) Error() string {
	if e.Deleted != nil {
		return fmt.Sprintf("key %q was deleted in %v: revision %d still has it", e.Key, e.Deleted, e.Deleted.Revision-1)
	}
	return fmt.Sprintf("there is no key %q at %v: netsyctl history KEY shows when it existed", e.Key, &e.At)
}

// Get returns the version that a key had at a moment, with its value. Its own error is *NotFoundError.
func Get(ctx context.Context, src replay.Source, key string, at replay.Target) (Name, Version, replay.Result, error) {
	var last record.Record
	var previous []byte
	read, err := replay.Read(ctx, src, at, replay.Visitor{
		Reset: func(replay.Base) error {
			last, previous = record.Record{}, nil
			return nil
		},
		Record: func(r *record.Record) error {
			if string(r.Key) == key {
				previous, last = last.Value, *r
				last.Key, last.Value = []byte(key), append([]byte{}, r.Value...)
			}
			return nil
		},
	})
	switch {
	case err != nil:
		return Name{}, Version{}, read, err
	case last.Deleted:
		err = &NotFoundError{Key: key, At: read.At, Deleted: &replay.Point{Revision: last.Revision, Time: last.CreatedAt}}
		return Name{}, Version{}, read, err
	case last.Revision == 0:
		return Name{}, Version{}, read, &NotFoundError{Key: key, At: read.At}
	}
	k, _ := kube.Recognize(key, last.Value)
	before, _ := kube.ParseObject(previous)
	v, _ := describe(&last, k, &before)
	v.Value = last.Value
	return NameOf(key, k), v, read, nil
}
