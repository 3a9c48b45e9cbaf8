package findings

import (
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/kv/quota"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// Code is a stable identifier for a node's condition. docs/health.md lists the codes.
type Code string

const (
	CodeOK         Code = "ok"
	CodeFailed     Code = "failed"       // the process has failed and is about to exit
	CodeStopping   Code = "stopping"     // the node was asked to stop and is handing over
	CodeStarting   Code = "starting"     // the node isn't serving its ports yet
	CodeDisk       Code = "disk"         // the local disk can't be read or written; as a warning, it is nearly full and puts are refused
	CodeHistory    Code = "history"      // the bucket was emptied, rolled back or replaced
	CodeTakingOver Code = "taking_over"  // the node was elected and is taking over the object log
	CodeLoading    Code = "loading"      // the local copy is catching up
	CodeFollowing  Code = "connecting"   // there is a Primary, but the node isn't following it yet
	CodeNoElector  Code = "no_elector"   // no contact with an elector; only a warning if there is a Primary
	CodeNoPrimary  Code = "no_primary"   // an elector is in contact, but no Primary is known
	CodeStorage    Code = "storage_away" // object storage is failing; only a warning if writes are not blocked

	CodeExpired Code = "certificate_expired" // its certificate or the CA's has expired: no new connection can be made

	CodeHandingOver Code = "handing_over" // a warning: the Primary is stepping down on request, and writes wait
	CodeCertificate Code = "certificate"  // a warning: etcd clients will refuse the node's certificate
	CodeQuota       Code = "quota"        // a warning: the quota is nearly reached, or reached so that puts are refused
)

// Codes lists all codes.
var Codes = []Code{
	CodeOK, CodeFailed, CodeStopping, CodeStarting, CodeDisk, CodeHistory, CodeTakingOver, CodeLoading, CodeFollowing, CodeNoElector, CodeNoPrimary, CodeStorage,
	CodeHandingOver, CodeCertificate, CodeQuota, CodeExpired,
}

// Readiness describes whether a node serves requests, and if not, why.
type Readiness struct {
	Code   Code
	Reason string // human-readable; empty if OK

	Warning Condition // a problem that doesn't prevent serving; zero if there is none
}

// Condition is a code with a human-readable reason.
type Condition struct {
	Code   Code   `json:"code"`
	Reason string `json:"reason"`
}

// OK reports whether the node serves reads and writes.
func (r Readiness) OK() bool { return r.Code == CodeOK }

// UnlessRefused adds a warning that etcd clients will reject this node's certificate because of err. It returns r
// unchanged if err is nil, or if r is not ready or already has a warning.
func (r Readiness) UnlessRefused(err error) Readiness {
	if r.OK() && r.Warning.Code == "" && err != nil {
		r.Warning = Condition{CodeCertificate, err.Error()}
	}
	return r
}

// Line formats r as one human-readable line.
func (r Readiness) Line() string {
	switch {
	case !r.OK():
		return fmt.Sprintf("not ready (%s): %s", r.Code, r.Reason)
	case r.Warning.Code != "":
		return fmt.Sprintf("ready; %s: %s", r.Warning.Code, r.Warning.Reason)
	}
	return "ready"
}

// Except is like OK, but also treats the given codes as ready.
func (r Readiness) Except(codes ...string) bool {
	return r.OK() || slices.Contains(codes, string(r.Code))
}

// Commits describes how a Primary currently makes writes durable.
type Commits string

const (
	NotHere  Commits = ""        // this node isn't the active Primary
	ByLog    Commits = "log"     // by the object log, so writes block while object storage is unavailable
	ByVoters Commits = "voters"  // by a quorum of voters
	ByDisk   Commits = "disk"    // by this disk alone, within the loss window
	Refuses  Commits = "refuses" // writes are refused, because the upload backlog is full
)

// Situation is the local state from which a node's readiness is derived.
type Situation struct {
	Failure        error
	Expired        error // identifies the expired certificate, if any
	Stopping       bool
	HandsOver      bool // the Primary is stepping down on request, but keeps running
	Health         pb.Health
	Reason         string // the reason for Health
	ByStorage      bool   // the node is degraded because of object storage, not its disk
	Role           pb.PrimaryState
	HasLeader      bool
	Commits        Commits
	Unavailable    string // why this node's own requests to object storage fail; empty if they succeed
	Told           string // why writes are blocked on this node's Primary; empty if they aren't
	Mismatch       string // the conflict between the bucket and this node's history, if any
	Objection      string // another node's mismatch, as reported by the elector
	Shortage       string // the voters that an election is waiting for, as reported by the elector
	Quota          quota.Use
	DiskFull       bool          // the Primary refuses puts, to leave room for deletes and compaction
	BacklogAge     time.Duration // on the Primary, the age of the oldest write overdue for upload, or 0
	TimeLeft       time.Duration // time until puts are refused; set along with BacklogAge
	Loading        bool
	Primary        string        // the last known Primary's node id, if any
	Named          bool          // the last known Primary has this node's id
	LostDisk       bool          // the last known Primary is an earlier incarnation of this node, with another data directory
	SinceContact   time.Duration // time since an elector last heard from this node
	ContactTimeout time.Duration // the limit for SinceContact
}

// ReadinessOf diagnoses one node from its local state, without making requests. /readyz shows the result, and Diagnose
// builds on it. The node's own problems take precedence over those of the cluster, because they must be fixed before
// other problems can be detected.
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
		return not(CodeStorage, "writes are refused, because the backlog for object storage is full%s", colon(s.Unavailable))
	case s.HasLeader && s.Commits == ByLog && s.Unavailable != "":
		return not(CodeStorage, "writes wait%s", colon(s.Unavailable))
	case s.HasLeader && s.Told != "":
		return not(CodeStorage, "on the Primary, %s, %s", s.Primary, s.Told)
	case s.HasLeader && s.DiskFull:
		return but(CodeDisk, "%s", DiskFullAdvice)
	case s.HasLeader && s.Quota.Reached():
		return but(CodeQuota, "puts are refused: %s; deletes, reads and compaction continue", s.Quota)
	case s.HasLeader && s.Commits == ByVoters && s.Unavailable != "" && s.BacklogAge > 0:
		return but(CodeStorage, "writes continue for about %s more, the oldest has waited %s for its upload, and no node can be elected%s",
			text.Age(s.TimeLeft), text.Age(s.BacklogAge), colon(s.Unavailable))
	case s.HasLeader && s.Commits == ByVoters && s.Unavailable != "":
		return but(CodeStorage, "writes continue on the voters' disks alone, and no node can be elected%s", colon(s.Unavailable))
	case s.HasLeader && s.Commits == ByDisk && s.Unavailable != "":
		return but(CodeStorage, "writes continue until the loss window is over%s", colon(s.Unavailable))
	case s.HasLeader && s.Unavailable != "":
		return but(CodeStorage, "this node can't be elected%s", colon(s.Unavailable))
	case s.HasLeader && s.HandsOver:
		return but(CodeHandingOver, "this node is Primary and is handing over on request: writes wait")
	case s.HasLeader && s.SinceContact > s.ContactTimeout:
		return but(CodeNoElector, "no elector has been heard for %v: a failed Primary would not be replaced", s.SinceContact.Truncate(time.Second))
	case s.HasLeader && s.Quota.Near():
		return but(CodeQuota, "%s; beyond it puts are refused", s.Quota)
	case s.HasLeader:
		return Readiness{Code: CodeOK}
	case s.Objection != "":
		return not(CodeHistory, "%s", s.Objection)
	case s.Unavailable != "":
		return not(CodeStorage, "there is no Primary, and this node can't become one%s", colon(s.Unavailable))
	case s.Role == pb.PrimaryState_PRIMARY_STATE_STARTING:
		return not(CodeTakingOver, "this node was elected and is taking over the object log")
	case s.Loading:
		return not(CodeLoading, "the local copy is catching up with the history")
	case s.Shortage != "" && s.SinceContact <= s.ContactTimeout && s.LostDisk:
		return not(CodeNoPrimary, "this node was the Primary and has lost its data directory; %s", s.Shortage)
	case s.Shortage != "" && s.SinceContact <= s.ContactTimeout:
		return not(CodeNoPrimary, "%s", s.Shortage)
	case s.LostDisk:
		return not(CodeNoPrimary, "this node was the Primary and has lost its data directory; if no election follows, netsyctl status shows the next step")
	case s.Primary != "" && !s.Named:
		return not(CodeFollowing, "%s is the Primary, and this node doesn't follow it yet", s.Primary)
	case s.SinceContact > s.ContactTimeout:
		return not(CodeNoElector, "no Primary is known, and no elector has been heard for %v; is an elector leading, and can it reach this node?", s.SinceContact.Truncate(time.Second))
	}
	return not(CodeNoPrimary, "no Primary is known; an elector is active: see its log or /readyz for the reason")
}

func colon(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

// DiskFullAdvice is the warning of a Primary whose disk is nearly full.
const DiskFullAdvice = "puts are refused: the Primary's disk is nearly full; " +
	"delete unneeded keys and compact at the current revision, or enlarge the disk"
