package clusterview

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Options configures a Collector.
type Options struct {
	Store     objectstore.Store
	ClusterID string
	Ask       Ask              // if nil, only the bucket is read
	Source    *identity.Source // if nil, certificates, electors' ports and clocks are not checked
}

// Collector gathers what the bucket and the nodes say about a cluster. It changes nothing, and leaves the diagnosis to
// package findings.
//
// It works through the table parts, in order. Each part adds its results to a Reading, which Reading.View turns into
// the View that users see. The table also says which failures stop the reading. Most others become View.Problems, so
// that a damaged bucket still shows all that is intact.
//
//   - A command calls ReadAll, which reads each part once.
//   - The status page calls Refresh with its last Reading, which reads only the parts that are due. It asks the nodes
//     through Poll, so that a slow bucket doesn't delay their answers.
//   - A recovery calls ReadForRecovery, which reads only the parts that its safety depends on.
//
// Only Poll may run concurrently with another method.
type Collector struct {
	o    Options
	reg  *registry.Registry
	list *registry.NodeList
}

// NewCollector returns a Collector.
func NewCollector(o Options) *Collector {
	reg := registry.New(o.Store, o.ClusterID)
	return &Collector{o: o, reg: reg, list: reg.NewNodeList()}
}

// Collect returns the View of ReadAll, or its Trouble.
func Collect(ctx context.Context, st objectstore.Store, clusterID string, ask Ask) (*View, error) {
	r := Reading{use: forCommand}
	NewCollector(Options{Store: st, ClusterID: clusterID, Ask: ask}).read(ctx, &r, nil)
	if r.Seen.Trouble != nil {
		return nil, r.Seen.Trouble
	}
	return r.View(clusterID, st.String()), ctx.Err()
}

// ReadAll reads everything once, and fails only if cluster.json is unreadable. Other failures are in
// View.Problems and Node.Error. If the cluster is retired, or is missing and no node reports a
// mismatch, the Reading has only Seen.Trouble and Vacancy.
func (c *Collector) ReadAll(ctx context.Context) (*Reading, error) {
	r := &Reading{use: forCommand}
	c.read(ctx, r, nil)
	switch err := r.Seen.Trouble; {
	case errors.Is(err, registry.ErrNotFound), registry.Retired(err):
		r = &Reading{Seen: Seen{Trouble: err}, Vacancy: c.vacancy(ctx, r.Asked)}
	case err != nil:
		return nil, err
	}
	return r, ctx.Err()
}

// ReadForRecovery reads Leadership, Registered, Asked and End, in that order, or fails. Nothing is
// cached, and the end of the log is authenticated.
func ReadForRecovery(ctx context.Context, o Options) (*Reading, error) {
	r := &Reading{use: forRecovery}
	NewCollector(o).read(ctx, r, nil)
	return r, r.Seen.Trouble
}

// Refresh returns r with the parts of the bucket that are due read again. Before a slow part, it
// publishes what it has. It changes no Reading that the caller holds.
func (c *Collector) Refresh(ctx context.Context, r Reading, publish func(Reading)) Reading {
	listed := r.Seen.End
	r.use = forPage
	c.read(ctx, &r, publish)
	c.refreshStrays(ctx, &r, r.Seen.End.After(listed))
	return r
}

// Poll queries the processes that r knows. It reads no part of the bucket.
func (c *Collector) Poll(ctx context.Context, r Reading) ([]Asked, Handshakes) {
	var h Handshakes
	var wg sync.WaitGroup
	wg.Go(func() { h = c.handshakes(ctx, &r) })
	asked := AskAll(ctx, r.Registered.Nodes, c.o.Ask)
	wg.Wait()
	return asked, h
}

// read reads the parts that are due. The failure that stops it becomes r.Seen.Trouble.
func (c *Collector) read(ctx context.Context, r *Reading, publish func(Reading)) {
	var trouble error
	for _, p := range parts {
		if !r.due(p, trouble) {
			continue
		}
		if p.slow && publish != nil {
			publish(*r)
		}
		began := time.Now()
		err := p.read(c, ctx, r)
		if err != nil && p.stops(r.use) {
			trouble = cmp.Or(trouble, err)
			continue
		}
		r.record(p, began, err)
		if r.use == forCommand && mismatchOf(r.Asked) != nil {
			trouble = nil // the cluster exists, although cluster.json may not
		}
	}
	r.Seen.Trouble = trouble
}

// due reports whether p should be read now, given the failure of an earlier part.
func (r *Reading) due(p part, trouble error) bool {
	switch {
	case p.use&r.use == 0, p.when != nil && !p.when(r):
		return false
	case trouble != nil:
		return p.withoutCluster && errors.Is(trouble, registry.ErrNotFound)
	case p.provisional != nil && p.provisional(r):
		return true
	}
	return time.Since(r.attempts[p.name].began) >= p.every
}

func (p part) stops(u use) bool {
	return p.need == essential || (p.need == required && u != forCommand)
}

// attempt is the last read of a part that didn't stop the reading.
type attempt struct {
	began    time.Time
	problems []string
}

func (r *Reading) record(p part, began time.Time, err error) {
	attempts := map[string]attempt{} // published copies of r share the old map
	maps.Copy(attempts, r.attempts)
	attempts[p.name] = attempt{began, p.problems(r.use, err)}
	r.attempts = attempts
	if p.seen != nil {
		*p.seen(&r.Seen) = began
	}
}

// problems returns the lines of View.Problems for the result of reading p.
func (p part) problems(u use, err error) []string {
	requestFailed := errors.As(err, new(*objectstore.Error)) || errors.Is(err, context.DeadlineExceeded)
	switch {
	case err == nil, p.need == deniable && errors.Is(err, objectstore.ErrPermanent):
		return nil
	case u != forPage:
		return problems(err, nil)
	case requestFailed: // the page keeps the last result, and the required parts reveal an outage
		return nil
	}
	return []string{p.name + " can't be read"} // the error could contain anything
}
