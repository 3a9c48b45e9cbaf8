package main

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// requestTimeout is about as long as kube-apiserver waits for a write.
const requestTimeout = 30 * time.Second

// traffic gives the requests a second of all API servers together.
type traffic struct {
	writes map[string]float64 // by resource
	gets   float64
	scale  float64 // multiplies the others
}

// service is what the clients experienced.
type service struct {
	Writes      int           `json:"writes"`
	Failed      int           `json:"failed_writes"`
	FailedReads int           `json:"failed_reads"`
	Cancelled   int           `json:"cancelled_watches"`
	P50         time.Duration `json:"p50_ns"` // of writes, from when they were due
	P99         time.Duration `json:"p99_ns"`
	Slowest     time.Duration `json:"slowest_ns"`
	Gap         time.Duration `json:"gap_ns"` // the longest time without a successful write
	ReadP99     time.Duration `json:"read_p99_ns"`
	LagP99      time.Duration `json:"lag_p99_ns"` // from sending a write to receiving its event
	LongestLag  time.Duration `json:"longest_lag_ns"`
}

// during sends the traffic and watches its writes for as long as do runs. It returns the figures
// even with an error.
func (c *controlPlane) during(ctx context.Context, load traffic, do func(context.Context) error) (service, error) {
	revision, err := c.revision(ctx)
	if err != nil {
		return service{}, err
	}
	var watchers, senders sync.WaitGroup
	defer watchers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := &tally{}
	watches := c.watches(revision, t)
	for _, w := range watches {
		watchers.Go(func() { w.run(ctx) })
	}
	if err := awaitWatches(ctx, watches); err != nil {
		return service{}, err
	}
	t.lastWrite = time.Now()
	stop := make(chan struct{})
	for _, r := range c.resources {
		senders.Go(func() {
			openLoop(ctx, stop, load.scale*load.writes[r.name], func(n int, due time.Time) request {
				i := r.next()
				return func(ctx context.Context) { t.wrote(due, c.write(ctx, n, r, i)) }
			})
		})
	}
	senders.Go(func() {
		openLoop(ctx, stop, load.scale*load.gets, func(n int, due time.Time) request {
			return func(ctx context.Context) { t.read(due, c.pods().get(ctx, n, rand.N(c.pods().keys))) }
		})
	})
	err = do(ctx)
	close(stop)
	gap := t.gapSoFar() // later gaps only mean that nothing is sent
	senders.Wait()
	t.Gap = gap
	watchErr := awaitWatches(ctx, watches)
	cancel()
	watchers.Wait()
	for _, w := range watches {
		watchErr = cmp.Or(watchErr, w.missing())
	}
	return t.summary(), errors.Join(err, t.wrong, watchErr)
}

type request func(context.Context)

// openLoop starts requests at a fixed rate until stop is closed, however long the earlier ones take.
// Then it waits for them.
func openLoop(ctx context.Context, stop <-chan struct{}, rate float64, next func(n int, due time.Time) request) {
	var requests sync.WaitGroup
	defer requests.Wait()
	begun := time.Now()
	for n := 0; rate > 0; n++ {
		due := begun.Add(time.Duration(float64(n) * float64(time.Second) / rate))
		select {
		case <-stop:
			return
		case <-time.After(time.Until(due)):
		}
		send := next(n, due)
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			send(ctx)
		})
	}
}

// A tally collects the outcomes of requests and events.
type tally struct {
	mu sync.Mutex
	service
	writes, reads, lags []time.Duration // also of those that failed
	lastWrite           time.Time
	wrong               error // the first wrong answer
}

func (t *tally) wrote(due time.Time, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writes = append(t.writes, time.Since(due))
	if err != nil {
		t.fail(&t.Failed, err)
		return
	}
	t.Writes++
	t.Gap, t.lastWrite = max(t.Gap, time.Since(t.lastWrite)), time.Now()
}

func (t *tally) gapSoFar() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.Gap, time.Since(t.lastWrite))
}

func (t *tally) read(due time.Time, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reads = append(t.reads, time.Since(due))
	if err != nil {
		t.fail(&t.FailedReads, err)
	}
}

func (t *tally) fail(count *int, err error) {
	if *count++; *count == 1 {
		logf("a request failed: %v", err)
	}
	if errors.Is(err, errWrong) {
		t.wrong = cmp.Or(t.wrong, err)
	}
}

func (t *tally) event(sent time.Time, wrong error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.wrong = cmp.Or(t.wrong, wrong); wrong == nil {
		t.lags = append(t.lags, time.Since(sent))
	}
}

func (t *tally) cancelled() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Cancelled++
}

// summary must be called after all other methods.
func (t *tally) summary() service {
	slices.Sort(t.writes)
	slices.Sort(t.reads)
	slices.Sort(t.lags)
	s := t.service
	s.P50, s.P99, s.Slowest = percentile(t.writes, 50), percentile(t.writes, 99), percentile(t.writes, 100)
	s.ReadP99, s.LagP99, s.LongestLag = percentile(t.reads, 99), percentile(t.lags, 99), percentile(t.lags, 100)
	return s
}
