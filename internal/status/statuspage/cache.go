package statuspage

import (
	"context"
	"sync"
	"time"
)

// cache keeps what a read finds, for all who look. A read begins when somebody looks and
// the last one began longer ago than every; one is under way at a time. When nobody looks, nothing
// is read. Safe for concurrent use.
type cache[T any] struct {
	every time.Duration
	// read is given what is known, and passes what it finds to keep, as often as it likes.
	read func(ctx context.Context, known T, keep func(T))
	ctx  context.Context // ends the read under way, and lets none begin afterwards

	mu      sync.Mutex
	value   T
	begun   time.Time     // when the last read did
	reading chan struct{} // closed when the read under way ends; nil: none is
}

// look returns what is known once that is new enough, or when ctx ends.
func (c *cache[T]) look(ctx context.Context) T {
	if reading := c.begin(); reading != nil {
		select {
		case <-reading:
		case <-ctx.Done():
		}
	}
	return c.known()
}

// begin begins a read if it is time, and returns what is closed when the one under way ends; nil: none is.
func (c *cache[T]) begin() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reading != nil || c.ctx.Err() != nil || time.Since(c.begun) < c.every {
		return c.reading
	}
	known, reading := c.value, make(chan struct{})
	c.begun, c.reading = time.Now(), reading
	go func() { // ends with c.ctx
		defer close(reading)
		c.read(c.ctx, known, c.keep)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reading = nil
	}()
	return reading
}

// keep keeps v, unless it is what a read found because it was ended.
func (c *cache[T]) keep(v T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() == nil {
		c.value = v
	}
}

// known returns what is known, at once.
func (c *cache[T]) known() T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}
