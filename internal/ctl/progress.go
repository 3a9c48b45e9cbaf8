package ctl

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// progressInterval is the minimum time between progress updates.
const progressInterval = 2 * time.Second

// progress prints rate-limited progress messages. It is safe for concurrent use.
type progress struct {
	w    io.Writer
	mu   sync.Mutex
	last time.Time
}

// step announces a new step.
func (p *progress) step(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = time.Now()
	fmt.Fprintf(p.w, format+"\n", args...)
}

// at reports that n items are done. The last argument is the total number of items, or 0 if it is unknown.
func (p *progress) at(what string, n, of int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.last) < progressInterval {
		return
	}
	p.last = time.Now()
	if of > 0 {
		fmt.Fprintf(p.w, "  %d of %d %s\n", n, of, what)
		return
	}
	fmt.Fprintf(p.w, "  %d %s\n", n, what)
}
