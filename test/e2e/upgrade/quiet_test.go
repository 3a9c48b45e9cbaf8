//go:build linux

package upgrade

import (
	"context"
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestReleaseBesideAQuietLock starts the last release beside a lone node whose lock has gone quiet. That release doesn't
// knock, so it must not take the lock. It can take over once the lone node has stopped.
func TestReleaseBesideAQuietLock(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Nodes(2))
	lone, old := c.Nodes()[0], c.Nodes()[1]
	c.as(now, lone).Start()
	c.awaitReady()
	_, err := lone.Client().PutIf(c.ctx, "key", "v", 0)
	c.must(err)
	lone.Proc.Await(c.ctx, "the lock is quiet", func(context.Context) error {
		var lock struct {
			ClusterID string `json:"cluster_id"`
		}
		err := c.Bucket.ReadJSON(bucket.ElectorLockKey, &lock)
		if isMarked := leaderlock.ClusterIDOf(lock.ClusterID) != lock.ClusterID; err == nil && !isMarked {
			return errors.New("it is an ordinary one")
		}
		return err
	})
	before, err := c.State()
	c.must(err)

	c.as(latest, old).Start().AwaitOutput("needs Netsy 0.12.0")
	if after, err := c.State(); err != nil || after.Epoch != before.Epoch || c.LeadingNode() != lone {
		t.Fatalf("the lone node has lost its place: %+v became %+v (%v)", before, after, err)
	}
	old.Kill()
	lone.Stop()
	old.Start()
	c.awaitReady()
	if r, err := old.Client().Get(c.ctx, "key"); err != nil || len(r.Kvs) != 1 {
		t.Fatalf("the key is lost: %v, %v", r, err)
	}
}
