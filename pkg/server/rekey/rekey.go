// Package rekey helps an idle cluster over to a new data key.
//
// Objects that are unencrypted or use an old data key are deleted only when newer snapshots replace them, and each
// snapshot needs a new revision. If no client writes, Run has the Primary provide these revisions.
package rekey

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Term is the term of an active Primary. *primary.Term implements it, and describes the methods.
type Term interface {
	Revision() record.Revision
	LoggedKey() datafile.KeyID
	AwaitLogged(context.Context, record.Revision) error
	WriteEmpty(context.Context) (record.Revision, error)
}

const (
	// keyPollInterval is how often the Primary asks its keyring for the write key.
	keyPollInterval = time.Second
	// maxSurveyInterval is the longest time between an idle Primary's checks of the snapshots while old objects remain.
	// Retention may keep those for days.
	maxSurveyInterval = time.Minute
)

// rekeyer is the state of Run.
type rekeyer struct {
	term      Term
	store     objectstore.Store
	snapshots *snapshot.Store
	log       hclog.Logger
	surveyor  *keyring.RekeySurveyor
	seen      record.Revision // the last revision at the previous poll
	wrote     time.Time       // when the last empty revisions were written, or the term began
	surveyed  time.Time
}

// Run writes empty revisions whenever the change to a new data key needs a new revision to make progress. It
// runs until ctx ends. The store must have the keyring attached.
func Run(ctx context.Context, term Term, store objectstore.Store, log hclog.Logger) {
	r := &rekeyer{
		term: term, store: store, snapshots: snapshot.New(store, snapshot.Options{Logger: log}), log: log,
		surveyor: keyring.NewRekeySurveyor(store), wrote: time.Now(),
	}
	for wait.For(ctx, keyPollInterval) == nil {
		if err := r.poll(ctx); err != nil && ctx.Err() == nil {
			// Either the bucket is unavailable or the term has ended. Both are reported elsewhere.
			log.Debug("could not switch to the new data key, trying again", "error", err)
		}
	}
}

func (r *rekeyer) poll(ctx context.Context) error {
	key, err := encryption.WriteKey(ctx, r.store, 1)
	if err != nil || key == nil {
		return err
	}
	last := r.term.Revision()
	idle := last == r.seen
	r.seen = last
	if !idle {
		return nil
	}
	if r.term.LoggedKey() != key.ID() { // uploading the backlog may be enough
		if err := r.term.AwaitLogged(ctx, last); err != nil {
			return err
		}
	}
	needed, err := r.needsRevision(ctx, key.ID(), last)
	if err != nil || !needed {
		return err
	}
	r.wrote = time.Now()
	rev, err := r.term.WriteEmpty(ctx)
	if err != nil {
		return err
	}
	r.log.Info("wrote empty revisions, so that the compactor can replace objects that don't use the current data key",
		"event", logevent.EmptyRevisions, "revision", rev, "data_key", key.ID().String())
	return r.term.AwaitLogged(ctx, rev)
}

// needsRevision reports whether rekeying needs a new revision. That is the case if the log's last chunk is not
// encrypted with the given key, or if the compactor may need another snapshot although the newest snapshot already
// includes the last revision.
func (r *rekeyer) needsRevision(ctx context.Context, key datafile.KeyID, last record.Revision) (bool, error) {
	if r.term.LoggedKey() != key {
		return true, nil
	}
	if r.surveyor.Finished(key) || time.Since(r.surveyed) < min(time.Since(r.wrote)/10, maxSurveyInterval) {
		return false, nil
	}
	r.surveyed = time.Now()
	snapshots, err := r.snapshots.List(ctx)
	if err != nil {
		return false, err
	}
	p, err := r.surveyor.Survey(ctx, key, snapshots)
	return p.Pending && len(snapshots) > 0 && snapshots[len(snapshots)-1].Revision >= last, err
}
