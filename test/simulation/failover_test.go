package simulation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/test/internal/check"
)

// answersAfter returns a client of the bucket whose requests take exactly the given time.
func answersAfter(latency time.Duration) func(*party) []fault.Fault {
	return func(*party) []fault.Fault {
		return []fault.Fault{func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
			sleep(ctx, latency)
			return next(ctx, r)
		}}
	}
}

// playFar runs a story with three machines whose bucket answers after exactly the given time.
func playFar(t *testing.T, name string, latency time.Duration, story func(*group)) {
	t.Run(name, func(t *testing.T) {
		s := groupSwarm(*seed)
		s.API, s.Store, s.OneWriteASecond = etcdapi.ProfileEtcd, delays{}, false
		simulate(t, s, asGroup(func(g *group) {
			g.bucket.client = answersAfter(latency)
			g.excuse(30 * latency * 4) // a start takes many requests
			g.launch(3)
			if g.settle(); !g.failed() {
				g.wait(apart + g.upTo(time.Second))
				story(g)
			}
		}))
	})
}

// placePrimary hands the term over so that the Primary does, or doesn't, share the leading elector's
// process. It returns the Primary.
func (g *group) placePrimary(withLeader bool) *machine {
	if (g.primary() == g.leader()) != withLeader {
		next := g.leader()
		if !withLeader {
			next = g.replicas()[0]
		}
		g.excuse(greyStall)
		g.handOver(next)
		g.settle()
		g.wait(apart)
	}
	if (g.primary() == g.leader()) != withLeader {
		_ = g.fail("the Primary is %s, and the leader is %s", g.primary().name, g.leader().name)
	}
	return g.primary()
}

func (g *group) handOver(to *machine) {
	request := &peerpb.StepDownRequest{Successor: to.name, Epoch: int64(g.cluster().Epoch)}
	if _, err := g.primary().node.Load().PeerServer().StepDown(g.ctx, request); err != nil {
		_ = g.fail("handing over to %s: %v", to.name, err)
	}
	g.write(to)
}

// untilWritable returns how long it takes until m acknowledges a write.
func (g *group) untilWritable(m *machine) time.Duration {
	for began := time.Now(); ; g.wait(time.Millisecond) {
		o := g.client.write(keyPrefix + "resumed")
		o.Client, o.Node = g.client.name, m.name
		if g.client.do(g.ctx, o).Outcome == check.Done || time.Since(began) > time.Minute {
			return time.Since(began)
		}
	}
}

// TestFailoverTime measures from the fault to the first acknowledged write.
func TestFailoverTime(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		fault          string
		strike         func(*group, *machine)
		latency, limit time.Duration
	}{
		{"kill", (*group).kill, 20 * ms, 500 * ms},
		{"kill", (*group).kill, 60 * ms, time.Second},
		{"lost-host", (*group).unplug, 20 * ms, 2500 * ms},
	} {
		for _, withLeader := range []bool{false, true} {
			playFar(t, fmt.Sprintf("%s-%v-with-leader-%t", c.fault, c.latency, withLeader), c.latency, func(g *group) {
				p := g.placePrimary(withLeader)
				replica := g.replicas()[0]
				g.write(replica) // so that the successor has a record to upload
				c.strike(g, p)
				took := g.untilWritable(replica)
				if t.Logf("%s, %v, with the leader: %t: %v", c.fault, c.latency, withLeader, took); took > c.limit {
					_ = g.fail("writes resumed after %v, want at most %v", took, c.limit)
				}
			})
		}
	}
}

