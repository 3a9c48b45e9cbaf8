// Package fitness finds the nodes that have partly failed, by comparing their measurements. The result decides who votes,
// who is elected, and when a Primary is replaced. It affects only liveness. DESIGN.md has the reasons.
package fitness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// Grade ranks nodes. Lower is better.
type Grade int

const (
	Fit     Grade = iota
	Suspect       // a resource is bad, but the fault is still brief or all peers share it
	Slow          // unfit, but the resource still works
	Failing       // unfit, and the resource fails or hangs
)

// Unfit reports whether a node of this grade should neither vote nor lead.
func (g Grade) Unfit() bool { return g >= Slow }

// Condition describes a node's worst resource. The zero value is that of a fit node.
type Condition struct {
	Grade    Grade
	Resource Resource
	Reason   string // a human-readable description of the fault
	Lasting  bool   // the fault has persisted; true for unfit nodes, and for suspect nodes whose peers share such a fault
}

const (
	// muchWorse is how many times slower than a peer a node must be to be unfit.
	muchWorse = 4
	// hungAfter is the duration at which a probe counts as hung rather than slow.
	hungAfter = 5 * time.Second
	// SilenceLimit is how long a node may be silent before it loses its vote. It allows for a reconnection, and leaves
	// time to change the voters before the next machine fails.
	SilenceLimit = 3 * time.Second
)

// Judge returns the conditions of the nodes that are not fit, by node id. The argument states holds the states of the
// nodes that respond. The argument silent maps each other node to the duration of its silence.
func Judge(states []*pb.NodeState, silent map[string]time.Duration) map[string]Condition {
	conditions := map[string]Condition{}
	note := func(id string, c Condition) {
		if old := conditions[id]; c.Grade > old.Grade || c.Grade == old.Grade && c.Lasting && !old.Lasting {
			conditions[id] = c
		}
	}
	states = slices.DeleteFunc(slices.Clone(states), (*pb.NodeState).GetLeaving)
	for _, s := range states {
		note(s.NodeId, degraded(s, states))
	}
	for _, r := range []Resource{Disk, Bucket, Network} {
		readings := make([]*pb.Reading, len(states))
		for i, s := range states {
			readings[i] = r.readingOf(s, states)
		}
		for i, s := range states {
			wasUnfit := s.GetVitals().GetUnfit().GetResource() == string(r)
			note(s.NodeId, r.judge(readings[i], readings, wasUnfit))
			// Only peers can show that a network has recovered, and a new leader may not have all their heartbeats yet.
			if wasUnfit && r == Network && !readings[i].GetCurrent() && len(s.Vitals.Links) > 0 {
				note(s.NodeId, Condition{Slow, r, s.Vitals.Unfit.Reason, true})
			}
		}
	}
	for id, d := range silent {
		if d >= SilenceLimit {
			note(id, Condition{Failing, Network, "the leading elector can't reach it", true})
		}
	}
	return conditions
}

// judge compares one node's reading with those of all nodes. A node becomes unfit only by comparison, but stays unfit
// until its own resource has recovered: the peer that it was compared with may be the next machine to fail.
func (r Resource) judge(own *pb.Reading, all []*pb.Reading, wasUnfit bool) Condition {
	wasUnfit = wasUnfit && !r.onlyNoise(own, all)
	if time.Duration(own.GetLostNanos()) < scales[r].limit/5 || !own.Bad && !wasUnfit {
		return Condition{}
	}
	muchBetter := func(peer *pb.Reading) bool {
		return peer.GetCurrent() && peer.Error == "" && (own.Error != "" && !peer.Bad || own.WorstNanos >= muchWorse*peer.WorstNanos)
	}
	c := Condition{Grade: Suspect, Resource: r, Reason: r.Describe(own), Lasting: wasUnfit || r.Lasting(own)}
	if wasUnfit || c.Lasting && slices.ContainsFunc(all, muchBetter) {
		c.Grade = Slow
		if own.Error != "" || time.Duration(own.WorstNanos) >= hungAfter {
			c.Grade = Failing
		}
	}
	return c
}

// onlyNoise reports whether a node's fault is over, and the node now loses about as much time to bad probes as all
// other nodes. It needs more than two nodes, because two nodes measure the same link.
func (r Resource) onlyNoise(own *pb.Reading, all []*pb.Reading) bool {
	losesLess := func(peer *pb.Reading) bool { return 2*peer.GetLostNanos() < own.GetLostNanos() }
	return len(all) > 2 && !r.Lasting(own) && !slices.ContainsFunc(all, losesLess)
}

