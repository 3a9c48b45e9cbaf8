package clusterview

import (
	"context"
	"strings"

	"github.com/netsy-io/netsy/internal/bucket/scrub"
)

// Checks holds the results of the cluster's integrity checks. A record is nil if no check has run yet.
type Checks struct {
	Bucket *scrub.Record `json:"bucket"`
	Copy   *scrub.Record `json:"copy"` // the check of the copy in the second bucket
}

// Checks reads the results of the integrity checks. It costs one request, or two with a second bucket.
func (r *Reader) Checks(ctx context.Context, withCopy bool) (c *Checks, err error) {
	c = &Checks{}
	if c.Bucket, err = scrub.Read(ctx, r.store, scrub.Key); err == nil && withCopy {
		c.Copy, err = scrub.Read(ctx, r.store, scrub.CopyKey)
	}
	return c, err
}

// LostIn formats the revisions that r reports as unrestorable. It returns "" if there are none or r is nil.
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
