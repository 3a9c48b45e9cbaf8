package registry

import (
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// Floor is how far cluster.json knows the history to reach. Once a stopped cluster's disks are gone, nothing else can
// tell a log that has lost its newest chunks from a complete one. The model test/model/logend checks the rules.
type Floor struct {
	Logged     record.Pos      // see Cluster.Logged
	Compaction record.Revision // a Primary compacts only revisions that are in the object log
	Loss       Loss
}

// Floor returns the floor of c's history. Compare it only with an end of the log that was read after c.
func (c *Cluster) Floor() Floor { return Floor{c.Logged, c.CompactionRevision, c.Loss} }

// Revision returns the highest revision that the object log is known to have had.
func (f Floor) Revision() record.Revision { return max(f.Logged.Revision, f.Compaction) }

// Compare returns an error if a history with the given end lacks records that the object log once had, and nobody has
// accepted their loss. No node may upload or seal such a history.
//
// It compares positions, because a deposed Primary's abandoned records may reach a higher revision than the lost ones.
func (f Floor) Compare(end record.Pos) *MismatchError {
	short := end.Less(f.Logged) || end.Revision < f.Compaction
	accepted := f.Loss.After <= end.Revision && f.Revision() <= f.Loss.Until
	if !short || accepted {
		return nil
	}
	return Mismatchf(MismatchShort, "the object log ends before revision %d, which it had", f.Revision())
}

// NoteLogged records that the object log has reached pos. The recorded position never moves back.
func (c *Cluster) NoteLogged(pos record.Pos) {
	if c.Logged.Less(pos) {
		c.Logged = pos
	}
}

// AcceptShortLog abandons the records between the end of the object log and the floor. The caller has begun an epoch
// without a Primary. The jump goes far beyond the floor, because a cluster that crashed has used later revisions too.
func (c *Cluster) AcceptShortLog(end record.Revision, now time.Time) {
	c.Reserved = max(c.Reserved, c.Floor().Revision()+MostReserved)
	c.RequireJump(NodeRef{}, end, now)
}
