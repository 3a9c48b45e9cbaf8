package mvcc

import (
	"io"
	"sync"
	"sync/atomic"
)

// prefetchBlock is large enough for a disk to reach its full speed.
const prefetchBlock = 4 << 20

// prefetch reads a file into the kernel's cache, from its end to its beginning, until stop is called, and counts the bytes in read.
//
// SQLite's quick_check visits pages in that order, and the kernel reads ahead only forwards. So after a reboot the
// check would wait for the disk once for each page. Errors are left to the check, which reads the same bytes.
func prefetch(f io.ReaderAt, size int64, read *atomic.Int64) (stop func()) {
	var stopped atomic.Bool
	var reading sync.WaitGroup
	reading.Go(func() {
		block := make([]byte, min(size, prefetchBlock))
		for end := size; end > 0 && !stopped.Load(); end -= prefetchBlock {
			begin := max(0, end-prefetchBlock)
			if _, err := f.ReadAt(block[:end-begin], begin); err != nil {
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
