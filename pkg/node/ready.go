package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/internal/replica/primary"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// Code says in one stable word how a node is; docs/health.md lists them.
type Code string

const (
	CodeOK         Code = "ok"
	CodeFailed     Code = "failed"       // the process can't go on and is about to end
	CodeStopping   Code = "stopping"     // it was told to end, and hands over
	CodeStarting   Code = "starting"     // its ports aren't served yet
	CodeDisk       Code = "disk"         // the local disk can't be written, or read; as a warning: it is nearly full
	CodeHistory    Code = "history"      // the bucket was emptied, rolled back or replaced
	CodeTakingOver Code = "taking_over"  // it was elected and takes the object log over
	CodeLoading    Code = "loading"      // the local copy catches up
	CodeFollowing  Code = "connecting"   // there is a Primary, which it doesn't follow yet
	CodeNoElector  Code = "no_elector"   // no Primary is known, and no elector is heard; a warning if there is a Primary
	CodeNoPrimary  Code = "no_primary"   // no Primary is known; an elector is heard
	CodeStorage    Code = "storage_away" // writes wait for object storage; a warning if they don't, though it fails for this node

	CodeExpired Code = "certificate_expired" // its certificate or the CA's has expired: no new connection can be made

	CodeHandingOver Code = "handing_over" // a warning: the Primary steps down on request, and writes wait
	CodeCertificate Code = "certificate"  // a warning: etcd clients will refuse the node's certificate
	CodeQuota       Code = "quota"        // a warning: the quota is reached, so that no values are stored, or nearly
)

// Codes are all of them.
var Codes = []Code{
	CodeOK, CodeFailed, CodeStopping, CodeStarting, CodeDisk, CodeHistory, CodeTakingOver, CodeLoading, CodeFollowing, CodeNoElector, CodeNoPrimary, CodeStorage,
	CodeHandingOver, CodeCertificate, CodeQuota, CodeExpired,
}

// Readiness is whether requests are answered here, and if not, why.
type Readiness struct {
	Code   Code
	Reason string // for people; empty if OK

	Warning Readied // of what doesn't keep it from answering; the zero value: nothing
}

// Readied is a code with its reason.
type Readied struct {
	Code   Code   `json:"code"`
	Reason string `json:"reason"`
}

// OK says that reads and writes are answered here.
func (r Readiness) OK() bool { return r.Code == CodeOK }

// unlessRefused adds the warning that etcd clients will refuse this node for err, if r has none
// that is more urgent.
func (r Readiness) unlessRefused(err error) Readiness {
	if r.OK() && r.Warning.Code == "" && err != nil {
		r.Warning = Readied{CodeCertificate, err.Error()}
	}
	return r
}

// Line is r for people.
func (r Readiness) Line() string {
	switch {
	case !r.OK():
		return fmt.Sprintf("not ready (%s): %s", r.Code, r.Reason)
	case r.Warning.Code != "":
		return fmt.Sprintf("ready; %s: %s", r.Warning.Code, r.Warning.Reason)
	}
	return "ready"
}

// Except is OK, where the codes given count as ready, too.
func (r Readiness) Except(codes ...string) bool {
	return r.OK() || slices.Contains(codes, string(r.Code))
}

// commits is how a Primary makes writes durable now.
type commits string

const (
	notHere  commits = ""        // this node isn't the active Primary
	byLog    commits = "log"     // by the object log: without object storage they wait
	byVoters commits = "voters"  // by a quorum of voters
	byDisk   commits = "disk"    // by this disk alone, within the loss window
	refuses  commits = "refuses" // not at all: too much waits for object storage already
)

// situation is what readiness is judged by.
type situation struct {
	failure        error
	expired        error // says which certificate has expired; nil: none
	stopping       bool
	handsOver      bool // as Primary, on request: it stays
	health         pb.Health
	reason         string // of health
	degradation    need   // empty: none
	role           pb.PrimaryState
	hasLeader      bool
	commits        commits
	unavailable    string // what fails of object storage, by this node's own requests; empty: nothing
	told           string // why writes wait on the Primary that it follows; empty: they don't
	mismatch       string // how the bucket contradicts this node's history; empty: it doesn't
	objection      string // the same of another node, as the elector tells it
	shortage       string // which voters an election waits for, as the elector tells it
	quota          quota.Use
	diskFull       bool // as Primary it refuses puts, to keep room for deletes and compaction
	loading        bool
	primary        string        // node id in cluster.json as last heard; empty: none
	named          bool          // primary is this node's own id
	lostDisk       bool          // and it had another data directory then
	sinceContact   time.Duration // since an elector last heard this node
	contactTimeout time.Duration // how long that may be
}

