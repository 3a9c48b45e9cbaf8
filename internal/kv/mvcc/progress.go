package mvcc

import (
	"sync"
	"time"
)

// progressEvery is how often long work says how far it is.
const progressEvery = 5 * time.Second

// reporting calls say from time to time, until stop is called. Work that ends soon says nothing.
func reporting(say func()) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				say()
			case <-done:
				return
			}
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}
