package server

import (
	"cmp"
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// retention is the compactor.Policy of a process. One compactor at a time may use it.
type retention struct {
	proc     *process
	reported *settings.Pass // the last pass that this compactor has reported
	unknown  int            // how often the retention was unknown
}

func (r *retention) Rules(ctx context.Context) (_ config.Snapshot, known bool, err error) {
	proc := r.proc
	err = retry.Request(ctx, func() (err error) {
		if proc.readRecord == nil {
			_, err = proc.settings.sync(ctx, nil)
			return err
		}
		record, err := proc.readRecord(ctx, proc.store)
		if err == nil {
			proc.adoptSettings(presence.Compactor, record, false)
		}
		return err
	})
	if err != nil {
		return config.Snapshot{}, false, err
	}
	self, record := proc.settings.recorded()
	rules := settings.Follow(proc.Cluster, self, record).Snapshot
	if settings.KnowsRetention(self, record) {
		return rules, true, nil
	}
	// A compactor that starts together with its cluster may read the record before the nodes have reported. So a compactor that keeps
	// running warns only at its second pass.
	r.unknown++
	if r.unknown == 2 || proc.scheduled || proc.readRecord != nil {
		proc.log.Warn("the bucket doesn't record the cluster's retention yet, so no history is deleted: "+
			"upgrade all nodes, or give this process the cluster file", "event", logevent.RetentionUnknown)
	}
	return rules, false, nil
}

// readDocument returns the record in a cluster's document.
func readDocument(ctx context.Context, st objectstore.Store) (settings.Record, error) {
	doc, err := settings.Read(ctx, st)
	if err != nil {
		return settings.Record{}, err
	}
	return doc.Record, nil
}

// Passed records a pass in the bucket, for netsyctl status. Each record costs a write, so a pass that succeeds without writing a
// snapshot, after another success, is recorded only once in settings.ReportEvery.
func (r *retention) Passed(ctx context.Context, result compactor.Result) {
	proc, last := r.proc, r.reported
	if last != nil && last.Failures == 0 && result.Err == nil && result.Report.Written == 0 &&
		result.At.Sub(last.At) < settings.ReportEvery {
		return
	}
	pass := settings.Pass{By: proc.compactorID(), Kind: settings.Service, At: result.At.UTC(), Result: result.Report.String()}
	if result.Err != nil {
		pass.Result = objectstore.Message(result.Err)
	}
	_, err := proc.settings.sync(ctx, func(doc *settings.Document) {
		previous := cmp.Or(doc.LastPass, &settings.Pass{})
		if previous.At.Equal(pass.At) { // an earlier attempt has succeeded
			return
		}
		every := max(proc.options.Interval, settings.ReportEvery)
		switch {
		case proc.WithCompactor:
			pass.Kind = settings.BuiltIn
		case proc.scheduled && previous.Kind == settings.Scheduled:
			pass.Kind, every = settings.Scheduled, settings.Schedule(proc.options.Interval, previous.At, pass.At)
		case proc.scheduled:
			pass.Kind, every = settings.Scheduled, settings.Schedule(proc.options.Interval, time.Time{}, pass.At)
		}
		pass.Every = int64(every.Seconds())
		if result.Err != nil {
			pass.Failures = previous.Failures + 1
		}
		doc.LastPass = &pass
	})
	if err != nil {
		proc.log.Debug("the pass is not reported", "error", err)
		return
	}
	r.reported = &pass
}
