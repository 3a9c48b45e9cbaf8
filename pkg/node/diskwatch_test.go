package node

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestDiskWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w diskWatch
		var alarms atomic.Int32
		thawed := make(chan struct{})
		go w.run(t.Context(), func() { <-thawed }, func() { alarms.Add(1) })
		expect := func(after time.Duration, stalled bool, want int32) {
			t.Helper()
			time.Sleep(after)
			if w.stalled() != stalled || alarms.Load() != want {
				t.Errorf("stalled is %t, with %d alarms", w.stalled(), alarms.Load())
			}
		}
		expect(3*time.Second, false, 0)
		expect(2*time.Second, true, 0)
		expect(8*time.Second, true, 1)
		close(thawed)
		for _, want := range []bool{true, false} {
			if expect(5*time.Second, false, 1); w.stalledLately() != want {
				t.Errorf("stalledLately is %t", !want)
			}
		}
	})
}

func TestScratchFileHasNoName(t *testing.T) {
	s := scratchFile{dir: t.TempDir()}
	defer s.close()
	s.write()
	if entries, err := os.ReadDir(s.dir); s.file == nil || len(entries) > 0 || err != nil {
		t.Fatal(s.file, entries, err)
	}
}
