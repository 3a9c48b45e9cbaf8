// Package health decides whether a node is all right. Probes and the node fill one value of Facts,
// Assess derives every answer from it, and a Monitor publishes the answers. See DESIGN.md.
package health

import (
	"time"

	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Facts is everything from which a node's health is derived.
type Facts struct {
	// The process. Node.Observe fills this group and the next three.
	Failure     error // the fatal error, if any
	Expired     error // identifies the expired certificate, if any
	Certificate error // why etcd clients will reject the node's certificate, or why it can't use new TLS files
	Starting    bool  // the ports aren't served yet
	Stopping    bool
	Addresses   []string // the advertised peer URLs

	// The local copy.
	Tail          record.Pos
	Loading       bool
	Loaded        string        // how much of the load is done, if known
	LoadIdle      time.Duration // how long the load has not advanced
	LoadFailed    bool          // the last load met a missing or damaged object
	Mismatch      string        // the conflict between the bucket and this node's history, if any
	MismatchStops bool          // that conflict rules out a term on this node

	// The cluster.
	Alone         bool
	HasLeader     bool
	LeaderlessFor time.Duration // 0 while there is a leader
	Primary       string        // the last known Primary's node id, if any
	Named         bool          // that is this node's id
	LostDisk      bool          // it is an earlier incarnation of this node
	Told          string        // why writes are blocked on the Primary that this node follows
	Objection     string        // another node's mismatch, as reported by the elector, or chunks that are lost
	Shortage      string        // the voters that an election waits for, as reported by the elector
	Quota         quota.Use

	// This node as Primary.
	Role        pb.PrimaryState
	HandsOver   bool // it is stepping down on request, but keeps running
	Commits     Commits
	DiskFull    bool          // it refuses puts, to leave room for deletes and compaction
	Busy        bool          // records are waiting for the disk
	Stalled     bool          // writes have waited for the object log for a long time
	UnloggedFor time.Duration // the age of the oldest write that the object log lacks
	UploadWait  time.Duration // how long the current upload has been running
	SlowUplink  float64       // bytes a second that the bucket takes, if that holds writers back; otherwise 0
	BacklogAge  time.Duration // the age of the oldest write overdue for upload, or 0
	TimeLeft    time.Duration // time until puts are refused; set along with BacklogAge

	// The resources. The Monitor fills this group and the rest.
	Degraded        Degradation
	DiskAdvice      string        // how to fix a full disk, if known
	Unavailable     string        // why this node's requests to the bucket fail, if they do
	WriteFailure    string        // why a recent write to the bucket failed, even if others have succeeded
	DiskWait        time.Duration // how long the current probe of the disk has been running
	TransactionWait time.Duration // how long the database's current write has been watched

	// The electors, and the verdict.
	Heard          bool          // an elector has answered a heartbeat within ContactTimeout
	SinceContact   time.Duration // since the last answer, or since the start
	ContactTimeout time.Duration
	Lock           Lock      // read only while no elector is heard
	Unfit          *pb.Unfit // the verdict on this node; nil if it is fit
	PrimaryUnfit   bool      // the verdict lists the Primary, which includes a silent one
	PrimaryAnswers bool      // another node has answered its last probe as the active Primary

	// The other members, by the answers to their last probes.
	Peers         int             // without those that fell silent while this node still had its Primary
	PeersWaiting  int             // those that answer, and have no Primary
	PeersRevision record.Revision // the highest that one of them has
	PeersServed   time.Duration   // how long one of them has had a Primary while this node has had none

	// The past.
	Joined     bool          // the node has taken part in the cluster with this disk
	FaultFor   time.Duration // how long Assessment.Fault has been set without a break
	Releasable bool          // the disk may be deleted; checked only if Assessment.WantsRelease
}

// Commits describes how a Primary currently makes writes durable.
type Commits string

const (
	NotHere  Commits = ""        // this node isn't the active Primary
	ByLog    Commits = "log"     // by the object log, so writes block while the bucket is unavailable
	ByVoters Commits = "voters"  // by a quorum of voters
	ByDisk   Commits = "disk"    // by this disk alone, within the loss window
	Refuses  Commits = "refuses" // writes are refused, because the upload backlog is full
)

// Degradation is a failure that keeps the node out of elections, because it would fail as Primary.
// It lasts until a check shows that the resource works again. The zero value means none.
type Degradation struct {
	Resource fitness.Resource // the disk or the bucket
	Reason   string
}

// Lock is what the recent reads of the electors' lock have shown.
type Lock struct {
	Known     bool          // the last read succeeded, or found no lock
	Holder    string        // empty if there is no lock, or it was released
	Serving   bool          // the holder reports an active Primary
	Quiet     bool          // the holder knows of no other node yet, and rarely writes the lock
	Renewed   bool          // the holder has written the lock lately, and it is not quiet; one read alone proves nothing
	Unchanged time.Duration // between the first and the last read of the current version
}

func (f *Facts) leads() bool { return f.Commits != NotHere }

// degradedBy reports whether the node is degraded because of r. Stopping supersedes that.
func (f *Facts) degradedBy(r fitness.Resource) bool {
	return f.Degraded.Resource == r && !f.Stopping
}

// loadAdvances reports whether a replica, or a starting Primary, is on its way to a full copy.
func (f *Facts) loadAdvances() bool {
	return (f.Loading || (f.Loaded != "" && f.Tail.Revision == 0)) && !f.LoadFailed && f.LoadIdle < loadStalledAfter
}

// diskHangs reports whether a write has been waiting for so long that the disk counts as failed.
func (f *Facts) diskHangs() bool { return max(f.DiskWait, f.TransactionWait) >= diskHungAfter }

// lacksElector reports whether the node has no Primary, and no elector that could name one. It is
// false during a history mismatch, which is reported separately.
func (f *Facts) lacksElector() bool { return !f.HasLeader && !f.Heard && f.Mismatch == "" }

// LeftOut reports whether the cluster works, and its leading elector can't reach this node.
func (f *Facts) LeftOut() bool { return !f.Heard && f.Lock.Serving && f.Lock.Renewed }
