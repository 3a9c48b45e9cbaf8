package compactor

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// longestRest bounds the time between two passes of a compactor that knows the cluster's revision.
	longestRest = 30 * time.Minute
	// rekeyTime is how long passes follow each other after a change of the data key, which takes several snapshots.
	rekeyTime = 10 * time.Minute
	// largeRevision is the size that is assumed of a revision which the compactor has not seen.
	largeRevision = 1 << 20
)

// rest lets a compactor inside a node skip passes that would find nothing to do. Every node has a compactor, and a pass
// a minute from each would be a quarter of a small cluster's bill.
type rest struct {
	revision   record.Revision // of the cluster when the last pass began
	key        datafile.KeyID
	keyChanged time.Time
}

// skips reports whether the pass whose turn has come can be left out.
func (r *rest) skips(ctx context.Context, o *Options, last *Result) bool {
	if o.Node == nil {
		return false
	}
	if key, err := encryption.WriteKey(ctx, o.Store, 1); err == nil && key.ID() != r.key {
		r.key, r.keyChanged = key.ID(), time.Now()
	}
	revision := o.Node.Revision()
	if last != nil && last.Err == nil && last.Report.Outcome == Done && time.Since(r.keyChanged) >= rekeyTime {
		since, written := time.Since(last.At), int64(revision-r.revision)
		if since < min(longestRest, o.Retention) && o.Thresholds.due(Beyond{Records: written, Size: written * largeRevision, Age: since}) == "" {
			return true
		}
	}
	r.revision = revision
	return false
}