// watchWithLeader opens a watch that requires a leader. The channel is closed when the watch ends.
func (g *group) watchWithLeader(m *machine) <-chan struct{} {
	ctx := metadata.AppendToOutgoingContext(g.ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	stream, err := conn{g.client.party, m.name}.watch(ctx)
	if err == nil {
		create := &pb.WatchCreateRequest{Key: []byte("quiet")}
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	}
	ended := make(chan struct{})
	g.tasks.Go(func() {
		defer close(ended)
		for err == nil {
			_, err = stream.Recv()
		}
	})
	g.wait(time.Second)
	return ended
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// TestWatchesOutlastAFailover uses a bucket so slow that a failover takes longer than etcd's 3 s.
func TestWatchesOutlastAFailover(t *testing.T) {
	for _, size := range []int{3, 2} {
		playFar(t, fmt.Sprint(size, "-machines"), 400*time.Millisecond, func(g *group) {
			g.excuse(time.Hour)
			if size == 2 {
				g.kill(g.replicas()[0])
				g.settle()
				g.wait(apart)
			}
			p := g.placePrimary(true)
			replica := g.replicas()[0]
			ended := g.watchWithLeader(replica)
			g.unplug(p)
			took := g.untilWritable(replica)
			if g.wait(apart); isClosed(ended) || took < 4*time.Second {
				_ = g.fail("the failover took %v, want over 4 s; the watch was cancelled: %t", took, isClosed(ended))
			}
		})
	}
}

func TestCutOffNodeSendsWatchesElsewhere(t *testing.T) {
	for name, cut := range map[string]func(*group, *machine){
		"from-all":         func(g *group, m *machine) { g.afflict(m, cutOff) },
		"from-the-primary": func(g *group, m *machine) { g.cutLink(m, g.primary(), true) },
	} {
		playFar(t, name, 20*time.Millisecond, func(g *group) {
			g.excuse(time.Hour)
			g.placePrimary(true)
			m := g.replicas()[0]
			ended := g.watchWithLeader(m)
			cut(g, m)
			if g.wait(6 * time.Second); !isClosed(ended) {
				_ = g.fail("the watch still waits on %s after 6 s", m.name)
			}
			g.net.heal()
		})
	}
}

func (w *world) cutLink(a, b *machine, cut bool) {
	w.net.sever(a.name, b.name, cut)
	w.net.sever(b.name, a.name, cut)
}

// TestNoNeedlessElection disturbs the connections of a Primary that keeps working.
func TestNoNeedlessElection(t *testing.T) {
	for name, disturb := range map[string]func(g *group, primary *machine){
		"all-connections-reset": func(g *group, _ *machine) {
			for range 10 {
				g.net.breakSome(1, func(string, string) bool { return true })
				g.wait(time.Second)
			}
		},
		"bad-link-to-the-leader": func(g *group, p *machine) { // for a lasting one, see TestOneBadLink
			g.cutLink(p, g.leader(), true)
			g.wait(2300 * time.Millisecond)
		},
		"busy-for-a-moment": func(g *group, p *machine) {
			for range 10 {
				p.hold(true)
				g.wait(800 * time.Millisecond)
				p.hold(false)
				g.wait(3100 * time.Millisecond)
			}
		},
	} {
		playFar(t, name, 20*time.Millisecond, func(g *group) {
			g.excuse(time.Hour)
			p := g.placePrimary(false)
			epoch := g.cluster().Epoch
			disturb(g, p)
			g.net.heal()
			if g.wait(apart); g.cluster().Epoch != epoch {
				_ = g.fail("the epoch is %d, want %d", g.cluster().Epoch, epoch)
			}
		})
	}
}

func TestSuccessorNeedsTheBucket(t *testing.T) {
	play(t, "step-down", 3, func(g *group) {
		m := g.replicas()[0]
		g.excuse(time.Hour)
		g.inject(m, defect{ofBucketWrites, isRefused})
		g.wait(keepzWithin)
		request := &peerpb.StepDownRequest{Successor: m.name, Epoch: int64(g.cluster().Epoch)}
		_, err := g.primary().node.Load().PeerServer().StepDown(g.ctx, request)
		if !strings.Contains(fmt.Sprint(err), "unfit to lead") {
			_ = g.fail("the step-down ended with %v, want a refusal", err)
		}
		g.terminate(m)
	})
}