// degraded returns the condition of a node that reports itself as degraded.
func degraded(s *pb.NodeState, all []*pb.NodeState) Condition {
	code := s.GetReadiness().GetCode()
	if s.Health != pb.Health_HEALTH_DEGRADED || code == "history" { // with this code, the bucket's contents are at fault
		return Condition{}
	}
	c := Condition{Grade: Suspect, Resource: Bucket, Reason: s.HealthReason, Lasting: true}
	if code == "disk" {
		c.Resource = Disk
	}
	if slices.ContainsFunc(all, func(peer *pb.NodeState) bool {
		return peer.Health == pb.Health_HEALTH_HEALTHY && !c.Resource.readingOf(peer, all).GetBad()
	}) {
		c.Grade = Failing
	}
	return c
}

// Lasting reports whether a reading shows a fault that has lasted long enough to act on, whatever the peers' readings.
func (r Resource) Lasting(reading *pb.Reading) bool {
	return time.Duration(reading.GetLostNanos()) >= scales[r].limit
}

// Describe returns a human-readable description of a bad reading.
func (r Resource) Describe(reading *pb.Reading) string {
	what := map[Resource]string{Disk: "writes to its disk", Bucket: "its requests to the bucket", Network: "calls between it and most other nodes"}[r]
	if reading.Error != "" {
		return fmt.Sprintf("%s fail: %s", what, reading.Error)
	}
	return fmt.Sprintf("%s take up to %v", what, time.Duration(reading.WorstNanos).Round(10*time.Millisecond))
}

// readingOf returns a node's reading of the resource, or nil.
func (r Resource) readingOf(s *pb.NodeState, all []*pb.NodeState) *pb.Reading {
	switch {
	case r == Network:
		return networkOf(s, all)
	case r == Disk:
		return s.GetVitals().GetDisk()
	case s.Vitals == nil: // earlier versions don't probe, but warn when their requests fail
		return &pb.Reading{Current: s.GetReadiness().GetWarningCode() == "" && s.Health == pb.Health_HEALTH_HEALTHY}
	}
	return s.Vitals.Bucket
}

// networkOf returns the reading of a node's network. A bad link has two ends, so it counts against a node only if most
// of that node's links in the same direction are bad.
func networkOf(s *pb.NodeState, all []*pb.NodeState) *pb.Reading {
	var in, out []*pb.Reading
	for _, peer := range all {
		if l := Link(peer, s); l != nil {
			in = append(in, l)
		}
		if l := Link(s, peer); l != nil {
			out = append(out, l)
		}
	}
	return slices.MaxFunc([]*pb.Reading{median(in), median(out)}, compare)
}

// Link returns the reading of calls from one node to another, or nil. Calls that failed before the callee started are no
// fault of the network.
func Link(from, to *pb.NodeState) *pb.Reading {
	l := from.GetVitals().GetLinks()[to.NodeId]
	if uptime := to.GetVitals().GetUptimeNanos(); l != nil && l.LostNanos > uptime {
		l = proto.CloneOf(l)
		l.LostNanos = uptime
	}
	return l
}

// median returns the middle reading, or nil if there are no readings. If there are two middle readings, it returns the
// better.
func median(readings []*pb.Reading) *pb.Reading {
	if len(readings) == 0 {
		return nil
	}
	slices.SortFunc(readings, compare)
	return readings[(len(readings)-1)/2]
}

func compare(a, b *pb.Reading) int {
	return cmp.Or(cmp.Compare(a.GetLostNanos(), b.GetLostNanos()), cmp.Compare(a.GetWorstNanos(), b.GetWorstNanos()))
}

// Verdict returns the message that tells the nodes the result of Judge. While a node is suspect, it asks all nodes to
// probe that resource, so that there is something to compare.
func Verdict(conditions map[string]Condition) *pb.Verdict {
	v := &pb.Verdict{}
	for id, c := range conditions {
		if c.Grade.Unfit() {
			v.Unfit = append(v.Unfit, &pb.Unfit{NodeId: id, Resource: string(c.Resource), Reason: c.Reason})
		} else {
			v.Probe = append(v.Probe, string(c.Resource))
		}
	}
	return v
}
