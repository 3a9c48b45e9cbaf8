package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// largeRun takes one node with far more data than memory through a series of steps.
type largeRun struct {
	*controlPlane
	o       options
	t       *target
	history int // superseded versions of pods that the fill writes
}

type largeStep struct {
	name, what string
	do         func(*largeRun, context.Context) (string, error)
}

var largeSteps = []largeStep{
	{"list", "a cold list of everything", (*largeRun).listCold},
	{"compact", "a compaction of the history", (*largeRun).compact},
	{"sweep", "a thorough sweep", (*largeRun).sweep},
	{"snapshot", "kill -9, then the first snapshot", (*largeRun).snapshot},
	{"restart", "SIGTERM, and a start", (*largeRun).restart},
	{"join", "a second node joins, until it votes", (*largeRun).join},
}

func largeStepNames() []string { return mapped(largeSteps, func(s largeStep) string { return s.name }) }

// largeSettings keep the bucket small. The compactor is off until the step that measures it.
const largeSettings = `{"snapshot": {"threshold_records": 1, "retention": "10m", "keep": 2, "restore_window": "0", "keep_daily": 0}}`

// largeTimeout limits each step.
const largeTimeout = 30 * time.Minute

func measureLarge(ctx context.Context, b *builds, o options, r *results) error {
	pod, err := b.podMaker(ctx, o.largePod)
	if err != nil {
		return err
	}
	versions := max(1, o.largeMB*1e6/len(pod.stored))
	l := &largeRun{o: o, history: versions * o.largeHistory / 100}
	if l.t, err = b.fresh(ctx, kind{"netsy", "netsy-node --bucket on a directory", l.start}); err != nil {
		return err
	}
	defer l.t.end()
	l.controlPlane, err = newControlPlane(l.t, []*resource{
		{name: "pods", keys: versions - l.history, size: len(pod.stored), maker: pod},
		{name: "leases", keys: 5000, size: leaseSize, maker: pod},
	})
	if err != nil {
		return err
	}
	defer l.close()
	steps := []step{{fmt.Sprintf("fill with %s, %d %% of it history", gb(int64(o.largeMB)*1e6), o.largeHistory), l.fillAll}}
	for _, s := range largeSteps {
		if contains(o.steps, s.name) {
			steps = append(steps, step{s.what, func(ctx context.Context) (string, error) { return s.do(l, ctx) }})
		}
	}
	title := fmt.Sprintf("One node, %s pods of %s bytes", grouped(l.pods().keys), grouped(l.pods().size))
	if l.t.memoryLimit > 0 {
		title += ", in " + mib(l.t.memoryLimit)
	}
	return r.runSteps(ctx, o, l.t, title, steps)
}

func (l *largeRun) start(ctx context.Context, b *builds, t *target) error {
	if err := os.WriteFile(filepath.Join(t.dir, "settings.json"), []byte(largeSettings), 0o644); err != nil {
		return err
	}
	t.memoryLimit = int64(l.o.largeMemory) << 20
	return bucketNodes("", 1, withEnv(inDirectory, "NETSY_CONFIG=settings.json", "NETSY_WITH_COMPACTOR=false"))(ctx, b, t)
}

// measure returns the cost of do as text.
func (l *largeRun) measure(ctx context.Context, do func(context.Context) error) (string, error) {
	s, err := l.t.spend(ctx, func() error { return l.t.within(ctx, largeTimeout, do) })
	return fmt.Sprintf("**%s**, %s of CPU, at most %s of anonymous memory, %s written; then %s on disk and %s in the bucket",
		seconds(s.Took), seconds(s.CPU), mib(s.Memory.Anon), gb(s.Written), gb(s.Disk), gb(sizeOf(l.t.bucket))), err
}

// underWrites is measure during 50 writes a second. Each makes a chunk in the directory, and a node
// in a cloud makes about as many at any higher rate.
func (l *largeRun) underWrites(ctx context.Context, name string, do func(context.Context) error) (string, error) {
	var s service
	profiled := l.t.profile(ctx, l.o.profiles, name, l.o.period)
	cost, err := l.measure(ctx, func(ctx context.Context) (err error) {
		s, err = l.during(ctx, traffic{map[string]float64{"leases": 30, "pods": 20}, 10, 1}, do)
		return err
	})
	return fmt.Sprintf("%s; %s writes, %d failed, p99 %s ms, **slowest %s ms**; longest watch lag %s ms, %d watches cancelled",
		cost, grouped(s.Writes), s.Failed, millis(s.P99), millis(s.Slowest), millis(s.LongestLag), s.Cancelled), errors.Join(err, profiled())
}

