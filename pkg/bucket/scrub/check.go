package scrub

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Options configures a Checker. Store and ClusterID are required.
type Options struct {
	Store     objectstore.Store // the cluster's bucket, with its keys
	ClusterID string
	Copy      objectstore.Store // if set, this copy of Store is checked instead
	ReadOnly  bool              // the record is kept in memory, and not in Store

	// Handoff, if set, spares a check of Changes the snapshot that a compactor has just verified.
	Handoff *snapshot.Handoff

	Dir     string       // for temporary snapshots; the default is os.TempDir()
	Logger  hclog.Logger // optional
	Metrics *Metrics     // optional
}

// Depth selects the objects that a check reads.
type Depth int

const (
	Changes Depth = iota // like Present, but skips objects that this Checker has already verified
	Present              // all objects that a new node would load
	Whole                // like Present, and also the history retained for restores
)

// Checker checks one bucket while the nodes still have the data with which to repair it.
//
// A check reads what a new node would load: the newest snapshot, and the chunks after it. The Checker remembers the
// version of each object that it found intact, so most checks read only new objects. At longer intervals it reads
// everything again, and also the history that is kept for restores (see Depth and Schedule).
//
// A node calls Tick regularly, which runs the checks that are due. If the current state can't be restored, Tick calls
// the node's repair, which publishes a snapshot from its disk, and checks again. The findings go into a Record in the
// bucket, from which status reports them. netsyctl calls Check instead, which writes nothing.
//
// A Checker is not safe for concurrent use.
type Checker struct {
	o         Options
	checked   objectstore.Store
	key       string // where the record is stored
	schedule  Schedule
	snapshots *snapshot.Store

	record   Record
	stored   Record                  // the record as it was last read from or written to the bucket
	verified map[string]verifiedFile // the objects that a new node would load, by key
	end      logEnd
	strays   []objectstore.Info // those that a new node would list
	skipped  error              // see present.skipped

	due, wholeDue time.Time

	suspected    time.Time // when Suspect last had an effect
	suspectPause time.Duration
}

// verifiedFile is an object that was read and found intact.
type verifiedFile struct {
	version    objectstore.Version
	size       int64
	holds      Span
	firstEpoch record.Epoch // set only for a chunk
	lastEpoch  record.Epoch
}

func (s verifiedFile) last() record.Pos { return record.Pos{Epoch: s.lastEpoch, Revision: s.holds.To} }

func (s verifiedFile) is(f objectlog.File) bool { return s.version == f.Version && s.size == f.Size }

// New returns a Checker.
func New(o Options) *Checker {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil, "", "")
	}
	c := &Checker{o: o, checked: o.Store, key: Key, schedule: OfBucket, due: time.Now().Add(firstAfter)}
	if o.Copy != nil {
		c.checked, c.key, c.schedule = o.Copy, CopyKey, OfCopy
	}
	c.snapshots = snapshot.New(c.checked, snapshot.Options{Logger: o.Logger})
	return c
}

// Check reads the bucket, and returns the stored record updated with its findings. It writes nothing. An error does not
// imply damage: the store is unavailable, a key is missing, or a later release wrote the objects.
func (c *Checker) Check(ctx context.Context, depth Depth) (*Record, error) {
	ctx = upkeep.Attended(ctx)
	c.load(ctx)
	if err := c.check(ctx, depth); err != nil {
		return nil, fmt.Errorf("checking %s: %w", c.checked, err)
	}
	if c.skipped != nil {
		c.setError(c.skipped)
	}
	r := c.record
	return &r, nil
}

// setError makes err, which may be nil, the record's error.
func (c *Checker) setError(err error) {
	c.record.Error = ""
	if err != nil {
		c.record.Error = objectstore.Message(err)
	}
}

func (c *Checker) check(ctx context.Context, depth Depth) error {
	began := time.Now().UTC()
	p, err := c.confirmedPresent(ctx, depth)
	if err != nil {
		return err
	}
	damaged, lost := c.record.before(p.base)
	if depth == Whole {
		if damaged, lost, err = c.readPast(ctx, p.base.To); err != nil {
			return err
		}
		c.record.ReadWhole = began
	}
	if reach := p.reach(p.base.To); reach < max(c.end.snapshot, c.end.slot) {
		lost = append(lost, Span{From: reach + 1})
	}
	damaged = append(damaged, p.damaged...)
	slices.SortFunc(damaged, func(a, b Damage) int { return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Key, b.Key)) })
	damaged = newest(damaged, maxListed)
	for _, d := range damaged {
		if !c.record.Lists(d.Key) {
			c.o.Metrics.found.Inc()
			c.o.Logger.Error("an object is missing or damaged", "event", logevent.BucketDamaged, "store", c.checked.String(),
				"key", d.Key, "problem", d.Problem, "restorable", !p.broken)
		}
	}
	r := &c.record
	r.Checked, r.Broken, r.Damaged, r.Lost = began, p.broken, damaged, newest(lost, maxListed)
	return nil
}

// newest returns the last n elements.
func newest[T any](all []T, n int) []T { return all[max(len(all)-n, 0):] }

// note records err if it means that f is damaged, and ignores it if f no longer exists. It returns any other error.
func (h *holdings) note(f objectlog.File, err error) error {
	switch {
	case objectlog.Corrupt(err):
		h.damaged = append(h.damaged, Damage{f.Key, f.Revision, f.Version, fmt.Sprintf("%.500s", err)})
	case !bucket.Gone(err):
		return err
	}
	return nil
}

// load adopts the stored record if another process has changed it. If it can't be read, checking continues without it.
func (c *Checker) load(ctx context.Context) {
	if c.o.ReadOnly {
		return
	}
	switch r, err := Read(ctx, c.o.Store, c.key); {
	case err != nil:
		c.o.Logger.Debug("the last check is unknown", "error", err)
	case r == nil:
		c.stored = Record{}
	case !r.sameFindings(&c.stored):
		c.record, c.stored = *r, *r
	}
}

// save writes the record if its findings have changed, or if the stored one is older than refreshEvery.
func (c *Checker) save(ctx context.Context) error {
	if c.o.ReadOnly || (c.record.sameFindings(&c.stored) && c.record.Checked.Sub(c.stored.Checked).Abs() < refreshEvery) {
		return nil
	}
	if _, err := c.cluster(ctx); err != nil {
		return err
	}
	body, err := json.MarshalIndent(c.record, "", "  ")
	if err != nil {
		return err
	}
	err = retry.Request(ctx, func() error {
		_, err := c.o.Store.Put(ctx, c.key, body, objectstore.Always())
		return err
	})
	if err == nil {
		c.stored = c.record
	}
	return err
}

// cluster reads cluster.json. Every write calls it first, so that an emptied or retired bucket is not modified.
func (c *Checker) cluster(ctx context.Context) (registry.Cluster, error) {
	return registry.New(c.o.Store, c.o.ClusterID).Cluster(ctx)
}

// ErrBroken means that a new node can't load the current state from the bucket.
var ErrBroken = errors.New("objects are missing or damaged")

// Loadable returns nil if a new node could load the bucket at least up to the given revision. Otherwise it returns
// ErrBroken, ErrShort, objectlog.ErrForeignKey, or one of the errors of Check. It writes nothing.
func (c *Checker) Loadable(ctx context.Context, through record.Revision) error {
	switch err := c.check(ctx, Changes); {
	case err != nil:
		return err
	case c.record.Broken:
		return ErrBroken
	case max(c.end.snapshot, c.end.last.Revision) < through:
		return ErrShort
	}
	return objectlog.CheckStrays(ctx, c.checked, c.strays...)
}
