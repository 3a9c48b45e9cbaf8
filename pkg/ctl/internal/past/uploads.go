package past

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrNotUploaded means that a node has acknowledged writes that did not reach the bucket in time.
var ErrNotUploaded = errors.New("the result lacks acknowledged writes")

const (
	// uploadTime is allowed for an upload that is due, if no node says what to wait for.
	uploadTime = 2 * time.Second
	// uploadPatience is allowed for the upload of a known revision. It outlasts an election.
	uploadPatience = 30 * time.Second
	uploadPoll     = 500 * time.Millisecond
)

// Uploads is what a command knows of the writes that a quorum had acknowledged when the command began. They reach
// the bucket only seconds later. Neither field prevents a backup, because the bucket may be all that is left.
type Uploads struct {
	Warnings []string // no node could confirm that the bucket has them
	Missing  error    // ErrNotUploaded; the command must return it with its result
}

// AwaitUploads waits until the bucket has every write that the cluster has acknowledged so far. It is for commands that
// read only the bucket.
func AwaitUploads(c *command.Call, st objectstore.Store, clusterID string) Uploads {
	u, isQuorum := findUploader(c, st, clusterID)
	if !isQuorum {
		return Uploads{}
	}
	acknowledged, err := u.acknowledged(c.Context)
	if err != nil {
		u.waitBlindly(c.Context, "")
		return Uploads{Warnings: OnNodesOnly(u.cluster)}
	}
	return Uploads{Missing: u.awaitRevision(c.Context, acknowledged)}
}

// AwaitTarget is like AwaitUploads, for commands that read up to a target and fetch the last writes with NodesTail. It
// waits only if the target may include those writes, and no node supplies them.
func AwaitTarget(c *command.Call, st objectstore.Store, clusterID string, to replay.Target) {
	u, isQuorum := findUploader(c, st, clusterID)
	if !to.Time.IsZero() && to.Time.Before(u.began) {
		u.began = to.Time
	}
	if !isQuorum || to.Revision != 0 || u.timeLeft() <= 0 {
		return
	}
	if _, err := u.acknowledged(c.Context); err != nil {
		u.waitBlindly(c.Context, "; if all nodes are dead, interrupt this, and give --at a revision instead")
	}
}

// uploader is a cluster that acknowledges writes before it uploads them.
type uploader struct {
	store   objectstore.Store
	cluster registry.Cluster
	tail    replay.Tail
	step    func(format string, args ...any)

	began    time.Time     // later writes need no wait
	delay    time.Duration // the longest that the Primary holds back a write
	hasNodes bool          // a node is registered, or the list is unknown
}

// findUploader returns false if the bucket has no cluster, or one that uploads each write before acknowledging it.
func findUploader(c *command.Call, st objectstore.Store, clusterID string) (u uploader, isQuorum bool) {
	u = uploader{store: st, step: c.Progress.Step, began: time.Now()}
	var err error
	if u.cluster, err = command.SourceCluster(c.Context, st, clusterID); err != nil || u.cluster.Durability.Mode != registry.ModeQuorum {
		return u, false // the command reads cluster.json itself, and reports the error
	}
	nodes, unreadable, err := registry.New(st, u.cluster.ClusterID).NewNodeList().Refresh(c.Context)
	u.hasNodes = len(nodes)+len(unreadable) > 0 || err != nil
	u.tail, u.delay = NodesTail(c, st, clusterID), uploadDelay(c.Context, st, u.cluster.Durability)
	return u, true
}

// uploadDelay returns the longest that a Primary holds back a write: its loss window, or else the recorded setting.
func uploadDelay(ctx context.Context, st objectstore.Store, d registry.Durability) time.Duration {
	if l := d.Alone(); l != nil {
		return l.Window
	}
	const path = "replication.chunk_buffer.threshold_age_minutes"
	cluster := config.Defaults()
	if doc, err := command.ReadSettings(ctx, st); err == nil {
		_ = cluster.Set(path, settings.Of(doc.Record, path)) // the nodes ignore an invalid value too
	}
	return cluster.FlushAge()
}

// acknowledged asks the nodes for the last committed revision.
func (u *uploader) acknowledged(ctx context.Context) (record.Revision, error) {
	end, err := objectlog.FindEnd(ctx, u.store)
	last := end.Last.Revision
	if err != nil || u.tail == nil { // without a tail, the cluster has just uploaded everything and changed its mode
		return last, err
	}
	err = u.tail(ctx, end.Last, func(r *record.Record) error {
		last = r.Revision
		return nil
	})
	return last, err
}

// timeLeft returns the time until a working Primary has uploaded the writes.
func (u *uploader) timeLeft() time.Duration { return time.Until(u.began.Add(u.delay + uploadTime)) }

// waitBlindly gives a Primary that can't be asked, as with read-only credentials, the time in which it uploads anyway.
func (u *uploader) waitBlindly(ctx context.Context, wayOut string) {
	if left := u.timeLeft(); u.hasNodes && left > 0 {
		u.step("waiting %v for the last writes to reach the bucket, because no node can be asked%s", left.Round(time.Second), wayOut)
		_ = wait.For(ctx, left) // the command's next request reports a cancellation
	}
}

func (u *uploader) awaitRevision(ctx context.Context, rev record.Revision) error {
	ctx, cancel := context.WithDeadline(ctx, u.began.Add(u.delay+uploadPatience))
	defer cancel()
	var end objectlog.LogEnd
	for isFirst := true; ; isFirst = false {
		if found, err := objectlog.FindEndAgain(ctx, u.store, end); err == nil {
			end = found
		}
		if end.Last.Revision >= rev {
			return nil
		}
		if isFirst {
			u.step("waiting for revision %d to reach the bucket", rev)
		}
		if wait.For(ctx, uploadPoll) != nil {
			return advice.Errorf("%w: the nodes have revision %d, but have uploaded only up to %d; %s shows why",
				ErrNotUploaded, rev, end.Last.Revision, advice.Netsyctl("status"))
		}
	}
}

// OnNodesOnly warns of the writes that a cluster has acknowledged but failed to upload, for a result that no node has
// confirmed. The cluster document c must have been read before the log.
func OnNodesOnly(c registry.Cluster) (warnings []string) {
	if c.Durability.Mode != registry.ModeQuorum {
		return nil
	}
	holder := "the cluster acknowledges on a quorum of nodes"
	if l := c.Durability.Alone(); l != nil {
		holder = fmt.Sprintf("%s acknowledges from its own disk", l.Node.NodeID)
	}
	return []string{holder + ", and no node could be asked: writes that a failure kept from reaching the bucket are left out"}
}