// fillAll writes the history in rounds, each of a random tenth of the pods, so that live and dead
// values are mixed throughout the file.
func (l *largeRun) fillAll(ctx context.Context) (string, error) {
	return l.measure(ctx, func(ctx context.Context) error {
		_, err := l.create(ctx)
		for left, pods := l.history, l.pods(); left > 0 && err == nil; {
			logf("%s of history are left to write", gb(int64(left*pods.size)))
			round := shuffled(pods.keys, left)[:min(left, max(1, pods.keys/10))]
			left, err = left-len(round), l.fill(ctx, pods, round)
		}
		return err
	})
}

func (l *largeRun) listCold(ctx context.Context) (string, error) {
	sequential, err := sequentialRate(l.t.dataDir(0))
	if err != nil {
		return "", err
	}
	pid := l.t.procs[0].cmd.Process.Pid
	before, size := bytesFromDisk(pid), int64(0)
	figures, err := l.underWrites(ctx, "list", func(ctx context.Context) error {
		revision, err := l.revision(ctx)
		if err == nil {
			size, err = l.list(ctx, 0, revision)
		}
		return err
	})
	if err != nil {
		return figures, err
	}
	return fmt.Sprintf("%s; %s listed, **%.2f bytes read for each**; the disk reads %s MB/s in sequence",
		figures, gb(size), float64(bytesFromDisk(pid)-before)/float64(size), grouped(sequential/1e6)), nil
}

func (l *largeRun) compact(ctx context.Context) (string, error) {
	revision, err := l.revision(ctx)
	if err != nil {
		return "", err
	}
	return l.underWrites(ctx, "compact", func(ctx context.Context) error {
		if _, err := l.pods().kv(0).Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true}); err != nil {
			return err
		}
		return l.t.awaitMetric(ctx, "netsy_mvcc_purged_records_total", l.history)
	})
}

// sweep asks for a sweep, because none begins by itself until over half of the file is dead.
func (l *largeRun) sweep(ctx context.Context) (string, error) {
	if l.history == 0 || !contains(l.o.steps, "compact") {
		return "skipped: no history was compacted", nil
	}
	return l.underWrites(ctx, "sweep", func(ctx context.Context) error {
		if _, err := pb.NewMaintenanceClient(l.pods().conns[0]).Defragment(ctx, &pb.DefragmentRequest{}); err != nil {
			return err
		}
		return l.t.awaitMetric(ctx, sweepsMetric, 1)
	})
}

// snapshot restarts the node with its compactor, which begins at once.
func (l *largeRun) snapshot(ctx context.Context) (string, error) {
	cmd := l.t.procs[0].cmd
	cmd.Env = append(cmd.Env, "NETSY_WITH_COMPACTOR=true")
	ready, err := l.t.restart(ctx, 0, killed)
	if err != nil {
		return "", err
	}
	figures, err := l.underWrites(ctx, "snapshot", func(ctx context.Context) error {
		return l.t.awaitMetric(ctx, snapshotsMetric, 1)
	})
	return fmt.Sprintf("ready after %s; %s", seconds(ready), figures), err
}

func (l *largeRun) restart(ctx context.Context) (string, error) {
	begun, p := time.Now(), l.t.procs[0]
	stopErr := p.stop()
	figures := fmt.Sprintf("**%v** after %s", p.cmd.ProcessState, seconds(time.Since(begun)))
	ready, err := l.t.restart(ctx, 0, killed)
	if err != nil {
		return figures, errors.Join(stopErr, err)
	}
	write, err := l.t.firstWrite(ctx, 0)
	return fmt.Sprintf("%s; ready after **%s**, and the first write takes %s", figures, seconds(ready), seconds(write)),
		errors.Join(stopErr, err)
}

func (l *largeRun) join(ctx context.Context) (string, error) {
	return l.underWrites(ctx, "join", l.t.join)
}
