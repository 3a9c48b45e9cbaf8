package query

import (
	"hash/maphash"
	"time"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// writerUndo is reported as the writer of an object created with the UID of a deleted one, because kube-apiserver
	// never reuses a UID.
	writerUndo = "netsyctl undo"
	// managerLag is the maximum delay between a field manager's timestamp and the resulting record. It matches
	// kube-apiserver's request timeout.
	managerLag = time.Minute
)

var seed = maphash.MakeSeed()

// writers determines who wrote each version of one key. The newest field manager is not always the writer, because undo
// and import write old values with their old managers.
type writers struct {
	previous kube.Object
	revision record.Revision // of previous
	seen     map[uint64]bool // the hashes of earlier versions
}

// next processes the key's next record and its decoded object. It returns the name of the client that wrote the record,
// or "" if the writer is unknown.
func (w *writers) next(r *record.Record, o kube.Object) string {
	if o.Kind == "" {
		return ""
	}
	if w.seen == nil {
		w.seen = map[uint64]bool{}
	}
	sum := maphash.Bytes(seed, r.Value)
	previous, repeated, follows := w.previous, w.seen[sum], w.revision == r.PrevRevision
	w.previous, w.revision, w.seen[sum] = o, r.Revision, true
	switch created := r.Version == 1; {
	case created && o.UID != "" && o.UID == previous.UID:
		return writerUndo
	case repeated:
		return ""
	case created:
		previous = kube.Object{}
	case !follows:
		return ""
	}
	name, at := o.Writer(&previous)
	if !at.IsZero() && r.CreatedAt.Sub(at) > managerLag {
		return ""
	}
	return name
}
