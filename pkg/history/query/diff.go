package query

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// Difference describes how a key changed between the start and the end of a span.
type Difference struct {
	Name
	Change     Change          `json:"change"`
	Revision   record.Revision `json:"revision,omitempty"` // revision of the last change; 0 if deleted during a gap in the history
	Time       time.Time       `json:"time,omitzero"`
	CatchUp    bool            `json:"catch_up,omitempty"` // see replay.Point
	SizeBefore int             `json:"size_before"`
	Size       int             `json:"size"`

	// Set by AddFields:
	Writer string  `json:"written_by,omitempty"` // who created the object, or changed all of Fields
	Fields []Field `json:"fields,omitempty"`
	Secret bool    `json:"secret,omitempty"`

	readable bool // the final value is an unencrypted Kubernetes object
}

// Diff returns the differences between two moments, ordered by key. It omits keys that are back at their original
// value. It also omits Fleeting keys with a lease, such as locks and Events, because there can be millions per day.
func Diff(ctx context.Context, src replay.Source, sel Selection, since, until replay.Target) ([]Difference, replay.Result, error) {
	d := &differ{sel: sel}
	read, err := ReadSpan(ctx, src, since, until, replay.Visitor{Reset: d.reset, Record: d.take, Since: d.begin})
	if errors.Is(err, replay.ErrGap) {
		read, err = d.readBothStates(ctx, src, since, until)
	}
	if err != nil {
		return nil, read, err
	}
	return d.differences(), read, nil
}

type differ struct {
	sel   Selection
	keys  map[string]*keyDiff
	begun bool            // the state at the span's beginning is complete
	since record.Revision // revision of the starting state; set only if earlier records may be read again
}

type keyDiff struct {
	before, after content
	revision      record.Revision
	time          int64 // in Unix nanoseconds; 0 if it isn't known
	kube          kubePrefix
	leased        bool
	catchUp       bool
	readable      bool // see Difference
}

// listed reports whether the key belongs in Diff's result.
func (k *keyDiff) listed() bool { return k.before != k.after || (!k.before.exists && k.revision > 0) }

// content is the fingerprint of a value. It is zero if the key doesn't exist.
type content struct {
	sum    uint64
	size   int32
	exists bool
}

func (d *differ) reset(replay.Base) error {
	d.keys, d.begun = map[string]*keyDiff{}, false
	return nil
}

func (d *differ) begin() {
	d.begun = true
	for _, k := range d.keys {
		k.before = k.after
	}
}

func (d *differ) take(r *record.Record) error {
	if !d.sel.MayContain(r.Key) {
		return nil
	}
	k := d.keys[string(r.Key)]
	switch {
	case r.Deleted && (k == nil || (!k.before.exists && (k.leased || !d.begun || r.Revision <= d.since))):
		delete(d.keys, string(r.Key))
		return nil
	case k == nil:
		key := string(r.Key)
		meaning, _ := kube.Recognize(key, r.Value)
		if !d.sel.Contains(key, meaning) {
			return nil
		}
		k = &keyDiff{kube: kubePrefixOf(meaning)}
		d.keys[key] = k
	}
	*k = keyDiff{before: k.before, kube: k.kube, revision: r.Revision, leased: r.Lease != 0}
	if !r.CreatedAt.IsZero() {
		k.time, k.catchUp = r.CreatedAt.UnixNano(), replay.PointOf(r).CatchUp
	}
	if !r.Deleted {
		k.after = content{maphash.Bytes(seed, r.Value), int32(len(r.Value)), true}
	}
	if d.begun && k.kube > 0 && k.after != k.before {
		encoding := kube.EncodingOf(r.Value)
		k.readable = encoding != "" && encoding != kube.Encrypted
	}
	return nil
}

// readBothStates reads the state at each of two moments separately. It is used when the bucket no longer has all the
// changes between them.
func (d *differ) readBothStates(ctx context.Context, src replay.Source, since, until replay.Target) (replay.Result, error) {
	first, err := replay.Read(ctx, src, since, replay.Visitor{Reset: d.reset, Record: d.take})
	if err != nil {
		return first, err
	}
	d.begin()
	d.since = first.At.Revision
	forgetSecond := func(replay.Base) error {
		for _, k := range d.keys {
			*k = keyDiff{before: k.before, kube: k.kube}
		}
		return nil
	}
	read, err := replay.Read(ctx, src, until, replay.Visitor{Reset: forgetSecond, Record: d.take})
	read.Since, read.Warnings = first.At, append(first.Warnings, read.Warnings...)
	return read, err
}

func (d *differ) differences() []Difference {
	n := 0
	for _, k := range d.keys {
		if d.begun && k.listed() {
			n++
		}
	}
	all := make([]Difference, 0, n)
	for key, k := range d.keys {
		if !d.begun || !k.listed() {
			continue
		}
		diff := Difference{
			Name: k.kube.name(key), Change: Changed, Revision: k.revision, SizeBefore: int(k.before.size), Size: int(k.after.size),
			CatchUp: k.catchUp, readable: k.readable,
		}
		switch {
		case k.before == k.after:
			diff.Change = Fleeting
		case !k.before.exists:
			diff.Change = Created
		case !k.after.exists:
			diff.Change = Deleted
		}
		if k.time != 0 {
			diff.Time = time.Unix(0, k.time).UTC()
		}
		all = append(all, diff)
	}
	slices.SortFunc(all, func(a, b Difference) int { return strings.Compare(a.Key, b.Key) })
	return all
}

// Point returns the last change.
func (d *Difference) Point() replay.Point {
	return replay.Point{Revision: d.Revision, Time: d.Time, CatchUp: d.CatchUp}
}
