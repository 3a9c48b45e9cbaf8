package cutover

import (
	"context"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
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

// probeAll returns the members' names by their liveness. A forwarded port also refuses connections if only its tunnel has
// ended. So with needsConfirmation, such a member counts as silent, and the operator must confirm that it is stopped.
func probeAll(ctx context.Context, members []remote.Member, needsConfirmation bool) map[liveness][]string {
	found := make([]liveness, len(members))
	var probes sync.WaitGroup
	for i, m := range members {
		probes.Go(func() { found[i] = probe(ctx, m) })
	}
	probes.Wait()
	names := map[liveness][]string{}
	for i, m := range members {
		if found[i] == stopped && m.Forwarded() && needsConfirmation {
			found[i] = silent
		}
		names[found[i]] = append(names[found[i]], m.Name)
	}
	return names
}

func probe(ctx context.Context, m remote.Member) liveness {
	if m.Endpoint == nil { // this machine has never reached the member, so a refused connection would prove nothing
		return silent
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := pb.NewMaintenanceClient(m.Endpoint).Status(ctx, &pb.StatusRequest{})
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
