package follow

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Report returns what this follower knows. Writer is empty while it is a spare.
func (f *Follower) Report() etcdfollower.Report {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.report
}

func (f *Follower) note(change func(*etcdfollower.Report)) (before etcdfollower.Report) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before = f.report
	change(&f.report)
	f.o.Metrics.set(f.report)
	return before
}

// noteSpare adopts the writer's report, unless that is left over from before the bucket was emptied.
func (f *Follower) noteSpare(last etcdfollower.Report, doc registry.Cutover) {
	if len(doc.Followed.Gaps) == 0 {
		last = etcdfollower.Report{}
	}
	f.note(func(r *etcdfollower.Report) {
		*r = etcdfollower.Report{
			Interval: last.Interval, Revision: last.Revision, Synced: last.Synced, Compared: last.Compared,
			Damaged: last.Damaged, Doubted: last.Doubted, OldUsers: last.OldUsers, Error: r.Error,
		}
	})
	f.setCondition(condition{stage: f.condition.stage, damaged: last.Damaged, doubted: last.Doubted})
}

// noteUsers changes what is known about users, and returns the result.
func (f *Follower) noteUsers(change func(*knownUsers)) (known knownUsers) {
	f.note(func(r *etcdfollower.Report) {
		change(&f.users)
		known = f.users
		if known.inEtcd != (authVersion{}) {
			r.OldUsers = known.areOld()
		}
	})
	return known
}

func (f *Follower) noteUpkeep(err error) {
	before := f.note(func(r *etcdfollower.Report) { r.UpkeepError = message(err) })
	if err != nil && before.UpkeepError != message(err) {
		f.o.Logger.Warn("the bucket's upkeep has failed", "event", logevent.EtcdFollowFailed, "error", message(err))
		signal(f.reportDue)
	}
}

func (f *Follower) confirmEtcd() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.confirmed = time.Now()
}

func (f *Follower) etcdIsConfirmed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.report.Doubted && f.report.Revision > 0 && time.Since(f.confirmed) < etcdfollower.Patience(f.o.Interval)
}

func (f *Follower) noteWriter(doc registry.Cutover) {
	f.wasWriter = true
	f.apply(eventIsWriter)
	before := f.note(func(r *etcdfollower.Report) { r.By, r.Writer, r.Interval, r.Record = f.o.Name, f.id, f.o.Interval, doc })
	if before.Writer == "" {
		f.announced = starting
		signal(f.becameWriter)
		signal(f.reportDue)
	}
}

func (f *Follower) noteSynced(revision record.Revision, at time.Time) {
	f.confirmEtcd()
	f.note(func(r *etcdfollower.Report) { r.Revision, r.Synced, r.Error = revision, at, "" })
	f.apply(eventDamageGone)
	if f.announced != upToDate {
		f.announced = upToDate
		f.o.Logger.Info("the bucket is up to date", "event", logevent.EtcdFollowSynced, "revision", revision)
		signal(f.reportDue)
	}
}

func (f *Follower) noteFailure(err error) {
	if errors.Is(err, errNotWriter) {
		f.note(func(r *etcdfollower.Report) { r.Writer, r.Error = "", "" })
		if f.announced != spare {
			f.o.Logger.Info("standing by: "+errNotWriter.Error(), "event", logevent.EtcdFollowTurn)
		}
		f.announced = spare
		return
	}
	before := f.note(func(r *etcdfollower.Report) { r.Error = message(err) })
	f.o.Metrics.stopped.Set(metric.Bool(errors.Is(err, errStopped) || f.condition.stage == stageStopped))
	switch {
	case before.Error == message(err):
	case errors.Is(err, errStopped):
		f.o.Logger.Error(err.Error(), "event", logevent.EtcdFollowStopped)
	default:
		f.o.Logger.Warn("the bucket falls behind etcd", "event", logevent.EtcdFollowFailed, "error", message(err))
	}
	if f.announced != failing {
		f.announced = failing
		signal(f.reportDue)
	}
}

// phase is what a follower has last announced about itself.
type phase int

const (
	starting phase = iota
	spare
	upToDate
	failing
)

func message(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(objectstore.Message(err), "\n", "; ")
}

func (f *Follower) keepReporting(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.reportDue:
		case <-time.After(etcdfollower.ReportIntervals * f.o.Interval):
		}
		f.writeReport(ctx)
		_ = wait.For(ctx, time.Second) // some stores take one write a second to a name
	}
}

func (f *Follower) writeReport(ctx context.Context) {
	f.reporting.Lock()
	defer f.reporting.Unlock()
	r := f.Report()
	if r.Writer == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, etcdfollower.Patience(f.o.Interval))
	defer cancel()
	r.Hazards = f.o.Hazards(ctx)
	r.At, r.Synced = time.Now().UTC(), r.Synced.UTC()
	if err := etcdfollower.WriteReport(ctx, f.o.Store, r); err != nil {
		f.o.Logger.Debug("the report is not written", "error", err)
	}
}
