package load

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
)

// opTimeout bounds one call of a writer. It is shorter than the server's timeout, so that unknown outcomes originate in
// clients as well as in servers.
const opTimeout = 5 * time.Second

// pace is a writer's pause between ops. It prevents spinning during an outage, and keeps histories short enough to
// check quickly.
const pace = 5 * time.Millisecond

// CounterKey holds "{number}:{op}"; each increment adds one to the number.
const CounterKey = "count/0"

// Load is a set of writers and a reader that work through one client until stopped.
type Load struct {
	H     *check.History
	C     *Client
	Name  string        // makes keys and values differ from those of other loads
	Limit time.Duration // timeout of one call
	Pace  time.Duration // between two ops of a worker
	Work  []Job         // one worker each

	ctx    context.Context
	cancel context.CancelFunc
	calls  context.Context // parent context of every op
	cut    context.CancelFunc
	wg     sync.WaitGroup
}

// Job is one iteration of a worker. n counts the iterations from 0.
type Job func(ctx context.Context, r Recorded, n int)

// New makes a load with the usual workers. "race" and "count" keys are shared by all loads.
func New(h *check.History, c *Client, name string) *Load {
	return &Load{
		H: h, C: c, Name: name, Limit: opTimeout, Pace: pace,
		Work: []Job{Create, Create, CreateAndDelete, Race, Race, Increment, Increment, ReadOne},
	}
}

// Start creates a load with [New] and starts it.
func Start(t testing.TB, h *check.History, c *Client, name string) *Load {
	l := New(h, c, name)
	l.Start(t)
	return l
}

// Start starts the workers. They end with the test at the latest.
func (l *Load) Start(t testing.TB) {
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.calls, l.cut = context.WithCancel(context.Background())
	t.Cleanup(l.Abort)
	for i, work := range l.Work {
		r := Recorded{Client: l.C, H: l.H, Name: fmt.Sprintf("%s-%d", l.Name, i)}
		l.wg.Go(func() {
			for n := 0; l.ctx.Err() == nil; n++ {
				// Stop doesn't cancel the call, because its outcome would then be unknown.
				ctx, cancel := context.WithTimeout(l.calls, l.Limit)
				work(ctx, r, n)
				cancel()
				rest(l.ctx, l.Pace)
			}
		})
	}
}

// Stop lets every worker finish its op.
func (l *Load) Stop() {
	l.cancel()
	l.wg.Wait()
}

// Abort is like Stop, but cancels ops in flight, which leaves their outcome unknown.
func (l *Load) Abort() {
	l.cut()
	l.Stop()
}

// rest pauses for d, or until ctx ends.
func rest(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// Create creates a key that no other worker uses.
func Create(ctx context.Context, r Recorded, n int) {
	r.Write(ctx, check.Op{Key: fmt.Sprintf("create/%s/%d", r.Name, n), Value: value(r, n)})
}

// value returns a value that is unique among the writes to a key.
func value(r Recorded, n int) string { return fmt.Sprintf("%s/%d", r.Name, n) }

// CreateAndDelete makes a key and removes it again.
func CreateAndDelete(ctx context.Context, r Recorded, n int) {
	o := r.Write(ctx, check.Op{Key: fmt.Sprintf("delete/%s/%d", r.Name, n), Value: value(r, n)})
	if o.Outcome == check.Done {
		r.Write(ctx, check.Op{Kind: check.Delete, Key: o.Key, If: o.Rev})
	}
}

// Race competes with other workers to create the same key.
func Race(ctx context.Context, r Recorded, n int) {
	r.Write(ctx, check.Op{Key: fmt.Sprintf("race/%d", n), Value: value(r, n)})
}

// Increment increments the shared counter.
func Increment(ctx context.Context, r Recorded, n int) {
	o := r.Read(ctx, check.Op{Key: CounterKey})
	if o.Outcome != check.Done {
		return
	}
	var number, mod int64
	if len(o.Saw) == 1 {
		number, mod = check.CounterValue(o.Saw[0].Value), o.Saw[0].Rev
	}
	r.Write(ctx, check.Op{Key: CounterKey, Value: fmt.Sprintf("%d:%s", number+1, value(r, n)), If: mod})
}

// ReadOne reads the counter.
func ReadOne(ctx context.Context, r Recorded, _ int) { r.Read(ctx, check.Op{Key: CounterKey}) }

// ReadRace reads a small range at a key that [Race] is likely to be creating.
func ReadRace(ctx context.Context, r Recorded, n int) {
	r.Read(ctx, check.Op{Key: fmt.Sprintf("race/%d", n), End: fmt.Sprintf("race/%d0", n)})
}

// ReadSerializable reads the counter from the node's local state.
func ReadSerializable(ctx context.Context, r Recorded, _ int) {
	r.Read(ctx, check.Op{Key: CounterKey, Serializable: true})
}
