package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// wearResult is what a server writes to its disk, which flash memory bears only so often.
type wearResult struct {
	Target  string  `json:"target"`
	Seconds float64 `json:"seconds"`
	Writes  int     `json:"writes"`
	User    int64   `json:"user_bytes"` // of values
	Disk    int64   `json:"disk_bytes"` // by all members
	Members int     `json:"members"`
	Err     string  `json:"error,omitempty"`
}

// perByte is how many bytes one member writes for each byte of a user.
func (r *wearResult) perByte() float64 {
	return float64(r.Disk) / float64(max(1, r.User)) / float64(max(1, r.Members))
}

// windowed are measured for wear alone: they promise less than the others, so their speed would compare with nothing.
var windowed = []kind{
	{"netsy-window", "etcd", "Netsy, one node on an S3 server with a loss window of 5 s", netsyNodes(1, withWindow("0")), here},
	{"netsy-flash", "etcd", "the same with a commit interval of 100 ms", netsyNodes(1, withWindow("100ms")), here},
}

func withWindow(commitInterval string) func(context.Context, *builds, string) (storage, error) {
	return func(ctx context.Context, b *builds, dir string) (storage, error) {
		s, err := onS3(ctx, b, dir)
		s.durability = map[string]any{"window": "5s", "commit_interval": commitInterval}
		return s, err
	}
}

// measureWear lets each server have a steady small load, as on a machine at the edge.
func measureWear(ctx context.Context, b *builds, o options, r *results) error {
	if o.wearDir == "" {
		return errors.New("wear counts all that a disk writes: -wear-dir must name a directory on a disk that nothing else uses")
	}
	for _, k := range append(o.kinds(), windowed...) {
		if k.name == noopName {
			continue
		}
		t, err := b.freshIn(ctx, k, o.wearDir)
		if err != nil {
			return err
		}
		w := &wearResult{Target: k.name, Members: len(t.procs)}
		err = w.measure(ctx, t, o.requestsFor)
		t.end()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			w.Err = err.Error()
		}
		r.Wear = append(r.Wear, w)
	}
	printWear(o.out, r.Wear)
	return nil
}

func (r *wearResult) measure(ctx context.Context, t *target, d time.Duration) error {
	ctx, lost := t.whileRunning(ctx)
	defer lost(nil)
	before, err := written(t.dir)
	if err != nil {
		return err
	}
	begun := time.Now()
	if r.Writes, err = steadily(ctx, t, d); err != nil {
		return err
	}
	r.Seconds = time.Since(begun).Seconds()
	after, err := written(t.dir)
	r.Disk, r.User = after-before, int64(r.Writes)*steadySize
	return err
}

// written returns how many bytes the disk of dir has written, the file system's journal included. What Linux counts for
// a process won't do: it adds a whole folio, up to 2 MiB, when one block of it changes.
func written(dir string) (int64, error) {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return 0, fmt.Errorf("%s: %w", dir, err)
	}
	unix.Sync()
	page, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))))
	if err != nil {
		return 0, fmt.Errorf("%s is on no block device: %w", dir, err)
	}
	var skip, sectors int64 // https://docs.kernel.org/block/stat.html
	_, err = fmt.Sscan(string(page), &skip, &skip, &skip, &skip, &skip, &skip, &sectors)
	return sectors * 512, err
}

func printWear(out io.Writer, rs []*wearResult) {
	fmt.Fprintf(out, "\nbytes written to a member's disk for each byte of values, %d writes of %d bytes a second\n", writesPerSecond, steadySize)
	w := newTable(out)
	fmt.Fprintln(w, "server\twrites\tbytes\t")
	for _, r := range rs {
		fmt.Fprintf(w, "%s\t%d\t%.1f\t\n", r.Target, r.Writes, r.perByte())
	}
	w.Flush()
	for _, r := range rs {
		if r.Err != "" {
			fmt.Fprintf(out, "%s: %s\n", r.Target, r.Err)
		}
	}
	fmt.Fprintln(out, "The S3 server's disk isn't counted; a directory in place of a bucket is.")
}
