package disklog

import (
	"io"
	"sync"
	"sync/atomic"
)

// prefetchBlock is large enough for a disk to reach its full speed.
const prefetchBlock = 4 << 20

// prefetch reads a file backwards into the page cache until stop is called. It adds the number of bytes read to the
// given counter.
//
// SQLite's quick_check also visits pages backwards, but the kernel reads ahead only forwards. Without prefetch, a check
// after a reboot would wait for the disk once for each page. prefetch ignores errors, because quick_check reads the
// same bytes and will report them.
func prefetch(f io.ReaderAt, size int64, read *atomic.Int64) (stop func()) {
	var stopped atomic.Bool
	var reading sync.WaitGroup
	reading.Go(func() {
		buffer := make([]byte, min(size, prefetchBlock))
		for end := size; end > 0 && !stopped.Load(); end -= prefetchBlock {
			begin := max(0, end-prefetchBlock)
			if _, err := f.ReadAt(buffer[:end-begin], begin); err != nil {
				return
			}
			read.Add(end - begin)
		}
	})
	return func() {
		stopped.Store(true)
		reading.Wait()
	}
}
