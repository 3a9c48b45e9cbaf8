package node

import (
	"context"
	"time"

	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/internal/status/findings"
)

// Readiness types. Package findings computes their values.
type (
	Code      = findings.Code
	Readiness = findings.Readiness
	Readied   = findings.Condition
)

// The codes of /readyz, which docs/health.md explains.
const (
	CodeOK          = findings.CodeOK
	CodeFailed      = findings.CodeFailed
	CodeStopping    = findings.CodeStopping
	CodeStarting    = findings.CodeStarting
	CodeDisk        = findings.CodeDisk
	CodeHistory     = findings.CodeHistory
	CodeTakingOver  = findings.CodeTakingOver
	CodeLoading     = findings.CodeLoading
	CodeFollowing   = findings.CodeFollowing
	CodeNoElector   = findings.CodeNoElector
	CodeNoPrimary   = findings.CodeNoPrimary
	CodeStorage     = findings.CodeStorage
	CodeExpired     = findings.CodeExpired
	CodeHandingOver = findings.CodeHandingOver
	CodeCertificate = findings.CodeCertificate
	CodeQuota       = findings.CodeQuota
)

// Codes lists all codes of /readyz.
var Codes = findings.Codes

// Readiness reports whether the node serves requests, as /readyz does.
func (n *Node) Readiness() Readiness {
	return findings.ReadinessOf(n.situation()).UnlessRefused(n.o.CheckHost())
}

// Changed returns a channel that is closed when the node's state changes. Readiness can also change without a
// notification, so callers should poll it as well.
func (n *Node) Changed() <-chan struct{} { return n.state.Changed() }

// updateGRPCHealth keeps gRPC's health service in step with /readyz until ctx ends.
func (n *Node) updateGRPCHealth(ctx context.Context, hs *health.Server) {
	defer hs.Shutdown()
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		changed, says := n.state.Changed(), healthpb.HealthCheckResponse_NOT_SERVING
		if n.Readiness().OK() {
			says = healthpb.HealthCheckResponse_SERVING
		}
		hs.SetServingStatus("", says)
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick.C:
		}
	}
}

func (n *Node) situation() findings.Situation {
	health, reason, role, cs := n.state.view()
	stopping, handsOver := n.state.ending()
	s := findings.Situation{
		Failure: n.fatal(), Stopping: stopping, HandsOver: handsOver,
		Health: health, Reason: reason, Role: role,
		HasLeader: n.state.HasLeader(), Quota: n.quotaUse(), Loading: n.loading.Load(),
		Primary:      cs.Primary.GetNodeId(),
		SinceContact: time.Since(n.started) - time.Duration(n.lastContact.Load()), ContactTimeout: 3 * n.o.HeartbeatInterval,
	}
	s.Expired, s.Named = n.o.CheckExpiry(), s.Primary == n.o.NodeID
	s.LostDisk = s.Named && cs.Primary.GetIncarnation() != n.Incarnation()
	if _, mismatch := n.monitor.view(); mismatch != nil {
		s.Mismatch = mismatch.Error()
	}
	s.Objection, s.Shortage = cs.Objection, cs.Shortage
	if t := n.state.currentDegradation(); t != nil {
		s.ByStorage = t.with == storage
	}
	if unavailable := n.o.Reach.Away(); unavailable.Lasts() {
		s.Unavailable = unavailable.Describe()
	}
	if r, _ := n.state.current(); r != nil {
		s.Commits, s.DiskFull = commitsOf(r), r.DiskFull()
		if left, ok := r.TimeLeft(); ok {
			s.BacklogAge, s.TimeLeft = r.Unflushed().Age, left
		}
	} else {
		s.Told = n.state.writesWait()
	}
	return s
}

func commitsOf(r *primary.Term) findings.Commits {
	switch {
	case r.Full():
		return findings.Refuses
	case r.FlushesImmediately():
		return findings.ByLog
	}
	if mode, _, _ := r.Status(); mode == registry.ModeLocal {
		return findings.ByDisk
	}
	return findings.ByVoters
}
