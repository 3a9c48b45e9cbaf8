package disklog

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// bytesWritten returns how many bytes the process has passed to the kernel for writing.
func bytesWritten(t testing.TB) (written int64) {
	text, err := os.ReadFile("/proc/self/io")
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", new(int64), &written)
	}
	if err != nil {
		t.Skipf("this system doesn't count a process's writes: %v", err)
	}
	return written
}

// churn updates random keys and compacts, in rounds. It returns the compactions' processor time and written bytes for
// each update, and the largest size of the file after a compaction.
func (p *pods) churn(t testing.TB, rounds, updates int) (took time.Duration, written, largest int64) {
	for range rounds {
		p.update(t, updates)
		p.beginCompaction(t)
		if err := p.db.checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		took, written = took-processorTime(), written-bytesWritten(t)
		if err := p.purger.work(t.Context()); err != nil {
			t.Fatal(err)
		}
		took, written = took+processorTime(), written+bytesWritten(t)
		largest = max(largest, sizeNow(t, p.Log))
	}
	return took / time.Duration(rounds*updates), written / int64(rounds*updates), largest
}

// BenchmarkCompaction makes three random updates for each key, and reports what their compactions cost for each
// superseded record. It takes -restart-keys and -restart-value. Run it with -benchtime 1x.
func BenchmarkCompaction(b *testing.B) {
	for _, rounds := range []int{3, 30} {
		b.Run(fmt.Sprintf("compactions=%d", rounds), func(b *testing.B) {
			p := newPods(b, withoutPurger(openDir(b, b.TempDir())), *restartKeys, *restartValue)
			for b.Loop() {
				took, written, largest := p.churn(b, rounds, *restartKeys*3/rounds)
				b.ReportMetric(took.Seconds()*1e6, "cpu-µs/record")
				b.ReportMetric(float64(written), "written-B/record")
				b.ReportMetric(p.ratio(largest), "disk/values")
			}
		})
	}
}
