// Package backup keeps a copy of a cluster's history in a second bucket, and moves a cluster there. The copy is always
// consistent, even if the copier is killed. See DESIGN.md for the reasoning, and rules.go for the rules.
package backup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// These errors stop the copying until an operator intervenes.
var (
	ErrNoCluster    = errors.New("the source has no cluster.json")
	ErrOtherHistory = errors.New("the source doesn't continue the history that the copy holds")
	ErrOccupied     = errors.New("the destination is neither empty nor a copy")
)

// Options configures a Copier. Source, Copy and ClusterID are required.
type Options struct {
	Source    objectstore.Store // the cluster's bucket, with its keys if it is encrypted
	Copy      objectstore.Store // the second bucket
	ClusterID string

	// Report makes Run write its progress to the source bucket, for netsyctl status. Otherwise the source is only read.
	Report bool
	// Every is the interval at which a timer calls Pass, for the report. It is 0 for Run.
	Every time.Duration
	// Tidy applies the retention rules to the copy. Run calls it every hour. If it is nil, all data is kept.
	Tidy func(context.Context) error
	// Retention returns the rules that Tidy applies. If it is nil, each new snapshot is sent.
	Retention func(context.Context) Retention
	// Hazards returns what the process knows of either bucket, for the report. It may be nil.
	Hazards func(context.Context) []expiry.Hazard
	// Name identifies the process in the report. Copiers that report under different names take turns
	// in Run. It is empty for Pass.
	Name string

	// Compacted and Tidied, if set, pass on what this process has verified: its compactor in the
	// source, and Tidy in the copy.
	Compacted, Tidied *snapshot.Handoff

	Dir      string                            // temporary directory for one snapshot at a time; the default is os.TempDir()
	Progress func(what string, done, of int64) // optional
	Logger   hclog.Logger                      // optional
	Metrics  *Metrics                          // optional
}

// Copier copies one bucket into another. It creates objects in an order that leaves a valid history in the copy at
// every moment, and overwrites none. Only Options.Tidy deletes any of that history.
//
// It has two jobs, which Run performs concurrently, so that a large snapshot doesn't delay the log:
//
//   - follow extends the copy's log. It checks that both buckets hold the same history, finds the copy's end, verifies
//     the source's next chunks, and uploads them. If those are freed or damaged, it continues from a snapshot.
//   - archive copies the pins and snapshots, and the older history that such a gap has left out.
//
// The copy itself is the only record of progress, and a Copier's fields are a cache of it. So a Copier may be killed at
// any point, and any number may work on the same two buckets. They take turns (turn.go) only to save requests.
type Copier struct {
	o        Options
	registry *registry.Registry
	probed   atomic.Bool
	refill   atomic.Bool  // the copy has lost objects
	suspect  atomic.Bool  // it had lost its marker, and hasn't been checked since
	brokenAt atomic.Int64 // the copy's end when a check found it broken; a later snapshot mends it

	copying      atomic.Bool  // it is this copier's turn
	advanced     atomic.Bool  // the pass over the log has made progress since the last beat
	archiveFails atomic.Bool  // the last attempt of this turn has failed, so another copier should try
	gapsFilled   atomic.Bool  // no origin note has been unfilled since follow, which writes them, last ran
	copyID       atomic.Value // the id in the marker that was read last
	settled      atomic.Int64 // a snapshot of the source that the copy has, or can do without

	settingsSeq atomic.Int64 // the newest version of the settings that the copy is known to have

	mu       sync.Mutex
	end      tip                            // last known end of the copy
	damaged  map[string]objectstore.Version // objects of the source that were found damaged, by key
	result   Result
	lastFail error // error of Run's last pass over the log

	keyUse      *keyring.CopyUse // replaced, never modified
	keysCounted time.Time
}

// Result describes the copy's progress, and the work that this Copier has done.
type Result struct {
	Revision  record.Revision `json:"revision"` // the last revision in the copy
	Chunks    int             `json:"chunks_copied"`
	Snapshots int             `json:"snapshots_copied"` // the count includes pins
	Bytes     int64           `json:"bytes_copied"`
	Damaged   []string        `json:"damaged,omitempty"` // keys of the source's objects that were skipped
}

// New returns a Copier.
func New(o Options) *Copier {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if o.Progress == nil {
		o.Progress = func(string, int64, int64) {}
	}
	if o.Hazards == nil {
		o.Hazards = func(context.Context) []expiry.Hazard { return nil }
	}
	o.Copy = keyring.WithKeysOf(o.Source, o.Copy)
	return &Copier{o: o, registry: registry.New(o.Source, o.ClusterID), damaged: map[string]objectstore.Version{}}
}

// Once copies everything that the source holds and the copy lacks: first the current state, then the older history. It
// deletes nothing. The copy and the result are valid even after an error.
func (c *Copier) Once(ctx context.Context) (Result, error) {
	err := c.pass(ctx, true)
	if err != nil {
		return c.Result(), err
	}
	if r, unread := c.currentSettings(ctx); unread == nil { // otherwise the version in cluster.json will do
		err = c.copySettings(ctx, r)
	}
	return c.Result(), err
}

