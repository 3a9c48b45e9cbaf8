// Package verify checks the integrity of a whole bucket: each document, each data file, the chain of chunks, and each
// snapshot against the previous snapshot and the chunks between them. It never writes. DESIGN.md lists the checks and
// their reasons.
package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Options configures Run. Only Store is required.
type Options struct {
	Store     objectstore.Store
	ClusterID string         // expected cluster id; if empty, it is read from the documents
	Logger    hclog.Logger   // may be nil
	Progress  func(Progress) // may be nil
	Advice    advice.Target  // names the cluster in the commands that findings suggest

	// Recent skips the data kept only for restores: pins, and everything before the second-newest snapshot.
	Recent bool
	// NeedsData reports a bucket without any history as an error.
	NeedsData bool
}

// Progress reports the progress of Run.
type Progress struct {
	Phase     string `json:"phase"`
	Objects   int    `json:"objects"`
	OfObjects int    `json:"of_objects"`
	Bytes     int64  `json:"bytes"`
	OfBytes   int64  `json:"of_bytes"`
}

// ErrMoving means that the snapshots changed during every attempt. Run also returns the last attempt's report, whose
// findings may be caused by those changes.
var ErrMoving = errors.New("snapshots keep changing while they are verified: verify again, or while no compactor runs")

// attempts limits how often Run starts over because the snapshots changed. Compactor passes are minutes apart, so
// repeated changes mean that verification is slower than that, and more attempts won't help.
const attempts = 4

// Run verifies the bucket. It is safe to run on a live cluster, and ignores objects written after its listing. Problems
// in the bucket are reported as findings; an error means that the bucket couldn't be read.
//
// Run keeps two or three small entries in memory for each live key.
func Run(ctx context.Context, o Options) (Report, error) {
	ctx = upkeep.Job(ctx) // it reads the whole bucket, and must leave a running cluster room for its commits
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Progress == nil {
		o.Progress = func(Progress) {}
	}
	v := &verifier{o: o, snapshots: snapshot.New(o.Store, snapshot.Options{Logger: o.Logger})}
	for n := 1; ; n++ {
		r, moved, err := v.try(ctx)
		switch {
		case err != nil:
			return r, err
		case !moved || r.Count(Error)+r.Count(Warning) == 0:
			return r, nil
		case n == attempts:
			return r, ErrMoving
		}
		o.Logger.Info("snapshots changed during verification, starting over", "event", logevent.VerifyAgain, "attempt", n)
	}
}

// verifier checks a bucket that a cluster may be writing and compacting. Each attempt takes these steps:
//
//  1. It reads the documents, lists the files, and checks the keyring. Later files are ignored.
//  2. It reads each listed file, and checks that the snapshots and chunks form one history. Without the data keys, it
//     checks only their headers.
//  3. It reads the documents again. Values that only grow, such as the epoch, must be compared with a version that is
//     at least as recent as the files.
//  4. It lists the snapshots again. If they have changed, a compactor may have caused the findings, and Run starts
//     over.
type verifier struct {
	o         Options
	snapshots *snapshot.Store
}

// try makes one attempt to verify the bucket. The boolean result is true if the snapshots changed meanwhile, in which
// case the findings may be spurious.
func (v *verifier) try(ctx context.Context) (r Report, moved bool, err error) {
	r = Report{Findings: []Finding{}}
	docs, err := v.readDocuments(ctx)
	if err != nil {
		return r, false, err
	}
	contents, err := v.list(ctx, docs)
	if err != nil {
		return r, false, fmt.Errorf("verify: listing: %w", err)
	}
	ring, ofKeyring, err := v.checkKeyring(ctx, docs)
	if err != nil {
		return r, false, err
	}
	r, moved, err = v.checkContents(ctx, contents, docs)
	if errors.Is(err, datafile.ErrKey) {
		r, err = v.checkHeaders(ctx, &contents, docs, ring, err)
	}
	r.Findings = append(ofKeyring, r.Findings...)
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return a.Severity.rank() - b.Severity.rank() })
	return r, moved, err
}

