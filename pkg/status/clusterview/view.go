// Package clusterview builds an overview of a cluster from its bucket and from the state that its nodes report. The
// overview is for operators and their tools; the cluster itself bases no decisions on it.
//
// One Collector serves netsyctl, the status page and recovery. parts.go lists what it reads for each.
package clusterview

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// View is an overview of a cluster. Its parts are read sequentially, so it is not a consistent snapshot. A nil pointer
// means that the item doesn't exist or couldn't be read; in the latter case Problems has the error.
type View struct {
	ClusterID          string          `json:"cluster_id"`
	Store              string          `json:"store"`
	Seq                int64           `json:"seq"`
	ElectorTerm        int64           `json:"office"`
	Epoch              record.Epoch    `json:"epoch"`
	Primary            *Ref            `json:"primary"` // nil if there is no Primary
	Durability         Rule            `json:"durability"`
	CompactionRevision record.Revision `json:"compaction_revision"`
	Origin             record.Revision `json:"origin"`
	Loss               *Loss           `json:"loss"`      // the last accepted loss, if any
	Elector            *Leader         `json:"elector"`   // nil if no elector leads
	Compactor          *Leader         `json:"compactor"` // nil if no compactor leads
	Asked              bool            `json:"asked"`     // the nodes were asked for their states
	Nodes              []Node          `json:"nodes"`
	ObjectLog          *LogEnd         `json:"object_log"`
	Snapshot           *Snapshot       `json:"snapshot"` // the newest snapshot
	Reach              *RestoreWindow  `json:"reach"`    // nil if unknown
	// These fields describe the Primary's upload backlog: its revisions, its bytes, and the age of its oldest record (0
	// if it is empty). They are nil if the Primary doesn't respond. Older versions report only their committed
	// revision, in which case Unflushed is derived from it and the other two are nil.
	Unflushed              *int64   `json:"unflushed"`
	UnflushedBytes         *int64   `json:"unflushed_bytes"`
	OldestUnflushedSeconds *float64 `json:"oldest_unflushed_seconds"`
	// TimeLeftSeconds estimates the time until puts are refused if no upload succeeds. It is nil unless uploads are
	// overdue.
	TimeLeftSeconds *float64 `json:"unflushed_time_left_seconds,omitempty"`
	Quota           *Quota   `json:"quota"` // nil if there is no quota or the Primary doesn't respond
	Users           *Users   `json:"users"` // nil if never configured or the Primary doesn't respond
	Problems        []string `json:"problems"`

	Roles    *Roles    `json:"roles,omitempty"`    // nil if only earlier versions have run
	Settings *Settings `json:"settings,omitempty"` // nil if Roles is

	Processes []settings.Process `json:"-"` // the reports behind Roles

	Certificates []Certificate `json:"certificates,omitempty"` // see Certificates; nil if the nodes were not queried

	Backup      *Backup   `json:"backup,omitempty"`    // nil if no copier has reported
	CopyAwaited time.Time `json:"-"`                   // see settings.Awaited
	MovingTo    string    `json:"moving_to,omitempty"` // the destination of a move in progress

	Encryption *keyring.Status `json:"encryption"` // nil if encryption is off

	// Mismatch is the most severe conflict between the bucket and a node's history, or nil.
	Mismatch *registry.MismatchError `json:"-"`

	Hazards []Hazard `json:"hazards,omitempty"`

	Checks Checks   `json:"checks"`
	Strays []string `json:"strays,omitempty"` // foreign objects under Netsy's prefixes

	Elections       []Election      `json:"elections,omitempty"` // as reported by running nodes, newest first
	SharedAddresses []SharedAddress `json:"-"`

	// EndedCleanly means that no node is registered, or that one has deregistered after the last write of
	// the electors' lock and of every registration. Electors deregister nodes only while they hold the
	// lock, so that node did it itself, as it does only before it exits with 0.
	EndedCleanly bool `json:"-"`

	// The raw inputs of the view, on which netsyctl cluster recover bases its decisions.
	Cluster *registry.Cluster `json:"-"` // nil if missing or not read
	Answers []Asked           `json:"-"`
}

// Loss records an accepted loss of a single node's disk, or of a quorum's disks. Acknowledged writes with revisions in
// (After, Until] may be missing.
type Loss struct {
	NodeID string          `json:"node_id"` // empty if chunks were lost instead
	After  record.Revision `json:"after_revision"`
	Until  record.Revision `json:"until_revision"`
	At     time.Time       `json:"at"`
	Others []string        `json:"other_node_ids,omitempty"` // further nodes whose disks were lost
}

func lossOf(l registry.Loss) *Loss {
	if l.Until == 0 {
		return nil
	}
	return &Loss{l.Node.NodeID, l.After, l.Until, l.At, strings.Fields(l.Others)}
}

func (l *Loss) String() string {
	return fmt.Sprintf("everything up to revision %d is kept; later writes that %s acknowledged may be missing, up to revision %d",
		l.After, cmp.Or(l.NodeID, "the cluster"), l.Until)
}

