package clusterview

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

// Reading holds what a Collector has read. A nil part was not read, and leaves its fields of the
// View empty.
type Reading struct {
	Leadership *Leadership
	Registered *Registered
	Asked      []Asked // nil if the nodes were not queried
	Handshakes Handshakes
	End        *objectlog.LogEnd
	Clocks     Clocks
	Vacancy    Vacancy
	Seen       Seen

	view           View // the facts that are shown as they were read
	policy         *settings.Document
	backupRead     bool // tells a missing report from an unreadable one
	straySnapshots bool

	use      use
	attempts map[string]attempt // by the part's name
}

// Seen records when each part of the bucket was last read, and with what result. A zero time means never.
type Seen struct {
	Leadership, Registered, End, Snapshots, Backup, Reach, Checks time.Time

	// Renewed is when the current version of the elector's lock was first seen. It is older than the lock's lifetime
	// only if the lock is no longer being renewed.
	Renewed time.Time
	// Trouble is the error from reading the bucket, if any.
	Trouble error
	// Remembered is true if the term was learned from an elector, and is newer than the last read of cluster.json.
	Remembered bool
}

// problems splits err's message into lines. It returns nil if err is nil or matches the expected error.
func problems(err, expected error) []string {
	if err == nil || (expected != nil && errors.Is(err, expected)) {
		return nil
	}
	return strings.Split(err.Error(), "\n")
}

// problems returns a line for each thing that couldn't be read.
func (r *Reading) problems() []string {
	all := []string{}
	if r.Leadership != nil {
		all = append(all, r.Leadership.Problems...)
	}
	if r.Registered != nil {
		all = append(all, r.Registered.Problems...)
	}
	for _, name := range slices.Sorted(maps.Keys(r.attempts)) {
		all = append(all, r.attempts[name].problems...)
	}
	return all
}

// View returns a new View, and adds the facts that are derived from several parts.
func (r *Reading) View(clusterID, store string) *View {
	v := new(r.view)
	v.ClusterID, v.Store = clusterID, store
	v.Durability, v.Nodes = Rule{Voters: []Ref{}}, []Node{}
	v.Problems = r.problems()
	var c registry.Cluster
	if l := r.Leadership; l != nil {
		c = l.Cluster
		v.addLeadership(l)
	}
	if reg := r.Registered; reg != nil {
		v.Compactor = reg.Compactor
		v.EndedCleanly = r.Leadership != nil && reg.endedCleanly(r.Leadership.Written)
		v.addNodes(&c, reg.Nodes, reg.Members)
		v.addStates(r.Asked)
		v.addFaults()
		v.addRoles(r.policy, reg.Nodes)
		v.dropElectors(r.Handshakes.stoppedElectors)
	}
	v.Asked, v.Answers = r.Asked != nil, r.Asked
	v.Mismatch = cmp.Or(mismatchOf(r.Asked), v.Mismatch)
	v.Elections = electionsOf(Answers(r.Asked))
	v.SharedAddresses = sharedAddresses(v.Nodes)
	v.Certificates = r.Handshakes.certificates
	if r.End != nil {
		v.ObjectLog = LogEndOf(*r.End)
	}
	if r.backupRead && r.policy != nil {
		v.CopyAwaited = r.policy.Awaited.Copy
	}
	v.addHazards()
	v.computeDerived()
	return v
}

func (v *View) addLeadership(l *Leadership) {
	c := &l.Cluster
	v.Cluster, v.Seq = c, c.Seq
	v.Elector, v.ElectorTerm = l.Elector, c.ElectorTerm
	v.Primary, v.Epoch = refOf(c.Primary), c.Epoch
	v.Durability, v.Loss = RuleOf(c.Durability), lossOf(c.Loss)
	v.Origin, v.CompactionRevision = c.Origin, c.CompactionRevision
	v.MovingTo = c.Move.To
}
