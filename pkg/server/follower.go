package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/migrate/follow"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/status/statuspage"
)

// Following holds the settings of --follow-etcd.
type Following struct {
	Etcd     remote.Config
	Interval time.Duration // between two chunks
	Dir      string
}

// RunFollower follows an etcd, and serves the health port, until ctx is done or a cutover has finished.
func RunFollower(ctx context.Context, o Options, f Following) error {
	o.followsEtcd = true
	switch err := runFollower(ctx, o, f); {
	case errors.Is(err, follow.ErrDone):
		o.Logger.Info(follow.ErrDone.Error(), "event", logevent.EtcdFollowEnded)
		return nil
	case follow.IsFinal(err):
		return &Misconfigured{err}
	default:
		return unlessStopped(ctx, o.Logger, err)
	}
}

func runFollower(ctx context.Context, o Options, settings Following) error {
	etcd, err := remote.New(settings.Etcd)
	if err != nil {
		return err
	}
	defer etcd.Close()
	proc, err := newStoreProcess(ctx, o)
	if err != nil {
		return err
	}
	metrics := follow.NewMetrics(proc.metrics)
	health, err := proc.openHealth()
	if err != nil {
		return err
	}
	defer proc.leave(ctx)
	if _, err := proc.masterKey(); err != nil { // before the wait for the bucket, because waiting can't fix it
		return errors.Join(err, health.close())
	}
	if err := retry.Prove(ctx, proc.store, proc.log); err != nil {
		return errors.Join(err, health.close())
	}
	if err := proc.admitFollower(ctx, etcd); err != nil {
		return errors.Join(err, health.close())
	}
	proc.readRecord = readDocument
	if proc.FileSettings == nil {
		proc.readRecord = readWithoutFiles
	}
	f := follow.New(follow.Options{
		Etcd:           etcd,
		Store:          proc.store,
		Name:           proc.compactorID(),
		Dir:            settings.Dir,
		BucketFailed:   proc.reach.HasFailed(),
		Interval:       settings.Interval,
		UpkeepInterval: cmp.Or(o.Interval, follow.DefaultUpkeepInterval),
		Compact:        proc.newCompactor(settings.Dir).OnceUnlocked,
		Hazards:        proc.hazards.Check,
		Logger:         proc.log,
		Metrics:        metrics,
	})
	poll := func() (bool, string) {
		_, line := followerState(f.Report())
		return true, line
	}
	handler := followerHealth(proc.metrics, f)
	if proc.StatusPage == "true" {
		page := statuspage.NewFollower(statuspage.Options{
			Store: proc.store, Role: "the follower", Name: proc.compactorID(), Logger: proc.log.Named("statuspage"),
		})
		defer page.Close()
		handler = page.Handler(handler)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return f.Run(ctx) })
	g.Go(func() error { return proc.trackKeys(ctx) })
	g.Go(func() error { return proc.notifyManager(ctx, poll) })
	g.Go(func() error { return health.serve(ctx, handler) })
	return g.Wait()
}

// admitFollower waits for etcd and the bucket, claims the latter, and opens its keyring.
func (proc *process) admitFollower(ctx context.Context, etcd *remote.Client) error {
	backoff := wait.Backoff{First: time.Second, Longest: 10 * time.Second}
	for {
		switch err := follow.Claim(ctx, etcd, proc.store, secrecyOf(proc.Process)); {
		case err == nil:
			return proc.openKeys(ctx, presence.Compactor)
		case follow.IsFinal(err):
			return err
		case ctx.Err() == nil:
			proc.status.set("waiting: " + objectstore.Message(err))
			proc.log.Warn("following can't begin; if this lasts, check the endpoints and the credentials", "event", logevent.EtcdFollowFailed, "error", err)
		}
		if err := backoff.Wait(ctx); err != nil {
			return err
		}
	}
}

// readWithoutFiles reads the recorded settings of a followed bucket, and marks them as complete. A compactor deletes no history until
// all nodes have reported their cluster files, but a followed bucket has no nodes.
func readWithoutFiles(ctx context.Context, st objectstore.Store) (settings.Record, error) {
	r, err := readDocument(ctx, st)
	r.Complete = true
	return r, err
}

// followerState returns a readiness code, and a line for people.
func followerState(r etcdfollower.Report) (code, line string) {
	switch {
	case r.Error != "":
		return "lagging", r.Error
	case r.Damaged:
		return "lagging", "objects of the bucket are missing or damaged"
	case r.Lags(time.Now()):
		return "lagging", "the bucket has not caught up with etcd"
	case r.Writer == "":
		return "ok", "standing by"
	}
	return "ok", fmt.Sprintf("the bucket is at revision %d", r.Revision)
}

// followerHealth serves the follower's health port. It is ready while the bucket keeps up.
func followerHealth(metrics *prometheus.Registry, f *follow.Follower) http.Handler {
	return upkeepHealth(metrics, func() map[string]any {
		r := f.Report()
		code, line := followerState(r)
		return map[string]any{"code": code, "reason": line, "revision": r.Revision}
	})
}

// CheckFollower is Check for a follower.
func CheckFollower(ctx context.Context, o Options, f Following, out io.Writer) error {
	etcd, err := remote.New(f.Etcd)
	if err != nil {
		return err
	}
	defer etcd.Close()
	c := &checks{process: newBareProcess(o), out: out}
	defer c.closeStores()
	c.ports(ctx, presence.Compactor)
	c.note("temporary files (--dir)", checkDir(ctx, etcd, f.Dir))
	if c.store = c.bucket(ctx); c.store != nil {
		_, err := follow.Admit(ctx, etcd, c.store, secrecyOf(o.Settings))
		c.note("this etcd and this bucket", err)
		c.keyring(ctx)
	}
	return c.result()
}

// checkDir returns an error unless dir can take a snapshot of etcd.
func checkDir(ctx context.Context, etcd *remote.Client, dir string) error {
	file, err := fsutil.Scratch(dir)
	if err != nil {
		return err
	}
	db, _ := remote.ReadDatabase(ctx, etcd) // a later check reports an etcd that doesn't answer
	return errors.Join(file.Close(), db.CheckRoom(dir))
}
