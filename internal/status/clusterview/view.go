// Package clusterview is a cluster at a glance: what its bucket says, and what its nodes
// say of themselves. It is for people and for what they look with: no part of a cluster
// decides by it.
package clusterview

import (
	"cmp"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// View is a cluster as it was while Look looked: its parts are read one after the other.
// A pointer that is nil is something that isn't there or couldn't be read; Problems says
// which.
type View struct {
	ClusterID          string          `json:"cluster_id"`
	Store              string          `json:"store"`
	Seq                int64           `json:"seq"`
	ElectorTerm        int64           `json:"office"`
	Epoch              record.Epoch    `json:"epoch"`
	Primary            *Ref            `json:"primary"` // null: none
	Durability         Rule            `json:"durability"`
	CompactionRevision record.Revision `json:"compaction_revision"`
	Origin             record.Revision `json:"origin"`
	Loss               *Loss           `json:"loss"`      // the last that was accepted; null: none
	Elector            *Leader         `json:"elector"`   // null: none leads
	Compactor          *Leader         `json:"compactor"` // null: none leads
	Asked              bool            `json:"asked"`     // the nodes were asked for their states
	Nodes              []Node          `json:"nodes"`
	ObjectLog          *LogEnd         `json:"object_log"`
	Snapshot           *Snapshot       `json:"snapshot"` // the newest
	Reach              *RestoreWindow  `json:"reach"`    // what can be restored; null: unknown
	// Unflushed is how many revisions the Primary has taken beyond the object log, of how
	// many bytes, and how long ago it took the oldest of them (0: there is none), as it says
	// itself; null: it doesn't answer. A Primary that is older than the question says only
	// how far it has acknowledged: then the first is counted, and the others are null.
	Unflushed              *int64   `json:"unflushed"`
	UnflushedBytes         *int64   `json:"unflushed_bytes"`
	OldestUnflushedSeconds *float64 `json:"oldest_unflushed_seconds"`
	// TimeLeftSeconds estimates when puts are refused if nothing is uploaded. It is nil unless uploads are overdue.
	TimeLeftSeconds *float64 `json:"unflushed_time_left_seconds,omitempty"`
	Quota           *Quota   `json:"quota"` // null: there is none, or the Primary doesn't answer
	Users           *Users   `json:"users"` // null: there were never any, or the Primary doesn't answer
	Problems        []string `json:"problems"`

	Certificates []Certificate `json:"certificates,omitempty"` // see Certificates; absent: the nodes were not asked

	Backup   *Backup `json:"backup,omitempty"`    // absent: no copier has reported
	MovingTo string  `json:"moving_to,omitempty"` // the bucket to which a move has begun

	Encryption *keyring.Status `json:"encryption"` // null: it is off

	// Mismatch is how a node has found the bucket to contradict its history, the gravest of them; nil: none has.
	Mismatch *registry.MismatchError `json:"-"`

	Checks Checks   `json:"checks"`
	Strays []string `json:"strays,omitempty"` // keys among Netsy's own that it didn't make

	Elections       []Election      `json:"elections,omitempty"` // those that running nodes remember, newest first
	SharedAddresses []SharedAddress `json:"-"`

	// What the view was made from, for the rules that cluster recover acts by.
	Cluster *registry.Cluster `json:"-"` // nil: not read, or missing
	Answers []Asked           `json:"-"`
}

// Loss is what was given up with the disk of a lone node, or the disks of a quorum: some or all writes acknowledged at revisions
// after After, up to Until.
type Loss struct {
	NodeID string          `json:"node_id"`
	After  record.Revision `json:"after_revision"`
	Until  record.Revision `json:"until_revision"`
	At     time.Time       `json:"at"`
}

func lossOf(l registry.Loss) *Loss {
	if l.Until == 0 {
		return nil
	}
	return &Loss{l.Node.NodeID, l.After, l.Until, l.At}
}

func (l *Loss) String() string {
	return fmt.Sprintf("everything up to revision %d is kept; what %s acknowledged after it may be missing, up to revision %d", l.After, l.NodeID, l.Until)
}

// Users says how far etcd's Auth is used.
type Users struct {
	Enabled bool        `json:"enabled"`
	Users   int64       `json:"users"`
	Roles   int64       `json:"roles"`
	Quotas  []RoleQuota `json:"quotas"` // by role; of the others there are none
}

// RoleQuota bounds a tenant: what the keys take that a role may write, and how fast its users write.
type RoleQuota struct {
	Role   string `json:"role"`
	InUse  int64  `json:"in_use_bytes"`      // 0: none, or not known yet
	Bytes  int64  `json:"limit_bytes"`       // 0: any number
	Writes int64  `json:"writes_per_second"` // 0: any number
}

func (u *Users) String() string {
	in := "not in force"
	if u.Enabled {
		in = "in force"
	}
	return fmt.Sprintf("%s: %d, with %d roles", in, u.Users, u.Roles)
}

// Quota is what the Primary's data takes of quota_mb.
type Quota struct {
	InUse   int64 `json:"in_use_bytes"` // 0: not known
	Limit   int64 `json:"limit_bytes"`
	Near    bool  `json:"near"`    // little is left
	Reached bool  `json:"reached"` // puts are refused
}

func (q *Quota) String() string { return quota.Use{InUse: q.InUse, Limit: q.Limit}.String() }

// Ref is one life of a node.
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

// Leader holds one of the locks.
type Leader struct {
	LeaderID string `json:"leader_id"`
	Address  string `json:"address"`
}

func (l *Leader) String() string {
	switch {
	case l == nil:
		return "none leads"
	case l.Address == "":
		return l.LeaderID
	}
	return l.LeaderID + " at " + l.Address
}

// Node is a registered node, or a life of one that only cluster.json still knows.
type Node struct {
	NodeID      string   `json:"node_id"`
	Incarnation string   `json:"incarnation"`
	MemberID    uint64   `json:"member_id,string"` // a string: JSON's numbers are not this precise
	Registered  bool     `json:"registered"`
	Primary     bool     `json:"primary"`
	Voter       bool     `json:"voter"`
	StartCount  int64    `json:"start_count"`
	Version     string   `json:"version"`
	ClientURLs  []string `json:"client_urls"`
	PeerURLs    []string `json:"peer_urls"`
	Asleep      bool     `json:"asleep"` // nobody was connected, and the next client starts it

	ListenerURLs []string `json:"listener_urls,omitempty"` // that it advertises for its client listeners
	PlainText    bool     `json:"plain_text,omitempty"`    // a client listener takes plain text from other machines

	State *State `json:"state"`           // null: it wasn't asked, or didn't answer
	Error string `json:"error,omitempty"` // why it didn't answer

	sleeps bool // now and then
}

// State is what a node says of itself.
type State struct {
	Health       string          `json:"health"`
	Reason       string          `json:"reason,omitempty"` // why it isn't healthy
	PrimaryState string          `json:"primary_state"`
	ServedEpoch  record.Epoch    `json:"served_epoch"`
	Revision     record.Revision `json:"revision"` // of its last durable record
	Epoch        record.Epoch    `json:"epoch"`    // of that record
	Committed    record.Revision `json:"committed_revision"`
	Lag          int64           `json:"lag"` // revisions that it lacks of those known to be committed
	Started      time.Time       `json:"started_at"`
	Leaving      bool            `json:"leaving"` // it is stopping on purpose

	// As its /readyz says: ok, or the code and the reason; a warning if it is ready and something is wrong
	// all the same. Empty: it is too old to tell.
	ReadyCode   string `json:"ready_code,omitempty"`
	ReadyReason string `json:"ready_reason,omitempty"`
	Warning     string `json:"warning,omitempty"`
	WarningCode string `json:"warning_code,omitempty"`

	Copy     string `json:"copy,omitempty"`                // how its data compares with the others'; empty: not compared yet
	SetAside int64  `json:"set_aside_committed,omitempty"` // committed records that it has set aside since its start

	Clients *Clients `json:"clients,omitempty"` // absent: it is too old to tell
	Fault   *Fault   `json:"fault,omitempty"`

	raw       *peerpb.NodeState
	unflushed *Unflushed // shown once, in View
	quota     quota.Use  // as that
	users     *Users     // as that
}

// Healthy reports whether it is healthy and, as far as it tells, answers reads and writes.
func (s *State) Healthy() bool { return s.Condition() == healthy }

const healthy = "healthy"

// Condition is how it is, in a word or two.
func (s *State) Condition() string {
	if s.Health == healthy && s.ReadyCode != "" && s.ReadyCode != "ok" {
		return "not ready"
	}
	if s.Health == healthy && s.Fault != nil {
		return "impaired"
	}
	return s.Health
}

// Note is what is wrong with it, if anything is.
func (s *State) Note() string {
	if s.Fault != nil {
		return cmp.Or(s.Reason, s.ReadyReason, s.Warning, s.Fault.Reason)
	}
	return cmp.Or(s.Reason, s.ReadyReason, s.Warning)
}

// Rule is the durability rule, with what follows from it.
type Rule struct {
	Mode     registry.Mode `json:"mode"`
	Quorum   int           `json:"quorum"`
	Voters   []Ref         `json:"voters"`
	Promises int           `json:"election_needs"` // nodes that must answer for an election: voters, in quorum mode
	Local    *Local        `json:"local,omitempty"`
}

// Local is what mode local adds: the only voter acknowledges from its own disk.
type Local struct {
	Window          float64 `json:"window_seconds"`            // how much is lost with the disk
	AcceptLossAfter float64 `json:"accept_loss_after_seconds"` // how long the disk is waited for; 0: until an operator accepts the loss
}

// RuleOf describes a rule.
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
		return fmt.Sprintf("%s: %s acknowledges from its own disk; with that, writes of the last %gs are lost; an election needs it", r.Mode, r.Voters[0].NodeID, r.Local.Window)
	}
	if r.Mode != registry.ModeQuorum {
		return fmt.Sprintf("%s: what is acknowledged is in the object log; any healthy node can be elected; voters: %d", r.Mode, len(r.Voters))
	}
	return fmt.Sprintf("%s: what is acknowledged may be on nodes only; an election needs %d of the %d voters", r.Mode, r.Promises, len(r.Voters))
}

// LogEnd is the end of the object log.
type LogEnd struct {
	Revision record.Revision `json:"revision"`
	Epoch    record.Epoch    `json:"epoch"`
	Key      string          `json:"key"`        // of the object that it ends with; empty: the log is
	Written  *time.Time      `json:"written_at"` // when that was written, by the store's clock; null: never
}

// LogEndOf describes an end.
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

// Snapshot is one as a listing shows it.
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
