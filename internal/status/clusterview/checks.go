package clusterview

import (
	"context"
	"strings"

	"github.com/netsy-io/netsy/internal/bucket/scrub"
)

// Checks are the records of the cluster's own checks. A nil record means that there has been no check yet.
type Checks struct {
	Bucket *scrub.Record `json:"bucket"`
	Copy   *scrub.Record `json:"copy"` // in the second bucket
}

// Checks costs one request, and two for a cluster that has a second bucket.
func (r *Reader) Checks(ctx context.Context, withCopy bool) (c *Checks, err error) {
	c = &Checks{}
	if c.Bucket, err = scrub.Read(ctx, r.store, scrub.Key); err == nil && withCopy {
		c.Copy, err = scrub.Read(ctx, r.store, scrub.CopyKey)
	}
	return c, err
}

// LostIn names the revisions that can't be restored according to a record, which may be nil. It returns "" if all can.
func LostIn(r *scrub.Record) string {
	if r == nil {
		return ""
	}
	var spans []string
	for _, s := range r.Lost {
		spans = append(spans, s.String())
	}
	return strings.Join(spans, ", ")
}
