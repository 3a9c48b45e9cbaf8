// Package replace restores a cluster into a new bucket, and ends the old cluster before the new one can serve.
// ../restore/DESIGN.md has its steps.
package replace

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Options configures Begin. All fields are required.
type Options struct {
	Restore   restore.Options
	ClusterID string // the source's
	Into      newbucket.Bucket
	Progress  newbucket.Progress
}

// Replacement is a restore that has been built and checked, and has changed neither bucket yet.
type Replacement struct {
	Made    restore.Result
	Draft   *snapshot.Draft // the caller must close it
	LogEnd  record.Revision // the source's last revision so far
	Resumed bool            // an earlier attempt has retired the source, and Made has that attempt's moment

	// OldNodes are the source's nodes whose release neither waits in the destination nor sets its data aside.
	OldNodes []string

	o         Options
	old       *backup.Retirer
	successor registry.Move
	replaced  bucket.Predecessor
}

// Begin builds the snapshot, and tries what Finish needs of both buckets.
func Begin(ctx context.Context, o Options) (*Replacement, error) {
	r := &Replacement{o: o, old: &backup.Retirer{Store: o.Restore.Source, ClusterID: o.ClusterID, Step: o.Progress.Step}}
	cluster, err := r.old.Cluster(ctx)
	if err != nil {
		return nil, fmt.Errorf("--retire-source needs a cluster in %s: %w", o.Restore.Source, err)
	}
	r.replaced = bucket.Predecessor{Bucket: o.Restore.Source.String(), HistoryID: cluster.HistoryID}
	if r.Resumed = cluster.Durability.Mode == registry.ModeRetired; r.Resumed {
		r.successor = cluster.Move
		o.Restore, err = repeat(o.Restore, o.Into.Store.String(), cluster.Move)
	} else {
		err = checkDestination(ctx, o.Into)
	}
	if err != nil {
		return nil, err
	}
	if r.LogEnd, err = r.old.Check(ctx); err != nil {
		return nil, err
	}
	if r.OldNodes, err = oldNodes(ctx, registry.New(o.Restore.Source, o.ClusterID)); err != nil {
		return nil, err
	}
	if r.Draft, r.Made, err = restore.Make(ctx, o.Restore); err != nil {
		return nil, err
	}
	if !r.Resumed {
		r.successor = registry.Move{To: o.Into.Store.String(), Restore: describe(r.Made, o.Restore.Jump)}
	}
	return r, nil
}

// oldNodes skips damaged registrations, which must not stop a recovery.
func oldNodes(ctx context.Context, reg *registry.Registry) (ids []string, err error) {
	var nodes []registry.Node
	err = retry.Request(ctx, func() (err error) {
		nodes, _, err = reg.NewNodeList().Refresh(ctx)
		return err
	})
	for _, n := range nodes {
		if n.Protocol < protocol.V6 {
			ids = append(ids, n.NodeID)
		}
	}
	return ids, err
}

func describe(made restore.Result, jumps bool) registry.Restore {
	d := registry.Restore{Kept: made.Kept.Revision, Origin: made.Last.Revision}
	if jumps {
		d.JumpEpoch = made.Last.Epoch
	}
	return d
}

// repeat returns the options that build the snapshot of the attempt that has retired the source. With
// another snapshot, a delayed upload of that attempt could give the new bucket two histories.
// It replaces a time, because "10m ago" has moved since.
func repeat(o restore.Options, into string, first registry.Move) (restore.Options, error) {
	was := first.Restore
	otherRevision := o.Target.Revision != 0 && o.Target.Revision != was.Kept
	otherJump := o.Jump != (was.JumpEpoch != 0)
	if !first.IsRestore() || first.To != into || otherRevision || otherJump {
		return o, backup.RetiredElsewhere(first)
	}
	if o.Target.Revision == 0 {
		o.Target = restore.Target{Revision: was.Kept}
	}
	o.JumpTo = record.Pos{Epoch: was.JumpEpoch, Revision: was.Origin}
	return o, nil
}

func checkDestination(ctx context.Context, into newbucket.Bucket) error {
	if _, err := into.CheckEmpty(ctx); err != nil {
		return err
	}
	if err := objectstore.Qualify(ctx, into.Store); err != nil {
		return err
	}
	return bucket.CheckMayWrite(ctx, into.Store, objectlog.SnapshotKey(0))
}

var errOtherSnapshot = errors.New("the old cluster has ended, but this snapshot differs from the first attempt's: " +
	"give the same --auth, or restore into another empty prefix without --retire-source")

var errSuccessorGone = errors.New("this restore was finished earlier, and its cluster is no longer in the destination: " +
	"restore without --retire-source, which jumps above the revisions that clients may have seen since")

// Finish ends the old cluster, and only then publishes the snapshot. After backup.ErrUnfinished, the
// same restore must be run again.
func (r *Replacement) Finish(ctx context.Context, fill newbucket.FillOptions) error {
	if !r.Resumed {
		if err := r.reserve(ctx, fill.Keys); err != nil {
			return err
		}
	}
	if err := r.old.End(ctx, r.successor); err != nil {
		return err
	}
	origin := r.successor.Restore.Origin
	published, err := r.o.Into.BeginsWith(ctx, origin)
	switch {
	case err != nil, published:
	case r.successor.Restore.Published:
		return errSuccessorGone
	case r.Made.Last.Revision != origin:
		return errOtherSnapshot
	default:
		err = r.publish(ctx, fill)
	}
	if err == nil {
		err = r.old.NotePublished(ctx)
	}
	switch {
	case errors.Is(err, newbucket.ErrNotEmpty):
		return fmt.Errorf("the old cluster has ended, but %w. If a process is in the way, stop it and run this again. "+
			"Otherwise restore into another empty prefix without --retire-source", err)
	case err != nil:
		return fmt.Errorf("%w: %w", backup.ErrUnfinished, err)
	}
	return nil
}

// Announce makes the old cluster's processes wait in the destination, should they start there before Finish has filled it.
// It changes nothing in the source.
func (r *Replacement) Announce(ctx context.Context) error {
	if r.Resumed {
		return errors.New("an earlier attempt has retired the source, so there is nothing to prepare: --retire-source finishes that restore")
	}
	if err := r.replaced.Store(ctx, r.o.Into.Store); err != nil {
		return err
	}
	_, err := r.o.Into.CheckEmpty(ctx) // a process that has started there earlier has registered
	return err
}

// reserve prepares the destination while the old cluster still runs, so that whatever is in the way shows then.
func (r *Replacement) reserve(ctx context.Context, keys newbucket.Keys) error {
	if err := r.Announce(ctx); err != nil {
		return err
	}
	// This attempt's keyring keeps a later attempt without the master key from writing an unencrypted snapshot.
	_, err := r.o.Into.InstallKeys(ctx, keys)
	return err
}

// publish fills the destination, once the old cluster has ended. A node starts as soon as it sees the snapshot, so it
// must learn before then that its old data may be set aside.
func (r *Replacement) publish(ctx context.Context, fill newbucket.FillOptions) error {
	r.replaced.Retired = true
	if err := r.replaced.Store(ctx, r.o.Into.Store); err != nil {
		return err
	}
	return r.o.Into.Fill(ctx, r.Draft, fill, r.o.Progress)
}
