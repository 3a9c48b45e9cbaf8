package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// secondCopy runs the copier of a process, which copies the cluster's bucket to the second bucket.
type secondCopy struct {
	proc *process
	dir  string // for temporary files
}

// newCopier opens the second bucket. The cluster's retention settings also apply to the copy.
func (s secondCopy) newCopier(ctx context.Context, report bool, metrics *backup.Metrics) (*backup.Copier, error) {
	proc := s.proc
	second, err := s.openBucket(ctx)
	if err != nil {
		return nil, err
	}
	second = proc.usage.Wrap(proc.hazards.Wrap(second, usage.Second), usage.Second)
	log := proc.log.Named("backup")
	rules := proc.compactorOptions(s.dir)
	rules.Store, rules.Logger = keyring.WithKeysOf(proc.store, second), log
	rules.Handoff = new(snapshot.Handoff)
	var every time.Duration
	if proc.scheduled && report {
		previous, _ := proc.store.List(ctx, bucket.BackupReportKey, "", 1) // List, because older access policies don't let a copier read the report
		var at time.Time
		if len(previous.Objects) > 0 {
			at = previous.Objects[0].Modified
		}
		every = settings.Schedule(proc.options.Interval, at, time.Now())
	}
	name := proc.compactorID()
	if proc.scheduled {
		name = "" // an unnamed copier takes no turn, so other copiers don't wait for a process that is about to exit
	}
	return backup.New(backup.Options{
		Source: proc.store, Copy: second, ClusterID: proc.Cluster.ClusterID, Report: report, Dir: s.dir, Logger: log, Metrics: metrics,
		Tidy: compactor.New(rules).Tidy, Retention: (&retention{proc: proc}).ofCopy, Name: name, Every: every,
		Hazards: proc.hazards.Check, Compacted: &proc.handoff, Tidied: rules.Handoff,
	}), nil
}

// ofCopy returns the cluster's retention, from which a copier decides which snapshots are worth sending.
func (r *retention) ofCopy(ctx context.Context) backup.Retention {
	rules, known, err := r.Rules(ctx)
	if err != nil || !known {
		return backup.Retention{}
	}
	o := compactor.Options{}.WithRules(rules)
	return backup.Retention{Period: o.CheckpointEvery(), Newest: o.Keep}
}

func (s secondCopy) openBucket(ctx context.Context) (objectstore.Store, error) {
	proc := s.proc
	if proc.options.SecondStore != nil {
		return proc.options.SecondStore, nil
	}
	storage, err := config.ParseBucket(proc.Cluster.Backup.Bucket)
	if err != nil {
		return nil, err
	}
	second, err := openReloadingStore(ctx, withCredentials(storage, proc.Process), proc.log)
	if err != nil {
		return nil, fmt.Errorf("opening the second bucket: %w", err)
	}
	proc.opened = append(proc.opened, second)
	return second, nil
}

// reopenEvery is the pause after the second bucket could not be opened.
const reopenEvery = 15 * time.Second

// keep runs a copier alongside a compactor until ctx is done, if there is a second bucket. The copier's failures
// never stop the process.
func (s secondCopy) keep(ctx context.Context) error {
	proc := s.proc
	if proc.Cluster.Backup.Bucket == "" {
		return nil
	}
	stop := proc.handoff.KeepBytes()
	defer stop()
	metrics := backup.NewMetrics(proc.metrics) // the lag metric starts growing now, even if the bucket can't be opened
	for logged := ""; ; {
		c, err := s.newCopier(ctx, true, metrics)
		if err == nil {
			c.Run(ctx)
			return nil
		}
		if text := objectstore.Message(err); text != logged && ctx.Err() == nil {
			logged = text
			proc.log.Error("the second bucket can't be opened; retrying", "event", logevent.BackupFailed, "error", text)
		}
		if wait.For(ctx, reopenEvery) != nil {
			return nil
		}
	}
}

