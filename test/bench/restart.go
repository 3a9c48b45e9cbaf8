package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// stopKind is how a node is stopped before a restart.
type stopKind int

const (
	cleanStop stopKind = iota
	killed
	emptyDisk // a clean stop, after which the data directory is removed
)

// startTimeout is how long a node may take to become ready.
const startTimeout = 20 * time.Minute

// restart is startAgain, and returns the time from the start until the node is ready.
func (t *target) restart(ctx context.Context, i int, how stopKind) (time.Duration, error) {
	if err := t.startAgain(i, how); err != nil {
		return 0, err
	}
	begun := time.Now()
	err := t.awaitReady(ctx, i)
	return time.Since(begun), err
}

// startAgain stops a node of Netsy, drops its files from the page cache, and starts it again.
func (t *target) startAgain(i int, how stopKind) error {
	if how == killed {
		t.procs[i].kill()
	} else if err := t.procs[i].stop(); err != nil {
		return err
	}
	if how == emptyDisk {
		if err := os.RemoveAll(t.dataDir(i)); err != nil {
			return err
		}
	}
	if err := uncacheAll(t.dataDir(i)); err != nil {
		return err
	}
	p, err := t.procs[i].again()
	if err == nil {
		t.procs[i] = p
	}
	return err
}

func (t *target) awaitReady(ctx context.Context, i int) error {
	return t.await(ctx, startTimeout, func(ctx context.Context) error {
		_, err := fetchPage(ctx, t.health[i]+"/readyz")
		return err
	})
}

// replica returns a node that is not the Primary, or the only node.
func (t *target) replica(ctx context.Context) (int, error) {
	leader, err := t.leader(ctx)
	return (leader + 1) % len(t.procs), err
}

// firstWrite makes a node the Primary, unless it is alone, and returns the time until it has answered a write.
func (t *target) firstWrite(ctx context.Context, i int) (took time.Duration, err error) {
	if err := t.await(ctx, time.Minute, t.votersReady); err != nil {
		return 0, err
	}
	c, err := t.connect(i)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	begun := time.Now()
	err = t.await(ctx, startTimeout, func(ctx context.Context) error {
		if err := t.moveLeader(ctx, i); err != nil {
			return err
		}
		_, err := pb.NewKVClient(c).Put(ctx, &pb.PutRequest{Key: []byte("/registry/first")})
		return err
	})
	return time.Since(begun), err
}

func (t *target) moveLeader(ctx context.Context, to int) error {
	leader, err := t.leader(ctx)
	if err != nil || leader == to {
		return err
	}
	successor, err := t.status(ctx, to)
	if err != nil {
		return err
	}
	c, err := connect(t.endpoints[leader], cmp.Or(t.admin, t.tls))
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = pb.NewMaintenanceClient(c).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: successor.Header.MemberId})
	return err
}

// uncacheAll drops the files below dir from the page cache. The rest of the machine's cache stays.
func uncacheAll(dir string) error {
	for path := range filesIn(dir) {
		if err := uncache(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("dropping a file from the page cache: %w", err)
		}
	}
	return nil
}