// Users summarizes the cluster's use of etcd's Auth API.
type Users struct {
	Enabled bool        `json:"enabled"`
	Users   int64       `json:"users"`
	Roles   int64       `json:"roles"`
	Quotas  []RoleQuota `json:"quotas"` // only roles that have a quota
}

// RoleQuota holds a tenant's limits: the total size of the keys that a role may write, and its users' write rate.
type RoleQuota struct {
	Role   string `json:"role"`
	InUse  int64  `json:"in_use_bytes"`      // 0 if empty or not measured yet
	Bytes  int64  `json:"limit_bytes"`       // 0 means unlimited
	Writes int64  `json:"writes_per_second"` // 0 means unlimited
}

func (u *Users) String() string {
	in := "not in force"
	if u.Enabled {
		in = "in force"
	}
	return fmt.Sprintf("%s: %d, with %d roles", in, u.Users, u.Roles)
}

// Quota compares the size of the Primary's data with quota_mb.
type Quota struct {
	InUse   int64 `json:"in_use_bytes"` // 0 if unknown
	Limit   int64 `json:"limit_bytes"`
	Near    bool  `json:"near"`    // the quota is nearly exhausted
	Reached bool  `json:"reached"` // puts are refused
}

func (q *Quota) String() string { return quota.Use{InUse: q.InUse, Limit: q.Limit}.String() }

// Ref identifies one incarnation of a node.
type Ref struct {
	NodeID      string `json:"node_id"`
	Incarnation string `json:"incarnation"`
}

func (r *Ref) String() string {
	if r == nil {
		return "none"
	}
	return r.NodeID + "/" + r.Incarnation
}

func refOf(r registry.NodeRef) *Ref {
	if r.IsZero() {
		return nil
	}
	return &Ref{r.NodeID, r.Incarnation}
}

// Leader is the holder of the elector's or the compactor's lock.
type Leader struct {
	LeaderID string `json:"leader_id"`
	Address  string `json:"address"`
	Quiet    bool   `json:"quiet,omitempty"` // the elector of a lone node, which writes its lock only once a minute
}

// BuiltIn reports whether an elector runs inside a node, whose incarnation is then part of its id.
func (l *Leader) BuiltIn() bool { return leaderlock.NodeOf(l.LeaderID) != "" }

func (l *Leader) String() string {
	switch {
	case l == nil:
		return "no leader"
	case l.Address == "":
		return l.LeaderID
	}
	return l.LeaderID + " at " + l.Address
}

// Node is a registered node, or an unregistered incarnation that cluster.json still refers to.
type Node struct {
	NodeID      string   `json:"node_id"`
	Incarnation string   `json:"incarnation"`
	MemberID    uint64   `json:"member_id,string"` // encoded as a string, because JSON numbers lose precision
	Registered  bool     `json:"registered"`
	Primary     bool     `json:"primary"`
	Voter       bool     `json:"voter"`
	StartCount  int64    `json:"start_count"`
	Version     string   `json:"version"`
	ClientURLs  []string `json:"client_urls"`
	PeerURLs    []string `json:"peer_urls"`
	Asleep      bool     `json:"asleep"` // stopped while idle; the next client connection starts it

	ListenerURLs []string `json:"listener_urls,omitempty"` // advertised URLs of the client listeners
	PlainText    bool     `json:"plain_text,omitempty"`    // a client listener accepts plaintext from other machines

	State *State     `json:"state"`           // nil if the node wasn't queried or didn't respond
	Error string     `json:"error,omitempty"` // why the query failed
	Cause peer.Cause `json:"-"`               // the same, for decisions

	sleeps bool // the node is configured to sleep when idle
}

// Condition summarizes the node's health, or why it is unknown, in a word or two.
func (n *Node) Condition() string {
	switch {
	case !n.Registered:
		return "gone"
	case n.Asleep:
		return "asleep"
	case n.State != nil:
		return n.State.Condition()
	case n.Error == "":
		return "not asked"
	case n.Cause.IsExpiry():
		return "expired"
	case n.Cause == peer.CutFromBucket:
		return "running"
	}
	return "unreachable"
}

// State is the state that a node reports.
type State struct {
	Health       string          `json:"health"`
	Reason       string          `json:"reason,omitempty"` // why the node isn't healthy
	PrimaryState string          `json:"primary_state"`
	ServedEpoch  record.Epoch    `json:"served_epoch"`
	Revision     record.Revision `json:"revision"` // revision of the last durable record
	Epoch        record.Epoch    `json:"epoch"`    // epoch of the last durable record
	Committed    record.Revision `json:"committed_revision"`
	Lag          int64           `json:"lag"` // revisions behind the highest committed revision that a node reports
	Started      time.Time       `json:"started_at"`
	Leaving      bool            `json:"leaving"` // the node is shutting down gracefully

	// The result of the node's /readyz. ReadyCode is "ok" or a failure code, and empty if the node's version doesn't
	// report it. Warning describes a problem on a node that is nevertheless ready.
	ReadyCode   string `json:"ready_code,omitempty"`
	ReadyReason string `json:"ready_reason,omitempty"`
	Warning     string `json:"warning,omitempty"`
	WarningCode string `json:"warning_code,omitempty"`

	Copy     string `json:"copy,omitempty"`                // result of comparing data with peers; empty until compared
	SetAside int64  `json:"set_aside_committed,omitempty"` // committed records set aside since the node started

	Clients *Clients `json:"clients,omitempty"` // nil if the node's version doesn't report it
	Fault   *Fault   `json:"fault,omitempty"`

	// HeartbeatUploads counts the uploads a minute that durability.heartbeat_delay would merge.
	HeartbeatUploads int64 `json:"heartbeat_uploads,omitempty"`

	raw *peerpb.NodeState
}

