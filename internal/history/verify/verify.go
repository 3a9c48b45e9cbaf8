// Package verify reads a whole bucket and says whether it is sound: each document, each
// file, the chain of chunks, and each snapshot against the one before it and the chunks
// between. It changes nothing. DESIGN.md tells what is held against what, and why.
package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/scrub"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Options of Run. Store is needed.
type Options struct {
	Store     objectstore.Store
	ClusterID string         // that the documents must be of; "": what cluster.json says
	Logger    hclog.Logger   // nil = none
	Progress  func(Progress) // nil = nobody is told

	// Recent leaves out what is kept only for restores: pins, and all before the second-newest snapshot.
	Recent bool
	// NeedsData makes it an error that the bucket holds no history at all.
	NeedsData bool
}

// Progress says how far Run is.
type Progress struct {
	Phase     string `json:"phase"`
	Objects   int    `json:"objects"`
	OfObjects int    `json:"of_objects"`
	Bytes     int64  `json:"bytes"`
	OfBytes   int64  `json:"of_bytes"`
}

// ErrMoving: the compactor replaced what was being read each time it was tried. The report
// is of the last try: what it finds wrong may only have been replaced meanwhile.
var ErrMoving = errors.New("snapshots keep changing while they are verified: verify again, or while no compactor runs")

// attempts bounds how often reading begins anew because snapshots came or went meanwhile.
// Compactors work minutes apart: more in a row mean that reading takes longer than that.
const attempts = 4

// Run verifies. It may run while the cluster is at work: what is written meanwhile isn't
// looked at. Without an error the report is what was found, whatever that is; an error
// means that the bucket couldn't be read.
//
// Memory holds, for each key of the store that exists, some numbers, two or three times.
func Run(ctx context.Context, o Options) (Report, error) {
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
		o.Logger.Info("snapshots came or went while they were read, beginning anew", "event", logevent.VerifyAgain, "attempt", n)
	}
}

type verifier struct {
	o         Options
	snapshots *snapshot.Store
}

// try reads everything once. moved says that snapshots came or went meanwhile: what seems
// wrong may have been replaced.
func (v *verifier) try(ctx context.Context) (r Report, moved bool, err error) {
	r = Report{Findings: []Finding{}}
	docs, err := v.readDocuments(ctx)
	if err != nil {
		return r, false, err
	}
	contents, err := v.list(ctx)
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

// checkContents reads every file that was listed to its end. moved is as in try.
func (v *verifier) checkContents(ctx context.Context, contents bucket.Contents, docs *documents) (r Report, moved bool, err error) {
	h, err := v.history(ctx, contents, docs)
	if err != nil {
		return r, false, err
	}
	// What only grows is read again, so that it is not older than what it is held against.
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
	checkForeign(&r, &contents)
	if v.o.NeedsData && len(contents.Chunks)+len(contents.Snapshots) == 0 && !contents.Has(bucket.BootstrapKey) {
		r.add(Finding{Error, KindState, objectlog.ChunkPrefix, "there is no chunk and no snapshot: nothing to verify, and nothing to restore",
			"check the bucket's name and prefix; if they are right, it was emptied, or no cluster has written to it yet"})
	}
	if err := v.checkPins(ctx, &r, &contents); err != nil {
		return r, false, err
	}
	if !h.broken && contents.Has(scrub.Key) {
		if err := v.excuse(ctx, &r); err != nil {
			return r, false, fmt.Errorf("verify: %w", err)
		}
	}
	if v.o.Recent {
		now = now[max(len(now)-2, 0):]
	}
	same := slices.EqualFunc(now, contents.Snapshots, func(a, b bucket.File) bool { return a.Revision == b.Revision && a.Version == b.Version })
	return r, !same, nil
}

// list lists what is to be verified.
func (v *verifier) list(ctx context.Context) (bucket.Contents, error) {
	if v.o.Recent {
		return bucket.ListRecent(ctx, v.o.Store)
	}
	return bucket.List(ctx, v.o.Store)
}

// checkPins reads each pin to its end.
func (v *verifier) checkPins(ctx context.Context, r *Report, c *bucket.Contents) error {
	for _, p := range c.Pins {
		switch _, err := v.snapshots.At(p.Key).Verify(ctx, p.Revision, nil); {
		case objectlog.Damaged(err):
			r.add(Finding{Error, kindOf(err), p.Key, err.Error(), "the cluster doesn't need it; bring it back from a copy of the bucket, or remove it with netsyctl pin remove"})
		case err != nil && !bucket.Gone(err):
			return fmt.Errorf("verify: %w", err)
		}
	}
	return nil
}

func (s Severity) rank() int { return slices.Index([]Severity{Error, Warning, Note}, s) }

// history verifies chunks and snapshots. A snapshot that turns out to be damaged is left
// out, and all is begun anew without it.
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

// badSnapshot: a snapshot can't be used. It ends a pass.
type badSnapshot struct {
	rev record.Revision
	err error
}

func (e *badSnapshot) Error() string { return e.err.Error() }
