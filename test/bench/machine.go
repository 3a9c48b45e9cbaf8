package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// machine describes the hardware and the programs of a run.
type machine struct {
	Date      time.Time     `json:"date"`
	CPU       string        `json:"cpu"`
	Cores     int           `json:"cores"`
	Memory    int64         `json:"memory_bytes"`
	Kernel    string        `json:"kernel"`
	LoadAvg   string        `json:"load_average"`
	SyncP50   time.Duration `json:"fdatasync_p50_ns"` // of an append of 4 KiB
	SyncP99   time.Duration `json:"fdatasync_p99_ns"`
	Go        string        `json:"go"`
	Netsy     string        `json:"netsy"`
	Etcd      string        `json:"etcd"`
	Kine      string        `json:"kine"`
	T4        string        `json:"t4"`
	Versitygw string        `json:"versitygw"`
}

func machineOf(ctx context.Context, dir string) (m machine, err error) {
	cpuinfo, _ := os.ReadFile("/proc/cpuinfo")
	_, model, _ := bytes.Cut(cpuinfo, []byte("model name\t: "))
	model, _, _ = bytes.Cut(model, []byte("\n"))
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	average, _ := os.ReadFile("/proc/loadavg")
	average, _, _ = bytes.Cut(average, []byte(" ")) // of the last minute
	m = machine{
		Date: time.Now().UTC().Truncate(time.Second), CPU: string(model), Cores: runtime.NumCPU(), Memory: memoryOfMachine("MemTotal:"),
		Kernel: strings.TrimSpace(string(kernel)), LoadAvg: string(average), Go: runtime.Version(),
		Netsy:     output(ctx, "", "git", "describe", "--tags", "--always", "--dirty"),
		Etcd:      moduleVersion(ctx, "../kubernetes", "go.etcd.io/etcd/server/v3"),
		Kine:      moduleVersion(ctx, "../kubernetes", "github.com/k3s-io/kine"),
		T4:        moduleVersion(ctx, "../tools/t4", "github.com/t4db/t4"),
		Versitygw: moduleVersion(ctx, "", "github.com/versity/versitygw"),
	}
	m.SyncP50, m.SyncP99, err = syncTimes(dir)
	return m, err
}

func (m machine) print(out io.Writer) {
	t := newTable(out, "The run", "", "")
	t.row("date", m.Date.Format("2006-01-02 15:04 UTC"))
	t.row("machine", fmt.Sprintf("%d cores of %s, %d GiB, Linux %s; load average %s", m.Cores, m.CPU, m.Memory>>30, m.Kernel, m.LoadAvg))
	t.row("disk", fmt.Sprintf("fdatasync after an append of 4 KiB takes %s µs (p99 %s µs)", micros(m.SyncP50), micros(m.SyncP99)))
	t.row("programs", fmt.Sprintf("Netsy %s, etcd %s, T4 %s, kine %s, versitygw %s, %s", m.Netsy, m.Etcd, m.T4, m.Kine, m.Versitygw, m.Go))
}

// output returns a command's output, or "unknown" if it fails.
func output(ctx context.Context, dir string, name string, args ...string) string {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	b, err := cmd.Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(b))
}

// moduleVersion returns the version of a module that the module in dir requires.
func moduleVersion(ctx context.Context, dir, path string) string {
	return output(ctx, dir, "go", "list", "-m", "-f", "{{.Version}}", path)
}

// syncs is how many appends are timed.
const syncs = 200

// syncTimes times fdatasync after appends of 4 KiB in dir. Every store waits for such a sync before it acknowledges.
func syncTimes(dir string) (p50, p99 time.Duration, err error) {
	f, err := os.Create(filepath.Join(dir, "fdatasync"))
	if err != nil {
		return 0, 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	took, block := make([]time.Duration, syncs), make([]byte, 4<<10)
	for i := range took {
		begun := time.Now()
		if _, err := f.Write(block); err != nil {
			return 0, 0, err
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return 0, 0, err
		}
		took[i] = time.Since(begun)
	}
	slices.Sort(took)
	return percentile(took, 50), percentile(took, 99), nil
}

// sequentialRate returns the bytes a second at which the disk reads the largest file below dir from its beginning. It
// leaves none of the files in the page cache.
func sequentialRate(dir string) (float64, error) {
	const enough = 4 << 30
	largest, size := "", int64(0)
	for path, info := range filesIn(dir) {
		if info.Size() > size {
			largest, size = path, info.Size()
		}
	}
	if err := uncacheAll(dir); err != nil {
		return 0, err
	}
	f, err := os.Open(largest)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	begun, read, buf := time.Now(), 0, make([]byte, 1<<20)
	for read < enough && err != io.EOF {
		var n int
		if n, err = f.Read(buf); err != nil && err != io.EOF {
			return 0, err
		}
		read += n
	}
	return float64(read) / time.Since(begun).Seconds(), uncacheAll(dir)
}
