//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// follower polls cluster.json. It checks that seq, the elector term and the epoch never decrease, and that each epoch
// has one Primary.
type follower struct { // owned by the polling goroutine until it exits
	faults []string
	seen   int
}

// follow runs a follower until the test ends.
func (c *site) follow() {
	f := &follower{}
	ended := make(chan struct{})
	go func() { // ends with the test
		defer close(ended)
		f.run(c.ctx, c)
	}()
	c.t.Cleanup(func() {
		<-ended
		for _, fault := range f.faults {
			c.t.Error(fault)
		}
		c.t.Logf("%d versions of cluster.json seen", f.seen)
	})
}

func (f *follower) run(ctx context.Context, c *site) {
	var last cluster.State
	primaries := map[int64]cluster.State{}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now, err := c.State()
		switch {
		case errors.Is(err, objectstore.ErrNotFound), ctx.Err() != nil:
			continue
		case err != nil:
			f.faults = append(f.faults, fmt.Sprintf("cluster.json: %v", err))
			return
		case reflect.DeepEqual(now, last):
			continue
		}
		f.seen++
		if now.Seq <= last.Seq || now.ElectorTerm < last.ElectorTerm || now.Epoch < last.Epoch || now.WriteID == last.WriteID {
			f.faults = append(f.faults, fmt.Sprintf("cluster.json went from %+v to %+v", last, now))
		}
		if now.Primary.NodeID != "" {
			if p, ok := primaries[now.Epoch]; ok && p.Primary != now.Primary {
				f.faults = append(f.faults, fmt.Sprintf("epoch %d had the Primaries %+v and %+v", now.Epoch, p.Primary, now.Primary))
			}
			primaries[now.Epoch] = now
		}
		last = now
	}
}
