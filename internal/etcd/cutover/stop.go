package cutover

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/etcd/fence"
	"github.com/netsy-io/netsy/internal/etcd/remote"
)

const (
	stopPoll     = 100 * time.Millisecond
	probeTimeout = 2 * time.Second // a slower member counts as silent, which only prolongs the wait
)

// liveness is what this machine knows about a member.
type liveness int

const (
	silent liveness = iota // it may be stopped, stopping, paused or cut off
	running
	stopped
)

// awaitStop waits until all members are stopped at once. The fence is not enough, because a client
// that stays on etcd could still read and renew, and would believe that it holds its lock.
func (c *Cutover) awaitStop(ctx context.Context, attempt registry.Cutover, fenced observation, members []remote.Member) error {
	if err := CheckPending(ctx, c.Store, attempt); err != nil {
		return err
	}
	c.Progress.Step("the copy equals etcd. Now stop every member of etcd, and start Netsy. SIGKILL is safe, and saves up to 8 s")
	// These checks run apart from the probes, because they hang once etcd has lost its quorum.
	checks, ctx := errgroup.WithContext(ctx)
	repeat := func(check func() error) {
		checks.Go(func() error {
			for {
				if err := check(); err != nil {
					return err
				}
				if err := wait.For(ctx, stopPoll); err != nil {
					return err
				}
			}
		})
	}
	repeat(func() error {
		if latest, err := read(ctx, c.Store); err == nil { // an outage matters only to the hand-over
			return outcome(attempt, latest)
		}
		return nil
	})
	repeat(func() error {
		if now, err := observe(ctx, c.Etcd.Conn, fence.ID(attempt.Fence)); err == nil {
			return now.checkUnchanged(fenced, members)
		}
		return nil
	})
	reported := ""
	repeat(func() error {
		names := probeAll(ctx, members)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if report := describe(names); report != reported {
			reported = report
			c.Progress.Step("%s", report)
		}
		if len(names[running]) > 0 || len(names[silent]) > 0 && !c.Vouched(names[silent]) {
			return nil
		}
		return errAllStopped
	})
	if err := checks.Wait(); !errors.Is(err, errAllStopped) {
		return err
	}
	return nil
}

var errAllStopped = errors.New("all members have stopped")

// probeAll returns the members' names by their liveness.
func probeAll(ctx context.Context, members []remote.Member) map[liveness][]string {
	found := make([]liveness, len(members))
	var probes sync.WaitGroup
	for i, m := range members {
		probes.Go(func() { found[i] = probe(ctx, m) })
	}
	probes.Wait()
	names := map[liveness][]string{}
	for i, m := range members {
		names[found[i]] = append(names[found[i]], m.Name)
	}
	return names
}

func probe(ctx context.Context, m remote.Member) liveness {
	if m.Endpoint == nil { // a refusal would prove nothing where the member has never answered
		return silent
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := pb.NewMaintenanceClient(m.Endpoint.Conn).Status(ctx, &pb.StatusRequest{})
	switch code := status.Code(err); {
	case code != codes.Unavailable && code != codes.DeadlineExceeded:
		return running
	case m.HasExited(ctx):
		return stopped
	}
	return silent
}

func describe(names map[liveness][]string) string {
	var parts []string
	for l, label := range []string{silent: "not answering", running: "still running", stopped: "stopped"} {
		if these := names[liveness(l)]; len(these) > 0 {
			parts = append(parts, label+": "+text.Printable(strings.Join(these, ", ")))
		}
	}
	return "  " + strings.Join(parts, "; ")
}
