package standby

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Reporter keeps a process's report up to date.
type Reporter struct {
	store   objectstore.Store
	log     hclog.Logger
	changed chan struct{} // capacity 1
	stop    context.CancelFunc
	writer  sync.WaitGroup
	closed  sync.Once

	mu     sync.Mutex
	report Report
}

// StartReporter reports until ctx is done. The caller must call Close.
func StartReporter(ctx context.Context, store objectstore.Store, first Report, log hclog.Logger) *Reporter {
	r := &Reporter{store: store, log: log, changed: make(chan struct{}, 1), report: first}
	ctx, r.stop = context.WithCancel(ctx)
	r.writer.Go(func() {
		for ctx.Err() == nil {
			r.write()
			due := time.After(table.Renewal)
			_ = wait.For(ctx, time.Second) // some stores take one write a second to a name
			select {
			case <-ctx.Done():
			case <-r.changed:
			case <-due:
			}
		}
	})
	return r
}

// Report returns the current report.
func (r *Reporter) Report() Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.report
}

// Update changes the report. A new state or attempt is written without waiting for the next renewal.
func (r *Reporter) Update(change func(*Report)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.report
	change(&r.report)
	if r.report.State != before.State || r.report.Fence != before.Fence {
		select {
		case r.changed <- struct{}{}:
		default:
		}
	}
}

// Set gives a report the state, or Failing if there is an error.
func (r *Report) Set(state State, err error) {
	r.State, r.Error = state, ""
	if err != nil {
		r.State, r.Error = Failing, redact.Text(objectstore.Message(err))
	}
}

// write is not cancelled, because it could then arrive after the deletion.
func (r *Reporter) write() {
	ctx, cancel := context.WithTimeout(context.Background(), table.Renewal)
	defer cancel()
	report := r.Report()
	body, err := json.Marshal(report)
	if err == nil {
		_, err = r.store.Put(ctx, report.key(), body, objectstore.Always())
	}
	if err != nil {
		r.log.Warn("can't report to the cutover", "event", logevent.StandbyFailing, "error", err)
	}
}

// Close deletes the report, or leaves the process's failure in it. Only the first call has an effect.
func (r *Reporter) Close(failure error) {
	r.closed.Do(func() {
		r.stop()
		r.writer.Wait()
		if failure != nil {
			r.Update(func(report *Report) { report.Set(Failing, failure) })
			r.write()
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), table.Renewal)
		defer cancel()
		_ = r.store.Delete(ctx, r.Report().key(), objectstore.Always()) // a leftover soon counts as silent
	})
}
