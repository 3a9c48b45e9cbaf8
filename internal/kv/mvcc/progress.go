package mvcc

import (
	"sync"
	"time"
)

// progressEvery is the interval between progress reports.
const progressEvery = 5 * time.Second

// reporting calls report every progressEvery until stop is called, so short tasks report nothing.
func reporting(report func()) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				report()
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
