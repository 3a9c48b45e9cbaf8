package historycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/undo"
	"github.com/netsy-io/netsy/pkg/migrate/follow"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// followedEtcd returns the bucket's record of the etcd that it follows. The record of any other
// bucket doesn't say Follows.
func followedEtcd(c *command.Call, b *command.Bucket) (registry.Cutover, error) {
	doc, err := registry.ReadCutover(c.Context, b.Store)
	switch {
	case !doc.Follows() && !c.IsSet("endpoints"):
		return doc, nil // the history can be read without cluster.json
	case err != nil:
		return doc, err
	case !doc.Follows():
		return doc, command.WrongUse("--endpoints is for a bucket that follows an etcd, and %s doesn't. "+
			"To copy keys into any etcd, use netsyctl export keys, and then import keys --endpoints", b.Store)
	}
	adviseEtcd(c)
	return doc, nil
}

// adviseEtcd adds etcd's endpoints and credentials to every undo command that c suggests.
func adviseEtcd(c *command.Call) {
	bucketFlags, endpoints := c.Advice, strings.Join(c.EtcdEndpoints(), ",")
	c.Advice = func(advised advice.Command) []string {
		if endpoints == "" || len(advised) < 2 || advised[1] != "undo" {
			return bucketFlags(advised)
		}
		return slices.Concat([]string{"--endpoints", endpoints}, c.EtcdCredentials(), bucketFlags(advised))
	}
}

func warnOfGaps(c *command.Call, doc registry.Cutover) {
	for _, g := range doc.Followed.Gaps {
		if g.After > 0 && time.Since(g.Ended) < etcdfollower.GapShown {
			fmt.Fprintf(c.Stderr, "warning: no deletion between the revisions %d and %d can be found, because of a gap until %s: "+
				"--at %[1]d restores the state before it\n", g.After, g.Before, table.Time(g.Ended))
		}
	}
}

// connectFollowed connects to the named etcd, which must be the one that the bucket follows. The
// caller must close the result.
func connectFollowed(c *command.Call, b *command.Bucket, doc registry.Cutover, src replay.Source) (*keyWriter, error) {
	if !c.NamesEtcd() {
		return nil, command.WrongUse("%s follows an etcd: name that in --endpoints", b.Store)
	}
	w, err := connectEtcd(c)
	if err != nil {
		return nil, err
	}
	err = follow.CheckCluster(c.Context, w.etcd, doc)
	if err == nil {
		c.Progress.Step("checking that this is the followed etcd")
		err = follow.CheckHistory(c.Context, w.etcd, src)
	}
	if err == nil {
		w.recordedUntil, err = awaitLatest(c, b, w.etcd)
	}
	if err != nil {
		w.close()
		return nil, err
	}
	w.history = b
	return w, nil
}

// connectEtcd connects to the named etcd. The caller must close the result.
func connectEtcd(c *command.Call) (*keyWriter, error) {
	etcd, err := c.ConnectEtcd()
	if err != nil {
		return nil, err
	}
	var members []pb.KVClient
	for _, e := range etcd.Endpoints() { // one by one, because undo must know when it repeats a write
		members = append(members, pb.NewKVClient(e))
	}
	return &keyWriter{cluster: undo.NewCluster(members...), etcd: etcd}, nil
}

// connectImport connects to what an import writes to. Only the flag can name an etcd that the
// bucket doesn't follow, because a shell may have etcd's variables for another server.
func connectImport(c *command.Call) (*keyWriter, error) {
	w, err := connectByBucket(c)
	if err == nil || !c.IsSet("endpoints") {
		return w, err
	}
	noHistory := c.Advice.Message(err)
	if errors.As(err, new(*flags.UsageError)) {
		noHistory = "--bucket doesn't name a bucket that follows this etcd"
	}
	if w, err = connectEtcd(c); err != nil {
		return nil, err
	}
	// A user who may write only a prefix can't read the revision, but the refusal shows that etcd answers.
	_, err = remote.Revision(c.Context, w.etcd)
	if err != nil && !errors.Is(err, rpctypes.ErrGRPCPermissionDenied) {
		w.close()
		return nil, err
	}
	w.noHistory = noHistory
	return w, nil
}

func connectByBucket(c *command.Call) (*keyWriter, error) {
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	doc, err := followedEtcd(c, b)
	switch {
	case err != nil:
		return nil, err
	case doc.Follows():
		return connectFollowed(c, b, doc, replay.Source{Store: b.Store})
	}
	return connectWriter(c, b)
}

// prepareListing waits for etcd's latest deletions, if it can. A listing needs only the bucket.
func prepareListing(c *command.Call, b *command.Bucket, doc registry.Cutover) error {
	if !c.NamesEtcd() {
		fmt.Fprintln(c.Stderr, "warning: this bucket follows an etcd: add --endpoints, here or to the listed commands")
		return nil
	}
	etcd, err := c.ConnectEtcd()
	if err != nil {
		return err
	}
	defer etcd.Close()
	err = follow.CheckCluster(c.Context, etcd, doc)
	if errors.Is(err, remote.ErrOtherCluster) { // none of the listed commands would run
		return err
	}
	if err == nil {
		_, err = awaitLatest(c, b, etcd)
	}
	if err != nil {
		fmt.Fprintln(c.Stderr, "warning: the latest deletions may be missing:", err.Error())
	}
	return nil
}

// awaitLatest waits until the bucket has etcd's present revision. If the bucket stays behind, it
// warns, and returns the bucket's last revision. Otherwise it returns 0.
func awaitLatest(c *command.Call, b *command.Bucket, etcd *remote.Client) (record.Revision, error) {
	current, err := remote.Revision(c.Context, etcd)
	if err != nil {
		return 0, err
	}
	stored, err := awaitFollower(c.Context, b, current)
	if err != nil || stored >= current {
		return 0, err
	}
	fmt.Fprintf(c.Stderr, "warning: etcd is at revision %d, but the bucket shows no change after %d: see %s\n",
		current, stored, c.Advice.Netsyctl("status"))
	return stored, nil
}

// awaitFollower gives a running follower time to store a revision, and returns the bucket's last one.
func awaitFollower(ctx context.Context, b *command.Bucket, want record.Revision) (record.Revision, error) {
	report, err := etcdfollower.ReadReport(ctx, b.Store)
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

// removalLines returns the commands of etcdctl that delete the values which a plan has created, and
// which may be unreadable. They stand in for a take-back.
func removalLines(c *command.Call, p *undo.Plan) (lines []string) {
	etcdctl := c.Etcdctl(strings.Join(c.EtcdEndpoints(), ","))
	for _, u := range p.Unreadable {
		for _, key := range u.Created() {
			lines = append(lines, text.Command(slices.Concat(etcdctl, []string{"del", key})...))
		}
	}
	return lines
}
