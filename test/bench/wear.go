package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// The load of the wear study is that of a machine at the edge.
const wearRate, wearSize, wearKeys, wearCompactions = 100, 1 << 10, 2000, 3

// measureWear counts the bytes that each store writes to its disk, because writes wear out flash memory.
func measureWear(ctx context.Context, b *builds, o options, r *results) error {
	if o.wearDir == "" {
		return errors.New("it counts all that a disk writes: -wear-dir must name a directory on a disk that nothing else uses")
	}
	title := fmt.Sprintf("Wear in %s of %d updates a second, among %s values of %s bytes, with %d compactions",
		seconds(o.wearFor), wearRate, grouped(wearKeys), grouped(wearSize), wearCompactions)
	table := newTable(o.out, title, "one node", "bytes written to the disk for each byte of values")
	for _, k := range []kind{
		{etcdName, "etcd", etcdMembers(1)},
		{kineName, "kine on SQLite", kine},
		{"netsy", "Netsy on S3", netsyNodes(1, onS3)},
		{"netsy", "Netsy with a loss window of 5 s", netsyNodes(1, withWindow(onS3, "0"))},
		{"netsy", "the same with a commit interval of 100 ms", netsyNodes(1, withWindow(onS3, "100ms"))},
	} {
		if k.name != "netsy" && !contains(o.peers, k.name) {
			continue
		}
		perByte, err := wearOf(ctx, b, o, k)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			table.row(k.what, r.fail("wear: "+k.what, err))
		default:
			table.row(k.what, fmt.Sprintf("%.1f", perByte))
		}
	}
	return nil
}

func wearOf(ctx context.Context, b *builds, o options, k kind) (perByte float64, err error) {
	t, err := b.freshIn(ctx, k, o.wearDir)
	if err != nil {
		return 0, err
	}
	defer t.end()
	if err := t.fill(ctx, wearKeys, wearSize); err != nil {
		return 0, err
	}
	// With several clients, a write that is late doesn't hold up the next.
	l := load{clients: 16, size: wearSize}
	ws, done, err := t.workers(l)
	if err != nil {
		return 0, err
	}
	defer done()
	if _, err := t.compactAll(ctx, ws[0]); err != nil {
		return 0, err
	}
	before, err := written(t.dir)
	if err != nil {
		return 0, err
	}
	writes := max(1, int(o.wearFor.Seconds()*wearRate)/wearCompactions) // between two compactions
	update := func(ctx context.Context, w *worker, _ int) error { return w.update(ctx, w.ownKey(len(ws))) }
	err = t.within(ctx, o.wearFor+time.Minute, func(ctx context.Context) error {
		for range wearCompactions {
			if err := paced(ctx, ws, writes, wearRate, update); err != nil {
				return err
			}
			if _, err := t.compactAll(ctx, ws[0]); err != nil {
				return err
			}
		}
		return t.verify(ctx)
	})
	if err != nil {
		return 0, err
	}
	after, err := written(t.dir)
	return float64(after-before) / float64(wearCompactions*writes*wearSize), err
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