// once makes one pass of a copier, if there is a second bucket.
func (s secondCopy) once(ctx context.Context, report bool) (backup.Result, error) {
	if s.proc.Cluster.Backup.Bucket == "" {
		return backup.Result{}, nil
	}
	c, err := s.newCopier(ctx, report, nil)
	if err != nil {
		return backup.Result{}, err
	}
	err = c.Pass(ctx)
	return c.Result(), err
}

// newCopyProcess sets up a process for --backup-only. It doesn't probe the cluster's bucket, to which it may have only
// read access.
func newCopyProcess(ctx context.Context, o Options) (*process, error) {
	if o.Settings.Cluster.Backup.Bucket == "" {
		return nil, &Misconfigured{errors.New("--backup-only needs a second bucket: set NETSY_BACKUP_BUCKET (--backup-bucket)")}
	}
	if cfg := o.Settings.Cluster.Storage.Open(); cfg.MissingDir() {
		return nil, fmt.Errorf("the directory of the cluster's bucket, %s, doesn't exist", cfg.Bucket)
	}
	proc, err := newStoreProcess(ctx, o)
	if err != nil {
		return nil, err
	}
	proc.readRecord = settings.ReadMirror                           // the access policy of a copier covers cluster.json, but not the document
	if _, err := proc.masterKey(); errors.Is(err, fs.ErrNotExist) { // the key file may appear later
		return nil, err
	} else if err != nil {
		return nil, &Misconfigured{err}
	}
	err = proc.awaitStorage(ctx, func() error { return proc.learnClusterID(ctx) })
	proc.store = keyring.OpenReadOnly(ctx, proc.store, o.Settings.Cluster.Encryption.Key) // while the KMS is unavailable, each pass fails with that cause
	return proc, err
}

// CopyOnce brings the copy in the second bucket up to date, and deletes its expired objects.
func CopyOnce(ctx context.Context, o Options, dir string, report bool) (backup.Result, error) {
	proc, err := newCopyProcess(ctx, o)
	if err != nil {
		return backup.Result{}, err
	}
	proc.scheduled = true
	return secondCopy{proc, dir}.once(ctx, report)
}

// RunCopier maintains the copy in the second bucket and serves the health port until ctx is done. Unless report is set,
// it never writes to the cluster's bucket.
func RunCopier(ctx context.Context, o Options, dir string, report bool) error {
	proc, err := newCopyProcess(ctx, o)
	if err != nil {
		return unlessStopped(ctx, o.Logger, err)
	}
	c, err := secondCopy{proc, dir}.newCopier(ctx, report, backup.NewMetrics(proc.metrics))
	if err != nil {
		return unlessStopped(ctx, o.Logger, err)
	}
	health, err := proc.openHealth()
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { c.Run(ctx); return nil })
	g.Go(func() error { return proc.notifyManager(ctx, func() (bool, string) { return true, copierLine(c) }) })
	g.Go(func() error { return health.serve(ctx, copierHealth(proc.metrics, c)) })
	return g.Wait()
}

func copierLine(c *backup.Copier) string {
	if err := c.Err(); err != nil {
		return "copying fails: " + objectstore.Message(err)
	}
	return fmt.Sprintf("the copy is at revision %d", c.Result().Revision)
}

// copierHealth serves the copier's health port. It is ready unless its last pass failed.
func copierHealth(metrics *prometheus.Registry, c *backup.Copier) http.Handler {
	return upkeepHealth(metrics, func() map[string]any {
		code, reason := "ok", ""
		if err := c.Err(); err != nil {
			code, reason = "pass_failed", objectstore.Message(err)
		}
		return map[string]any{"code": code, "reason": reason, "revision": c.Result().Revision}
	})
}

// secondBucket checks that the second bucket can be listed. It leaves the write test to the copier, because that test
// leaves objects behind.
func (c *checks) secondBucket(ctx context.Context) {
	storage, err := config.ParseBucket(c.Cluster.Backup.Bucket)
	if err != nil || storage.Open().MissingDir() { // no second bucket is configured, or the copier will create its directory
		return
	}
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	second, err := open.Open(ctx, withCredentials(storage, c.Process))
	if err == nil {
		_, err = second.List(ctx, "", "", 1)
	}
	c.note("second bucket "+storage.BucketName, err)
}
