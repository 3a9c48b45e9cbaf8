package main

import (
	"context"
	"errors"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// gaps finds the longest time between two events, whichever goroutines note them.
type gaps struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

// begin forgets what was noted. Nobody may note meanwhile.
func (g *gaps) begin() { *g = gaps{last: time.Now()} }

func (g *gaps) note() {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	g.last, g.longest = now, max(g.longest, now.Sub(g.last))
}

// beside does something while one client writes a key again and again, and returns how long
// the longest of these writes took, those included that had to be tried again. answers begins anew.
func (t *target) beside(ctx context.Context, member int, answers *gaps, do func(context.Context) error) (took, longest time.Duration, err error) {
	c, err := t.connect(member)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	writing, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	answers.begin()
	var failed error
	wg.Go(func() {
		kv := pb.NewKVClient(c)
		put := &pb.PutRequest{Key: []byte("/registry/beside"), Value: []byte("v")}
		for writing.Err() == nil {
			begun := time.Now()
			err := patiently(writing, func() error { _, err := kv.Put(writing, put); return err })
			longest = max(longest, time.Since(begun))
			answers.note() // also of the last, which may have hung until the end
			if err != nil && writing.Err() == nil {
				failed = err
				return
			}
			time.Sleep(5 * time.Millisecond) // it measures, and is no load
		}
	})
	begun := time.Now()
	err = do(ctx)
	took = time.Since(begun)
	stop()
	wg.Wait()
	return took, longest, errors.Join(err, failed)
}
