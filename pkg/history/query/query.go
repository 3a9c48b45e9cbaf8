// Package query implements queries over a cluster's history: a key's changes, its value at a moment, the differences
// between two moments, and space usage. Each query is a replay.Visitor whose memory use depends on the number of keys,
// not on the size of the values.
package query

import (
	"context"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// ReadSpan is like replay.ReadSpan, but the span may also start at a time before the cluster was created.
func ReadSpan(ctx context.Context, src replay.Source, since, until replay.Target, v replay.Visitor) (replay.Result, error) {
	read, err := replay.ReadSpan(ctx, src, since, until, v)
	var e *replay.UnreachableError
	if errors.As(err, &e) && e.Above != nil && e.Above.Revision == 1 && e.Target == since {
		return replay.ReadSpan(ctx, src, replay.Target{Revision: 1}, until, v)
	}
	return read, err
}

// Name is a key, plus the kind, namespace and name if it is a Kubernetes key.
type Name struct {
	Key       string `json:"key"`
	KeyBase64 []byte `json:"key_base64,omitempty"` // set if the key isn't valid UTF-8, and so can't be a JSON string
	Kind      string `json:"kind,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
}

// NameOf returns the Name of a key. k is zero for a non-Kubernetes key.
func NameOf(key string, k kube.Key) Name {
	n := Name{Key: key, Kind: k.Kind(), Namespace: k.Namespace, Name: k.Name}
	if !utf8.ValidString(key) {
		n.KeyBase64 = []byte(key)
	}
	return n
}

// kubePrefix is a compact form of kube.Recognize's result: the length of the key's prefix plus one, or 0 for a
// non-Kubernetes key.
type kubePrefix int32

func kubePrefixOf(k kube.Key) kubePrefix {
	if k.Name == "" {
		return 0
	}
	return kubePrefix(len(k.Prefix) + 1)
}

func (p kubePrefix) name(key string) Name {
	var k kube.Key
	if p > 0 {
		k, _ = kube.ParseKeyUnder(key[:p-1], key)
	}
	return NameOf(key, k)
}

// Change is the kind of change made to a key.
type Change string

const (
	Created Change = "created"
	Changed Change = "changed"
	Deleted Change = "deleted"
	// Fleeting is a key that was both created and deleted between two moments.
	Fleeting Change = "came and went"
)

// Version describes one record of a key.
type Version struct {
	Revision record.Revision `json:"revision"`
	Time     time.Time       `json:"time,omitzero"`      // by the Primary's clock; imported records have none
	CatchUp  bool            `json:"catch_up,omitempty"` // see replay.Point
	Change   Change          `json:"change"`
	Size     int             `json:"size"` // value size in bytes
	Lease    int64           `json:"lease,omitempty"`
	// After is set if the key was deleted during a gap in the history. The deletion then happened after this revision,
	// and no later than Revision.
	After record.Revision `json:"after_revision,omitempty"`

	// Set only for Kubernetes objects.
	Encoding kube.Encoding `json:"encoding,omitempty"`
	UID      string        `json:"uid,omitempty"`
	Writer   string        `json:"written_by,omitempty"` // the field manager
	Deleting bool          `json:"deleting,omitempty"`
	Secret   bool          `json:"secret,omitempty"`
	Fields   []Field       `json:"fields,omitempty"` // changes from the previous version; set only by History

	Value []byte `json:"-"` // nil if it was not kept
}

// Point returns the version's place in the history.
func (v *Version) Point() replay.Point {
	return replay.Point{Revision: v.Revision, Time: v.Time, CatchUp: v.CatchUp}
}

// describe returns a record's Version without the value. w must have seen the key's earlier records.
func describe(r *record.Record, k kube.Key, w *writers) Version {
	v := Version{Revision: r.Revision, Time: r.CreatedAt, Change: Changed, Size: len(r.Value), Lease: r.Lease}
	v.CatchUp = replay.PointOf(r).CatchUp
	switch {
	case r.Deleted:
		v.Change = Deleted
	case r.Created || r.Version == 1:
		v.Change = Created
	}
	o, _ := kube.ParseObject(r.Value)
	v.Encoding, v.UID, v.Writer, v.Deleting = o.Encoding, o.UID, w.next(r, o), o.Deleting
	// A value under a Secret's key is hidden even if it is not a valid Kubernetes object.
	if k.Name == "" {
		k, _ = kube.ParseKey(string(r.Key))
	}
	v.Secret = !r.Deleted && (k.Kind() == "secrets" || o.Kind == "Secret")
	return v
}
