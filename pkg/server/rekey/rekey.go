package primary

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// Objects that are unencrypted or use an old data key are deleted only when newer snapshots replace them, and each
// snapshot needs a new revision. If no client writes, the Primary provides these revisions.

const (
	// keyPollInterval is how often the Primary asks its keyring for the write key.
	keyPollInterval = time.Second
	// maxSurveyInterval is the longest time between an idle Primary's checks of the snapshots while old objects remain.
	// Retention may keep those for days.
	maxSurveyInterval = time.Minute
)

// rekeyer is the state of Term.serveRekeying.
type rekeyer struct {
	*Term
	surveyor *keyring.RekeySurveyor
	seen     record.Revision // the last revision at the previous poll
	wrote    time.Time       // when the last empty revisions were written, or the term began
	surveyed time.Time
}

// serveRekeying writes empty revisions whenever the change to a new data key needs a new revision to make progress. It
// runs until ctx ends.
func (t *Term) serveRekeying(ctx context.Context) {
	r := &rekeyer{Term: t, surveyor: keyring.NewRekeySurveyor(t.cfg.Log.Store()), wrote: time.Now()}
	for wait.For(ctx, keyPollInterval) == nil {
		if err := r.poll(ctx); err != nil && ctx.Err() == nil {
			// Either the bucket is unavailable or the term has ended. Both are reported elsewhere.
			t.cfg.Logger.Debug("could not switch to the new data key, trying again", "error", err)
		}
	}
}

func (r *rekeyer) poll(ctx context.Context) error {
	key, err := encryption.WriteKey(ctx, r.cfg.Log.Store(), 1)
	if err != nil || key == nil {
		return err
	}
	last := r.cfg.Store.Snapshot().Revision()
	idle := last == r.seen
	r.seen = last
	if !idle {
		return nil
	}
	if *r.loggedKey.Load() != key.ID() { // uploading the backlog may be enough
		if err := r.awaitLogged(ctx, last); err != nil {
			return err
		}
	}
	needed, err := r.needsRevision(ctx, key.ID(), last)
	if err != nil || !needed {
		return err
	}
	r.wrote = time.Now()
	rev, err := r.writeEmpty(ctx)
	if err != nil {
		return err
	}
	r.cfg.Logger.Info("wrote empty revisions, so that the compactor can replace objects that don't use the current data key",
		"event", logevent.EmptyRevisions, "revision", rev, "data_key", key.ID().String())
	return r.awaitLogged(ctx, rev)
}

// needsRevision reports whether rekeying needs a new revision. That is the case if the log's last chunk is not
// encrypted with the given key, or if the compactor may need another snapshot although the newest snapshot already
// includes the last revision.
func (r *rekeyer) needsRevision(ctx context.Context, key datafile.KeyID, last record.Revision) (bool, error) {
	if *r.loggedKey.Load() != key {
		return true, nil
	}
	if r.surveyor.Finished(key) || time.Since(r.surveyed) < min(time.Since(r.wrote)/10, maxSurveyInterval) {
		return false, nil
	}
	r.surveyed = time.Now()
	snapshots, err := r.cfg.Snapshots.List(ctx)
	if err != nil {
		return false, err
	}
	p, err := r.surveyor.Survey(ctx, key, snapshots)
	return p.Pending && len(snapshots) > 0 && snapshots[len(snapshots)-1].Revision >= last, err
}

// writeEmpty commits two revisions that clients don't see: the first creates a key, and the second deletes that key. It
// returns the second revision.
func (t *Term) writeEmpty(ctx context.Context) (record.Revision, error) {
	write := func(change func(*mvcc.Working, mvcc.Stamp) *mvcc.Change) (record.Revision, error) {
		rev, err := t.propose(ctx, nil, written(nil), func(w *mvcc.Working, s mvcc.Stamp) (any, *mvcc.Change, error) {
			ch := change(w, s)
			return w.Revision(), ch, nil
		})
		if err != nil {
			return 0, err
		}
		return rev.(record.Revision), nil
	}
	begun, err := write((*mvcc.Working).BeginEmpty)
	if err != nil {
		return 0, err
	}
	return write(func(w *mvcc.Working, s mvcc.Stamp) *mvcc.Change { return w.EndEmpty(begun, s) })
}
