package disklog

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// slowFile takes a second for each read, and notes its bounds.
type slowFile struct{ read [][2]int64 }

func (f *slowFile) ReadAt(p []byte, at int64) (int, error) {
	time.Sleep(time.Second)
	f.read = append(f.read, [2]int64{at, at + int64(len(p))})
	return len(p), nil
}

func TestPrefetch(t *testing.T) {
	const b = prefetchBlock
	for name, tc := range map[string]struct {
		size  int64
		check time.Duration
		want  [][2]int64
	}{
		"an empty file":       {0, time.Minute, nil},
		"a small file":        {100, time.Minute, [][2]int64{{0, 100}}},
		"backwards":           {2*b + 7, time.Minute, [][2]int64{{b + 7, 2*b + 7}, {7, b + 7}, {0, 7}}},
		"ends with the check": {9 * b, 1500 * time.Millisecond, [][2]int64{{8 * b, 9 * b}, {7 * b, 8 * b}}},
	} {
		testutil.Bubble(t, func(t *testing.T) {
			f := &slowFile{}
			var counted atomic.Int64
			stop := prefetch(f, tc.size, &counted)
			time.Sleep(tc.check)
			stop()
			if !slices.Equal(f.read, tc.want) {
				t.Errorf("%s: read %v, want %v", name, f.read, tc.want)
			}
			if n := len(tc.want); n > 0 && counted.Load() != tc.size-tc.want[n-1][0] {
				t.Errorf("%s: %d bytes counted", name, counted.Load())
			}
		})
	}
}
