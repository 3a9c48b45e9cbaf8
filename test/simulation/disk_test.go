package simulation

import (
	"sync"
	"time"
)

// disk injects latency and errors into a machine's database writes. The zero value injects neither.
type disk struct {
	mu      sync.Mutex
	delay   time.Duration
	err     error         // returned by every write
	changed chan struct{} // closed when delay changes
}

// frozen is the delay of a disk whose writes hang.
const frozen = 24 * time.Hour

// setDelay sets the latency of future writes, and releases blocked ones.
func (d *disk) setDelay(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.changed != nil {
		close(d.changed)
	}
	d.delay, d.changed = delay, make(chan struct{})
}

// write waits for as long as a write takes, or until the writing process is killed.
func (d *disk) write(p *party, least time.Duration) {
	d.mu.Lock()
	delay, repaired := max(d.delay, least), d.changed
	d.mu.Unlock()
	if delay == 0 {
		return
	}
	select {
	case <-time.After(delay):
	case <-repaired:
	case <-p.ctx.Done():
	}
}

func (d *disk) setError(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

func (d *disk) writeError() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}
