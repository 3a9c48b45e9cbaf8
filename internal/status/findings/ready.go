package findings

import (
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/kv/quota"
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

	Warning Condition // of what doesn't keep it from answering; the zero value: nothing
}

// Condition is a code with its reason.
type Condition struct {
	Code   Code   `json:"code"`
	Reason string `json:"reason"`
}

// OK says that reads and writes are answered here.
func (r Readiness) OK() bool { return r.Code == CodeOK }

// UnlessRefused adds the warning that etcd clients will refuse this node for err, if r has none
// that is more urgent.
func (r Readiness) UnlessRefused(err error) Readiness {
	if r.OK() && r.Warning.Code == "" && err != nil {
		r.Warning = Condition{CodeCertificate, err.Error()}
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

// Commits is how a Primary makes writes durable now.
type Commits string

const (
	NotHere  Commits = ""        // this node isn't the active Primary
	ByLog    Commits = "log"     // by the object log: without object storage they wait
	ByVoters Commits = "voters"  // by a quorum of voters
	ByDisk   Commits = "disk"    // by this disk alone, within the loss window
	Refuses  Commits = "refuses" // not at all: too much waits for object storage already
)

// Situation is what a node observes of itself.
type Situation struct {
	Failure        error
	Expired        error // says which certificate has expired; nil: none
	Stopping       bool
	HandsOver      bool // as Primary, on request: it stays
	Health         pb.Health
	Reason         string // of health
	ByStorage      bool   // it is degraded by object storage, and not by its disk
	Role           pb.PrimaryState
	HasLeader      bool
	Commits        Commits
	Unavailable    string // what fails of object storage, by this node's own requests; empty: nothing
	Told           string // why writes wait on the Primary that it follows; empty: they don't
	Mismatch       string // how the bucket contradicts this node's history; empty: it doesn't
	Objection      string // the same of another node, as the elector tells it
	Shortage       string // which voters an election waits for, as the elector tells it
	Quota          quota.Use
	DiskFull       bool          // as Primary it refuses puts, to keep room for deletes and compaction
	BacklogAge     time.Duration // as Primary, of the oldest write that is overdue for its upload; 0: none
	TimeLeft       time.Duration // with BacklogAge: until puts are refused
	Loading        bool
	Primary        string        // node id in cluster.json as last heard; empty: none
	Named          bool          // primary is this node's own id
	LostDisk       bool          // and it had another data directory then
	SinceContact   time.Duration // since an elector last heard this node
	ContactTimeout time.Duration // how long that may be
}

// ReadinessOf is the diagnosis of one node, from what it knows without a request. /readyz shows it, and Diagnose builds on it.
// What is nearest to the node itself comes first: it is what has to be
// mended before the rest can show.
func ReadinessOf(s Situation) Readiness {
	not := func(c Code, format string, args ...any) Readiness {
		return Readiness{Code: c, Reason: fmt.Sprintf(format, args...)}
	}
	but := func(c Code, format string, args ...any) Readiness {
		return Readiness{Code: CodeOK, Warning: Condition{c, fmt.Sprintf(format, args...)}}
	}
	if s.Unavailable == "" && s.ByStorage {
		s.Unavailable = s.Reason
	}
	switch {
	case s.Failure != nil:
		return not(CodeFailed, "%v", s.Failure)
	case s.Stopping:
		return not(CodeStopping, "the node is stopping")
	case s.Expired != nil:
		return not(CodeExpired, "%v", s.Expired)
	case s.Health == pb.Health_HEALTH_LOADING:
		return not(CodeStarting, "the node is starting")
	case s.Mismatch != "":
		return not(CodeHistory, "%s", s.Mismatch)
	case s.Health != pb.Health_HEALTH_HEALTHY && !s.ByStorage:
		return not(CodeDisk, "%s", s.Reason)
	case s.HasLeader && s.Commits == Refuses:
		return not(CodeStorage, "writes are refused, as too much waits for object storage%s", colon(s.Unavailable))
	case s.HasLeader && s.Commits == ByLog && s.Unavailable != "":
		return not(CodeStorage, "writes wait%s", colon(s.Unavailable))
	case s.HasLeader && s.Told != "":
		return not(CodeStorage, "on the Primary, %s, %s", s.Primary, s.Told)
	case s.HasLeader && s.DiskFull:
		return but(CodeDisk, "%s", DiskFullAdvice)
	case s.HasLeader && s.Quota.Reached():
		return but(CodeQuota, "puts are refused: %s; deletes, reads and compaction go on", s.Quota)
	case s.HasLeader && s.Commits == ByVoters && s.Unavailable != "" && s.BacklogAge > 0:
		return but(CodeStorage, "writes go on for about %s more, the oldest has waited %s for its upload, and no node can be elected%s",
			text.Age(s.TimeLeft), text.Age(s.BacklogAge), colon(s.Unavailable))
	case s.HasLeader && s.Commits == ByVoters && s.Unavailable != "":
		return but(CodeStorage, "writes go on, on the voters' disks alone, and no node can be elected%s", colon(s.Unavailable))
	case s.HasLeader && s.Commits == ByDisk && s.Unavailable != "":
		return but(CodeStorage, "writes go on until the loss window is over%s", colon(s.Unavailable))
	case s.HasLeader && s.Unavailable != "":
		return but(CodeStorage, "this node can't be elected%s", colon(s.Unavailable))
	case s.HasLeader && s.HandsOver:
		return but(CodeHandingOver, "this node is Primary and hands over, as it was asked to: writes wait")
	case s.HasLeader && s.SinceContact > s.ContactTimeout:
		return but(CodeNoElector, "no elector has been heard for %v: nobody would replace a Primary that fails", s.SinceContact.Truncate(time.Second))
	case s.HasLeader && s.Quota.Near():
		return but(CodeQuota, "%s; beyond it puts are refused", s.Quota)
	case s.HasLeader:
		return Readiness{Code: CodeOK}
	case s.Objection != "":
		return not(CodeHistory, "%s", s.Objection)
	case s.Unavailable != "":
		return not(CodeStorage, "there is no Primary, and this node can't become one%s", colon(s.Unavailable))
	case s.Role == pb.PrimaryState_PRIMARY_STATE_STARTING:
		return not(CodeTakingOver, "this node was elected and takes the object log over")
	case s.Loading:
		return not(CodeLoading, "the local copy catches up with the history")
	case s.Shortage != "" && s.SinceContact <= s.ContactTimeout && s.LostDisk:
		return not(CodeNoPrimary, "this node was the Primary and has lost its data directory; %s", s.Shortage)
	case s.Shortage != "" && s.SinceContact <= s.ContactTimeout:
		return not(CodeNoPrimary, "%s", s.Shortage)
	case s.LostDisk:
		return not(CodeNoPrimary, "this node was the Primary and has lost its data directory; if no election follows, netsyctl status says what to do")
	case s.Primary != "" && !s.Named:
		return not(CodeFollowing, "%s is the Primary, and this node doesn't follow it yet", s.Primary)
	case s.SinceContact > s.ContactTimeout:
		return not(CodeNoElector, "no Primary is known, and no elector has been heard for %v; is an elector leading, and can it reach this node?", s.SinceContact.Truncate(time.Second))
	}
	return not(CodeNoPrimary, "no Primary is known; an elector is at work, see its log or /readyz for what it waits for")
}

func colon(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

// DiskFullAdvice is what a Primary with a nearly full disk says.
const DiskFullAdvice = "puts are refused: the Primary's disk is nearly full; " +
	"delete what isn't needed and compact at the present revision, or enlarge the disk"