// Healthy reports whether the node is healthy, and reports neither a fault nor a readiness failure.
func (s *State) Healthy() bool { return s.Condition() == healthy }

const healthy = "healthy"

// Condition summarizes the node's health in a word or two.
func (s *State) Condition() string {
	if s.Health == healthy && s.ReadyCode != "" && s.ReadyCode != "ok" {
		return "not ready"
	}
	if s.Health == healthy && s.Fault != nil {
		return "impaired"
	}
	return s.Health
}

// Note describes the node's most important problem, or returns "" if it has none.
func (s *State) Note() string {
	notReady, warning := s.ReadyReason, s.Warning
	// A finding reports a missing elector, which would otherwise fill the row of every node.
	if s.ReadyCode == noElector {
		notReady = ""
	}
	if s.WarningCode == noElector {
		warning = ""
	}
	if s.Fault != nil {
		return cmp.Or(s.Reason, notReady, warning, s.Fault.Reason)
	}
	return cmp.Or(s.Reason, notReady, warning)
}

// noElector is findings.CodeNoElector.
const noElector = "no_elector"

// MissesElector reports whether the node says that it has not heard from an elector for too long.
func (s *State) MissesElector() bool { return s.ReadyCode == noElector || s.WarningCode == noElector }

// Rule describes the durability rule and its requirements for an election.
type Rule struct {
	Mode     registry.Mode `json:"mode"`
	Quorum   int           `json:"quorum"`
	Voters   []Ref         `json:"voters"`
	Promises int           `json:"election_needs"` // nodes (voters, in quorum mode) that must respond for an election
	Local    *Local        `json:"local,omitempty"`
}

// Local holds the parameters of local mode, in which the only voter acknowledges writes from its own disk.
type Local struct {
	Window          float64 `json:"window_seconds"`            // the span of writes that may be lost with the disk
	AcceptLossAfter float64 `json:"accept_loss_after_seconds"` // how long to wait for the disk; 0 waits for an operator
}

// RuleOf converts a durability rule for display.
func RuleOf(d registry.Durability) Rule {
	r := Rule{Mode: d.Shown(), Quorum: d.Quorum, Voters: []Ref{}, Promises: quorum.NeededPromises(d)}
	for _, v := range d.Voters {
		r.Voters = append(r.Voters, Ref{v.NodeID, v.Incarnation})
	}
	if l := d.Alone(); l != nil {
		r.Local = &Local{l.Window.Seconds(), l.AcceptLossAfter.Seconds()}
	}
	return r
}

func (r Rule) String() string {
	if r.Mode == "" {
		return "unknown"
	}
	if r.Local != nil {
		return fmt.Sprintf("%s: %s acknowledges from its own disk; if that disk fails, writes of the last %gs are lost; an election needs it", r.Mode, r.Voters[0].NodeID, r.Local.Window)
	}
	if r.Mode != registry.ModeQuorum {
		return fmt.Sprintf("%s: acknowledged writes are in the object log; any healthy node can be elected; voters: %d", r.Mode, len(r.Voters))
	}
	return fmt.Sprintf("%s: acknowledged writes may be on nodes only; an election needs %d of the %d voters", r.Mode, r.Promises, len(r.Voters))
}

// LogEnd is the end of the object log.
type LogEnd struct {
	Revision record.Revision `json:"revision"`
	Epoch    record.Epoch    `json:"epoch"`
	Key      string          `json:"key"`        // key of the last object, or "" if the log is empty
	Written  *time.Time      `json:"written_at"` // when that object was written, by the store's clock; nil if there is none
}

// LogEndOf converts the end of the object log for display.
func LogEndOf(e objectlog.LogEnd) *LogEnd {
	l := &LogEnd{Revision: e.Last.Revision, Epoch: e.Last.Epoch, Key: e.Key}
	if e.Key != "" {
		l.Written = &e.Written
	}
	return l
}

func (l *LogEnd) String() string {
	switch {
	case l == nil:
		return "unknown"
	case l.Key == "":
		return "empty"
	}
	return fmt.Sprintf("revision %d of epoch %d, written %s: %s", l.Revision, l.Epoch, showTime(*l.Written), l.Key)
}

// Snapshot is a snapshot's entry in a bucket listing.
type Snapshot struct {
	Revision record.Revision `json:"revision"`
	Size     int64           `json:"size"`
	Written  time.Time       `json:"written_at"` // by the store's clock
}

func (s *Snapshot) String() string {
	if s == nil {
		return "none"
	}
	return fmt.Sprintf("revision %d, %s, written %s", s.Revision, text.Size(s.Size), showTime(s.Written))
}

func showTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
