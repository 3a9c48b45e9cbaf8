package newbucket

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrHasCluster means that Init has found a cluster, and has changed nothing.
var ErrHasCluster = errors.New("already holds a cluster")

// initMaker names Init as the writer of its record and its snapshot.
const initMaker = "init"

// Init creates an empty cluster: a snapshot with one internal record, from which the first elector begins. With a master
// key, which may be nil if secrecy allows that, the cluster is encrypted. Init changes nothing in a bucket that has data.
func Init(ctx context.Context, st objectstore.Store, master keyring.Master, secrecy Secrecy, p Progress) error {
	state := bucket.Inspect(ctx, st)
	if kind := state.Kind(); state.Err() != nil {
		return state.Err()
	} else if kind == bucket.Cluster || kind == bucket.Seeded {
		return fmt.Errorf("%s %w, so nothing was changed: start the nodes there, or name an empty prefix", st, ErrHasCluster)
	}
	if old := state.Predecessor(); old != nil { // its nodes wait here, and would serve an empty store to their clients
		return fmt.Errorf("%s: %w: a restore of %s into it has begun: run that restore again, or name another prefix", st, ErrNotEmpty, old.Bucket)
	} else if state.Err() != nil {
		return state.Err()
	}
	b := Bucket{Store: st, FindLive: presumeLive}
	if _, err := b.CheckEmpty(ctx); err != nil {
		return err
	}
	if err := secrecy.Check(st); err != nil {
		return err
	}
	if err := objectstore.Qualify(ctx, st); err != nil {
		return err
	}
	d, err := emptyHistory()
	if err != nil {
		return err
	}
	return errors.Join(b.Fill(ctx, d, FillOptions{Keys: Keys{Master: master}}, p), d.Close())
}

// presumeLive refuses a bucket with a registration or a lock. Only a process of a cluster leaves those in an empty
// bucket, so the bucket was probably emptied. An empty cluster there would lock out the nodes that have the data, even
// if they can't be reached from here.
func presumeLive(_ context.Context, st objectstore.Store, _ string) (name, address string, err error) {
	return "", "", fmt.Errorf("%s: %w: a cluster's processes have registered there. If the bucket was emptied, "+
		"see docs/recover/lost-disks-or-bucket.md; for a new cluster, name another prefix", st, ErrNotEmpty)
}

func emptyHistory() (*snapshot.Draft, error) {
	builder := snapshot.NewBuilder(snapshot.BuildOptions{})
	defer builder.Close()
	first := record.EpochStart(1, 1, initMaker, record.KeyState{}, time.Now())
	if err := builder.Begin(snapshot.Base{}); err != nil {
		return nil, err
	}
	if err := builder.Add(&first); err != nil {
		return nil, err
	}
	return builder.Finish(initMaker)
}
