package historycmd

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/etcd/follow"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/history/undo"
	"github.com/netsy-io/netsy/pkg/record"
)

// connectFollowed connects to the etcd in --endpoints, which must be the one that the bucket follows.
// It returns nil for a cluster's bucket. The caller must close the result.
func connectFollowed(c *command.Call, b *command.Bucket, history replay.Source) (_ *keyWriter, err error) {
	doc, err := registry.ReadCutover(c.Context, b.Store)
	switch {
	case doc.Follows() && !c.NamesEtcd():
		return nil, command.WrongUse("%s follows an etcd: name that in --endpoints", b.Store)
	case !doc.Follows() && !c.IsSet("endpoints"):
		return nil, nil
	case err != nil:
		return nil, err
	case !doc.Follows():
		return nil, command.WrongUse("--endpoints is for a bucket that follows an etcd, and %s doesn't", b.Store)
	}
	for _, g := range doc.Followed.Gaps {
		if g.After > 0 && time.Since(g.Ended) < follow.GapShown {
			fmt.Fprintf(c.Stderr, "warning: no deletion between the revisions %d and %d can be found, because of a gap until %s: "+
				"--at %[1]d restores the state before it\n", g.After, g.Before, table.Time(g.Ended))
		}
	}
	etcd, err := c.ConnectEtcd()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			etcd.Close()
		}
	}()
	if err := follow.CheckCluster(c.Context, etcd, doc); err != nil {
		return nil, err
	}
	c.Progress.Step("checking that this is the followed etcd")
	if err := follow.CheckHistory(c.Context, etcd, history); err != nil {
		return nil, err
	}
	current, err := remote.Revision(c.Context, etcd.Conn)
	if err != nil {
		return nil, err
	}
	stored, err := awaitFollower(c.Context, b, current)
	if err != nil {
		return nil, err
	}
	if stored < current {
		fmt.Fprintf(c.Stderr, "warning: etcd is at revision %d, but the bucket shows no change after %d: see %s\n",
			current, stored, c.Advice.Netsyctl("status"))
	}
	var members []pb.KVClient
	for _, e := range etcd.Endpoints() { // one by one, because undo must know when it repeats a write
		members = append(members, pb.NewKVClient(e.Conn))
	}
	return &keyWriter{cluster: undo.NewCluster(members...), etcd: etcd}, nil
}

// awaitFollower gives a running follower time to store a revision, and returns the bucket's last one.
func awaitFollower(ctx context.Context, b *command.Bucket, want record.Revision) (record.Revision, error) {
	report, err := follow.ReadReport(ctx, b.Store)
	if err != nil {
		return 0, err
	}
	giveUp := time.Now().Add(report.Interval + 10*time.Second)
	isRunning := !report.Gone(time.Now())
	for end := (objectlog.LogEnd{}); ; {
		end, err = objectlog.FindEndAgain(ctx, b.Store, end)
		if err != nil || end.Last.Revision >= want || !isRunning || time.Now().After(giveUp) {
			return end.Last.Revision, err
		}
		if err := wait.For(ctx, 500*time.Millisecond); err != nil {
			return 0, err
		}
	}
}

// sameEtcd repeats --endpoints and its credentials for a suggested command.
func sameEtcd(c *command.Call) []string {
	if !c.IsSet("endpoints") {
		return nil
	}
	return append([]string{"--endpoints", c.String("endpoints")}, c.EtcdCredentials()...)
}