// readinessOf is the rule. What is nearest to the node itself comes first: it is what has to be
// mended before the rest can show.
func readinessOf(s situation) Readiness {
	not := func(c Code, format string, args ...any) Readiness {
		return Readiness{Code: c, Reason: fmt.Sprintf(format, args...)}
	}
	but := func(c Code, format string, args ...any) Readiness {
		return Readiness{Code: CodeOK, Warning: Readied{c, fmt.Sprintf(format, args...)}}
	}
	if s.unavailable == "" && s.degradation == storage {
		s.unavailable = s.reason
	}
	switch {
	case s.failure != nil:
		return not(CodeFailed, "%v", s.failure)
	case s.stopping:
		return not(CodeStopping, "the node is stopping")
	case s.expired != nil:
		return not(CodeExpired, "%v", s.expired)
	case s.health == pb.Health_HEALTH_LOADING:
		return not(CodeStarting, "the node is starting")
	case s.mismatch != "":
		return not(CodeHistory, "%s", s.mismatch)
	case s.health != pb.Health_HEALTH_HEALTHY && s.degradation != storage:
		return not(CodeDisk, "%s", s.reason)
	case s.hasLeader && s.commits == refuses:
		return not(CodeStorage, "writes are refused, as too much waits for object storage%s", because(s.unavailable))
	case s.hasLeader && s.commits == byLog && s.unavailable != "":
		return not(CodeStorage, "writes wait%s", because(s.unavailable))
	case s.hasLeader && s.told != "":
		return not(CodeStorage, "on the Primary, %s, %s", s.primary, s.told)
	case s.hasLeader && s.diskFull:
		return but(CodeDisk, "%s", diskFullAdvice)
	case s.hasLeader && s.quota.Reached():
		return but(CodeQuota, "puts are refused: %s; deletes, reads and compaction go on", s.quota)
	case s.hasLeader && s.commits == byVoters && s.unavailable != "":
		return but(CodeStorage, "writes go on until 64 MB wait for object storage, and no node can be elected%s", because(s.unavailable))
	case s.hasLeader && s.commits == byDisk && s.unavailable != "":
		return but(CodeStorage, "writes go on until the loss window is over%s", because(s.unavailable))
	case s.hasLeader && s.unavailable != "":
		return but(CodeStorage, "this node can't be elected%s", because(s.unavailable))
	case s.hasLeader && s.handsOver:
		return but(CodeHandingOver, "this node is Primary and hands over, as it was asked to: writes wait")
	case s.hasLeader && s.sinceContact > s.contactTimeout:
		return but(CodeNoElector, "no elector has been heard for %v: nobody would replace a Primary that fails", s.sinceContact.Truncate(time.Second))
	case s.hasLeader && s.quota.Near():
		return but(CodeQuota, "%s; beyond it puts are refused", s.quota)
	case s.hasLeader:
		return Readiness{Code: CodeOK}
	case s.objection != "":
		return not(CodeHistory, "%s", s.objection)
	case s.unavailable != "":
		return not(CodeStorage, "there is no Primary, and this node can't become one%s", because(s.unavailable))
	case s.role == pb.PrimaryState_PRIMARY_STATE_STARTING:
		return not(CodeTakingOver, "this node was elected and takes the object log over")
	case s.loading:
		return not(CodeLoading, "the local copy catches up with the history")
	case s.shortage != "" && s.sinceContact <= s.contactTimeout && s.lostDisk:
		return not(CodeNoPrimary, "this node was the Primary and has lost its data directory; %s", s.shortage)
	case s.shortage != "" && s.sinceContact <= s.contactTimeout:
		return not(CodeNoPrimary, "%s", s.shortage)
	case s.lostDisk:
		return not(CodeNoPrimary, "this node was the Primary and has lost its data directory; if no election follows, netsyctl status says what to do")
	case s.primary != "" && !s.named:
		return not(CodeFollowing, "%s is the Primary, and this node doesn't follow it yet", s.primary)
	case s.sinceContact > s.contactTimeout:
		return not(CodeNoElector, "no Primary is known, and no elector has been heard for %v; is an elector leading, and can it reach this node?", s.sinceContact.Truncate(time.Second))
	}
	return not(CodeNoPrimary, "no Primary is known; an elector is at work, see its log or /readyz for what it waits for")
}

func because(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

// Readiness says whether requests are answered here, as /readyz does.
func (n *Node) Readiness() Readiness {
	return readinessOf(n.situation()).unlessRefused(n.o.CheckHost())
}

// Changed returns a channel that is closed when the node's state changes. Not all that
// Readiness goes by tells of it: look now and then, too.
func (n *Node) Changed() <-chan struct{} { return n.state.Changed() }

// tellHealth has gRPC's health service say what /readyz says, until ctx ends.
func (n *Node) tellHealth(ctx context.Context, hs *health.Server) error {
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
			return nil
		case <-changed:
		case <-tick.C:
		}
	}
}

func (n *Node) situation() situation {
	health, reason, role, cs := n.state.view()
	stopping, handsOver := n.state.ending()
	s := situation{
		failure: n.fatal(), stopping: stopping, handsOver: handsOver,
		health: health, reason: reason, role: role,
		hasLeader: n.state.HasLeader(), quota: n.quotaUse(), loading: n.loading.Load(),
		primary:      cs.Primary.GetNodeId(),
		sinceContact: time.Since(n.started) - time.Duration(n.lastContact.Load()), contactTimeout: 3 * n.o.HeartbeatInterval,
	}
	s.expired, s.named = n.o.CheckExpiry(), s.primary == n.o.NodeID
	s.lostDisk = s.named && cs.Primary.GetIncarnation() != n.Incarnation()
	if _, mismatch := n.history.view(); mismatch != nil {
		s.mismatch = mismatch.Error()
	}
	s.objection, s.shortage = cs.Objection, cs.Shortage
	if t := n.state.currentDegradation(); t != nil {
		s.degradation = t.with
	}
	if unavailable := n.o.Reach.Away(); unavailable.Lasts() {
		s.unavailable = unavailable.Describe()
	}
	if r, _ := n.state.current(); r != nil {
		s.commits, s.diskFull = commitsOf(r), r.DiskFull()
	} else {
		s.told = n.state.writesWait()
	}
	return s
}

func commitsOf(r *primary.Term) commits {
	switch {
	case r.Full():
		return refuses
	case r.FlushesImmediately():
		return byLog
	}
	if mode, _, _ := r.Status(); mode == registry.ModeLocal {
		return byDisk
	}
	return byVoters
}
