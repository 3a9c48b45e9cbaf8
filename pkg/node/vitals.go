package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/fitness"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// vitals holds the node's measurements of its resources, and the leading elector's verdict on all nodes. See
// internal/fitness.
type vitals struct {
	disk, bucket *fitness.Gauge
	links        sync.Map // maps node ids to *link values

	servingSince atomic.Pointer[time.Time]  // nil before Run
	verdict      atomic.Pointer[pb.Verdict] // nil before the first verdict, or if the elector runs an earlier version
}

// link holds the results of probing another member.
type link struct {
	*fitness.Gauge
	answer atomic.Pointer[pb.NodeState] // nil if the last probe failed
}

// unfit returns the last verdict's entry for an unfit node, or nil if the node is fit.
func (v *vitals) unfit(nodeID string) *pb.Unfit {
	for _, u := range v.verdict.Load().GetUnfit() {
		if u.NodeId == nodeID {
			return u
		}
	}
	return nil
}

// losesVote reports whether the last verdict found a node unfit to vote.
func (v *vitals) losesVote(nodeID string) bool {
	return fitness.Resource(v.unfit(nodeID).GetResource()).NeededToVote()
}

// reportsActive reports whether a peer answered its last probe as the active Primary.
func (v *vitals) reportsActive(nodeID string) bool {
	l, ok := v.links.Load(nodeID)
	return ok && l.(*link).answer.Load().GetPrimaryState() == pb.PrimaryState_PRIMARY_STATE_ACTIVE
}

// askedToProbe reports whether the leading elector needs current readings of a resource.
func (n *Node) askedToProbe(r fitness.Resource) bool {
	return n.recentContact() && slices.Contains(n.vitals.verdict.Load().GetProbe(), string(r))
}

func (n *Node) reportVitals() *pb.Vitals {
	v := &n.vitals
	report := &pb.Vitals{
		Disk: v.disk.Read(), Bucket: v.bucket.Read(), Links: map[string]*pb.Reading{},
		UnheardNanos: int64(n.sinceContact()), Unfit: v.unfit(n.o.NodeID),
	}
	if since := v.servingSince.Load(); since != nil {
		report.UptimeNanos = int64(time.Since(*since))
	}
	for id, l := range v.links.Range {
		report.Links[id.(string)] = l.(*link).Read()
	}
	return report
}

// watchVitals probes the node's resources, and logs changes of its fitness, until ctx ends.
func (n *Node) watchVitals(ctx context.Context) {
	n.vitals.servingSince.Store(new(time.Now()))
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, watch := range []func(context.Context){n.watchDisk, n.watchTransactions, n.watchBucket, n.watchLinks} {
		wg.Go(func() { watch(ctx) })
	}
	var was *pb.Unfit
	for wait.For(ctx, watchEvery) == nil {
		if n.sinceContact() >= fitness.SilenceLimit && !n.recentContact() {
			n.judgeWithoutElector()
		}
		u := n.vitals.unfit(n.o.NodeID)
		switch {
		case u.GetResource() == was.GetResource():
		case u == nil:
			n.log.Info("this node is fit again", "event", logevent.NodeFit, "resource", was.Resource)
		default:
			n.log.Warn("this node is unfit to "+fitness.Resource(u.Resource).Duties()+": repair or replace the machine",
				"event", logevent.NodeUnfit, "resource", u.Resource, "reason", u.Reason, "data_dir", n.o.DataDir)
		}
		was = u
	}
}

// judgeWithoutElector computes a verdict from the peers' answers. A node that no elector reaches must know that it is
// unfit: after the next failure there may be too few nodes to tell whose network is at fault.
func (n *Node) judgeWithoutElector() {
	states := []*pb.NodeState{peerNode{n}.State()}
	for _, l := range n.vitals.links.Range {
		if answer := l.(*link).answer.Load(); answer != nil {
			states = append(states, answer)
		}
	}
	n.vitals.verdict.Store(fitness.Verdict(fitness.Judge(states, nil)))
}

// watchLinks probes the link to each other member, until ctx ends.
func (n *Node) watchLinks(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for ctx.Err() == nil {
		for _, m := range n.ClusterState().Members {
			if _, watched := n.vitals.links.Load(m.NodeId); !watched && m.NodeId != n.o.NodeID {
				l := &link{Gauge: fitness.NewGauge(fitness.Network)}
				n.vitals.links.Store(m.NodeId, l)
				wg.Go(func() {
					defer n.vitals.links.Delete(m.NodeId)
					for n.probeLink(ctx, m.NodeId, l) {
					}
				})
			}
		}
		_ = wait.For(ctx, watchEvery)
	}
}

// probesPerConnection is the number of probes after which the node opens a new connection. An election needs new
// connections, and a firewall may block those while established connections keep working.
const probesPerConnection = 10

// probeLink probes a member over one connection. It reports whether probing should continue on a new connection.
func (n *Node) probeLink(ctx context.Context, nodeID string, l *link) bool {
	address, ok := peerAddress(n.ClusterState(), nodeID)
	if !ok {
		return false
	}
	client, conn, err := n.o.Peers.Dial(ctx, registry.NodeRef{NodeID: nodeID}, address)
	if err != nil {
		return false
	}
	defer conn.Close()
	probe := l.ProbeUntimed // the first call includes the handshakes, which take several round trips
	for i := 0; i < probesPerConnection && err == nil && ctx.Err() == nil; i, probe = i+1, l.Probe {
		turn, cancel := context.WithTimeout(ctx, fitness.Network.ProbeEvery())
		probe(func() error {
			var answer *pb.NodeState
			answer, err = client.GetNodeState(turn, &pb.GetNodeStateRequest{})
			if l.answer.Store(answer); err != nil {
				return fmt.Errorf("%s gets no answer from %s", n.o.NodeID, address)
			}
			return nil
		})
		<-turn.Done()
		cancel()
	}
	return ctx.Err() == nil
}
