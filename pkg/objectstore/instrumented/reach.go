package instrumented

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/redact"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Reach knows whether object storage answers and takes writes, from what is asked of it anyway. The
// zero value knows of no failure. Safe for concurrent use.
type Reach struct {
	mu            sync.Mutex
	reads, writes Outage // apart: a full bucket still answers reads
	createFailed  bool   // in the outage of writes, which only a new object ends then

	late atomic.Int32 // reads that have been waiting for lateAfter
}

// Outage is that requests fail: the first and the last of them since one succeeded. How often
// storage is asked depends on who asks, and when: between the two, and after the last, nobody
// may have asked.
type Outage struct {
	Since, Last time.Time
	Err         error // the last failure; nil: there is no outage
	Writes      bool  // writes fail; reads may succeed
}

// Patience is how long requests must fail before it counts: elections, and writes of clients,
// outlast a failed request or two.
const Patience = 3 * time.Second

// Lasts reports whether a request still failed Patience after the first that did. Time alone says
// nothing, as nobody may have asked again.
func (o Outage) Lasts() bool { return o.Err != nil && o.Last.Sub(o.Since) >= Patience }

// Describe says in words what fails, since when, and why.
func (o Outage) Describe() string {
	what, refused := "object storage doesn't answer", errors.Is(o.Err, objectstore.ErrPermanent)
	switch {
	case refused && o.Writes:
		what = "object storage refuses writes"
	case refused:
		what = "object storage refuses requests"
	case o.Writes:
		what = "object storage takes no writes"
	}
	return fmt.Sprintf("%s since %s: %s", what, o.Since.UTC().Format("15:04:05 UTC"), redact.Text(cause(o.Err)))
}

// cause is err's hint, else what is at the bottom of it: the words of the server, or of the system.
func cause(err error) string {
	if e, ok := errors.AsType[*objectstore.Error](err); ok {
		if e.Hint != "" {
			return e.Hint
		}
		err = e.Err
	}
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return err.Error()
}

// answered is err, but nil where an object is missing or a condition not met: that is an answer.
func answered(err error) error {
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrPreconditionFailed) {
		return nil
	}
	return err
}

// forgetWrites is after what time a failed write says nothing any more, if reads succeed and nobody
// has tried another: an elector that another has replaced writes no more.
const forgetWrites = 15 * time.Second

// opCreate is a put that needs the key to be free. A bucket at its limit of objects takes none, and so no chunk, while
// the elector goes on replacing its lock.
const opCreate = "create"

// note takes the outcome of a request. An answer alone is no write that was taken; what the caller
// gave up says nothing.
func (r *Reach) note(now time.Time, op string, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	put := op == "put" || op == opCreate // a full bucket takes deletes
	if answered(err) == nil {
		r.reads = Outage{}
		if put && err == nil && (op == opCreate || !r.createFailed) || now.Sub(r.writes.Last) >= forgetWrites {
			r.writes, r.createFailed = Outage{}, false
		}
		return
	}
	o := &r.reads
	if put {
		o, r.createFailed = &r.writes, r.createFailed || op == opCreate
	}
	if o.Err == nil {
		o.Since, o.Writes = now, put
	}
	o.Last, o.Err = now, err
}

// Away returns the outage there is: of writes, unless only that of reads lasts.
func (r *Reach) Away() Outage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.writes.Lasts() || r.reads.Err == nil {
		o := r.writes
		o.Writes = r.reads.Err == nil
		return o
	}
	return r.reads
}

// lateAfter is far longer than a working bucket takes to begin an answer.
const lateAfter = 2 * time.Second

// Late reports whether a read has been waiting for seconds. A bucket that hangs shows no failure until a timeout.
func (r *Reach) Late() bool { return r.late.Load() > 0 }

// await counts a read as late unless answered is called in time.
func (r *Reach) await() (answered func()) {
	timer := time.AfterFunc(lateAfter, func() { r.late.Add(1) })
	return func() {
		if !timer.Stop() {
			r.late.Add(-1)
		}
	}
}
