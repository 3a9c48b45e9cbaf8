package simulation

import (
	"sync"
	"time"
)

// disk decides how long the writes of a machine's database take. The zero value takes no time.
type disk struct {
	mu     sync.Mutex
	delay  time.Duration
	err    error         // of every write
	mended chan struct{} // closed when delay changes
}

// frozen is the delay of a disk that finishes no write.
const frozen = 24 * time.Hour

// setDelay sets the time of later writes, and lets the waiting ones finish.
func (d *disk) setDelay(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mended != nil {
		close(d.mended)
	}
	d.delay, d.mended = delay, make(chan struct{})
}

// write waits for as long as a write takes, or until the writing process is killed.
func (d *disk) write(p *party) {
	d.mu.Lock()
	delay, mended := d.delay, d.mended
	d.mu.Unlock()
	if delay == 0 {
		return
	}
	select {
	case <-time.After(delay):
	case <-mended:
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