// checkContents reads every listed file in full. The boolean result is true if the snapshots changed meanwhile.
func (v *verifier) checkContents(ctx context.Context, contents bucket.Contents, docs *documents) (r Report, moved bool, err error) {
	h, err := v.history(ctx, contents, docs)
	if err != nil {
		return r, false, err
	}
	// Read the documents again, so that increasing values such as the epoch are at least as recent as the files.
	later, err := v.readDocuments(ctx)
	if err != nil {
		return r, false, err
	}
	now, err := bucket.Snapshots(ctx, v.o.Store)
	if err != nil {
		return r, false, fmt.Errorf("verify: listing: %w", err)
	}
	r = h.report
	r.ClusterID = docs.clusterID
	r.Totals.Objects, r.Totals.Bytes = contents.Objects, contents.Bytes
	checkDocuments(&r, docs, later, &contents, h)
	if err := v.checkForeign(ctx, &r, &contents); err != nil {
		return r, false, err
	}
	if v.o.NeedsData && len(contents.Chunks)+len(contents.Snapshots) == 0 && !contents.Has(bucket.BootstrapKey) {
		r.add(Finding{Error, KindState, objectlog.ChunkPrefix, "there is no chunk and no snapshot: nothing to verify, and nothing to restore",
			"check the bucket's name and prefix; if they are right, it was emptied, or no cluster has written to it yet"})
	}
	if err := v.checkPins(ctx, &r, &contents); err != nil {
		return r, false, err
	}
	if !h.broken && contents.Has(scrub.Key) {
		if err := v.downgradeRepaired(ctx, &r); err != nil {
			return r, false, fmt.Errorf("verify: %w", err)
		}
	}
	if v.o.Recent {
		now = now[max(len(now)-2, 0):]
	}
	same := slices.EqualFunc(now, contents.Snapshots, func(a, b objectlog.File) bool { return a.Revision == b.Revision && a.Version == b.Version })
	return r, !same, nil
}

// list returns the objects to verify, and sets docs.fence. It looks for the fence first, so that the
// listing has every chunk before the fence.
func (v *verifier) list(ctx context.Context, docs *documents) (c bucket.Contents, err error) {
	if docs.cluster != nil && docs.cluster.Durability.Mode == registry.ModeRetired {
		if docs.fence, err = v.findFence(ctx); err != nil {
			return c, err
		}
	}
	if !v.o.Recent {
		return bucket.List(ctx, v.o.Store)
	}
	c, err = bucket.ListRecent(ctx, v.o.Store)
	c.Chunks = slices.DeleteFunc(c.Chunks, func(f objectlog.File) bool { return f.Revision == docs.fence })
	return c, err
}

// findFence returns the slot of the fence, or 0 if the log doesn't end in one.
func (v *verifier) findFence(ctx context.Context) (record.Revision, error) {
	snapshots, err := bucket.Snapshots(ctx, v.o.Store)
	if err != nil {
		return 0, err
	}
	slots, err := bucket.Slots(ctx, v.o.Store, objectlog.Newest(snapshots).Revision)
	if err != nil {
		return 0, err
	}
	last := objectlog.Newest(slots)
	if fenced, err := objectlog.HoldsFence(ctx, v.o.Store, last.Info); !fenced {
		return 0, err
	}
	return last.Revision, nil
}

// checkPins reads and verifies each pin.
func (v *verifier) checkPins(ctx context.Context, r *Report, c *bucket.Contents) error {
	for _, p := range c.Pins {
		switch _, err := v.snapshots.At(p.Key).Verify(ctx, p.Revision, nil); {
		case objectlog.Damaged(err):
			r.add(Finding{Error, kindOf(err), p.Key, err.Error(), "the cluster doesn't need it; restore it from a copy of the bucket, or remove it with " +
				v.o.Advice.Netsyctl("pin", "remove", p.Name)})
		case objectlog.Inaccessible(err):
			r.add(inaccessible(p.Key, err))
		case err != nil && !bucket.Gone(err):
			return fmt.Errorf("verify: %w", err)
		}
	}
	return nil
}

// inaccessible returns the finding for an error that is objectlog.Inaccessible.
func inaccessible(key string, err error) Finding {
	if unreadable, ok := errors.AsType[*objectlog.UnreadableError](err); ok {
		return Finding{Error, KindUnreadable, key, fmt.Sprintf("it can't be read, although other objects can (last attempt: %v)", unreadable.Err),
			"verify again; if that finds the same, look for lost disks in the object store, and for a proxy that ends long downloads"}
	}
	return Finding{Error, KindArchived, key, "it is in an archive storage class, and can't be read",
		"remove the lifecycle rule that archives objects, and restore it to the standard class"}
}

func (s Severity) rank() int { return slices.Index([]Severity{Error, Warning, Note}, s) }

// history verifies chunks and snapshots. If a snapshot turns out to be damaged, it starts over without that snapshot.
func (v *verifier) history(ctx context.Context, c bucket.Contents, docs *documents) (*pass, error) {
	damaged := map[record.Revision]error{}
	for {
		p := newPass(v, c, docs, damaged)
		err := p.run(ctx)
		var bad *badSnapshot
		switch {
		case err == nil:
			return p, nil
		case !errors.As(err, &bad):
			return nil, err
		}
		damaged[bad.rev] = bad.err
	}
}

// badSnapshot is the error that aborts a pass when a snapshot is unusable.
type badSnapshot struct {
	rev record.Revision
	err error
}

func (e *badSnapshot) Error() string { return e.err.Error() }