// Pass performs one round of Run's work, for a process that is started by a timer.
func (c *Copier) Pass(ctx context.Context) error {
	err := c.pass(ctx, false)
	if err == nil {
		err = c.mend(ctx)
	}
	(&turn{Copier: c}).report(ctx, err)
	if err != nil || c.o.Tidy == nil {
		return err
	}
	return c.tidy(ctx)
}

// tidy applies the retention to the copy, and removes the age notes of the objects that are gone.
func (c *Copier) tidy(ctx context.Context) error {
	if err := c.o.Tidy(ctx); err != nil {
		return err
	}
	notes, err := bucket.ListAges(ctx, c.o.Copy)
	for key, stored := range notes {
		// While the source has the object, another copier may be about to upload it.
		needed, err := exists(ctx, c.o.Copy, key)
		if err == nil && !needed {
			needed, err = exists(ctx, c.o.Source, key)
		}
		if err != nil {
			return err
		}
		if !needed && !c.removeNote(ctx, bucket.AgeKey(key, stored)) {
			break
		}
	}
	return err
}

func (c *Copier) pass(ctx context.Context, everything bool) error {
	ctx = upkeep.Job(ctx) // it may copy the whole bucket, and must leave a running cluster room for its commits
	_, err := c.follow(ctx)
	if err == nil || errors.Is(err, errBroken) { // the history before the break is still worth copying
		err = errors.Join(err, c.archive(ctx, everything))
	}
	return err
}

// Result returns the current progress.
func (c *Copier) Result() Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.result
}

func (c *Copier) knownID() string {
	id, _ := c.copyID.Load().(string)
	return id
}

func (c *Copier) lastEnd() tip {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.end
}

func (c *Copier) setEnd(end tip) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end, c.result.Revision = end, end.Revision
	c.o.Metrics.revision.Set(float64(end.Revision))
}

// count records an upload.
func (c *Copier) count(counter *int, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*counter++
	c.result.Bytes += size
	c.o.Metrics.bytes.Add(float64(size))
}

// skipDamaged records that an object in the source is damaged, and logs it once.
func (c *Copier) skipDamaged(o objectstore.Info, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.damaged[o.Key]; !known {
		c.result.Damaged = append(c.result.Damaged, o.Key)
		c.o.Logger.Error("a damaged object is not copied", "event", logevent.BackupDamaged, "key", o.Key, "error", err)
	}
	c.damaged[o.Key] = o.Version
}

func (c *Copier) knownDamaged(o objectstore.Info) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	version, known := c.damaged[o.Key]
	return known && version == o.Version
}

// create retries the given create-if-absent write to the copy until the key exists. It returns false if the key already
// existed, possibly because of an earlier attempt.
func (c *Copier) create(ctx context.Context, key string, put func(context.Context) (objectstore.Version, error)) (created bool, err error) {
	for n := 1; ; n++ {
		err := upkeep.Do(ctx, func(ctx context.Context) error {
			_, err := put(ctx)
			return err
		})
		switch {
		case err == nil:
			return true, nil
		case errors.Is(err, objectstore.ErrPreconditionFailed):
			return false, nil
		case errors.Is(err, errors.ErrUnsupported):
			return false, c.unfit(fmt.Errorf("it doesn't implement a part of the write, such as its condition (If-None-Match) or its encryption: %s", objectstore.Message(err)))
		case errors.Is(err, objectstore.ErrPermanent):
			// A bucket that forbids overwrites may deny the request before it evaluates the condition.
			if there, _ := exists(ctx, c.o.Copy, key); there {
				return false, nil
			}
		case n < retry.Attempts:
			if retry.Pause(ctx, n) == nil {
				continue
			}
		}
		return false, fmt.Errorf("writing %s into %s: %w", key, c.o.Copy, err)
	}
}

// createObject is like the create method, for an object that is in memory.
func (c *Copier) createObject(ctx context.Context, key string, body []byte) (created bool, err error) {
	return c.create(ctx, key, func(ctx context.Context) (objectstore.Version, error) {
		return c.o.Copy.Put(ctx, key, body, objectstore.IfAbsent())
	})
}

// maxDocument is the size limit for reading JSON documents.
const maxDocument = 1 << 20

func readDocument(ctx context.Context, st objectstore.Store, key string) (body []byte, err error) {
	err = retry.Request(ctx, func() error {
		body, _, err = objectstore.ReadAll(ctx, st, key, maxDocument)
		return err
	})
	return body, err
}

func exists(ctx context.Context, st objectstore.Store, key string) (bool, error) {
	err := retry.Request(ctx, func() error {
		_, err := st.Stat(ctx, key)
		return err
	})
	if bucket.Gone(err) {
		return false, nil
	}
	return err == nil, err
}

// removeTimeout bounds the deletion of a note, which nothing depends on.
const removeTimeout = 10 * time.Second

// removeNote deletes a note that is no longer needed. A bucket that refuses deletions keeps it, which does no harm.
func (c *Copier) removeNote(ctx context.Context, key string) (removed bool) {
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	err := c.o.Copy.Delete(ctx, key, objectstore.Always())
	if err != nil {
		c.o.Logger.Debug("a note stays in the copy", "key", key, "error", err)
	}
	return err == nil
}
