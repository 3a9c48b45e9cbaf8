package node

import (
	"cmp"

	"github.com/netsy-io/netsy/internal/cluster/primary"
)

// settings returns the current Settings, with the overrides applied.
func (o *Options) settings() primary.Settings {
	current := o.Settings
	if current == nil {
		current = primary.BareSettings
	}
	s := current()
	s.HeartbeatInterval = cmp.Or(o.HeartbeatInterval, s.HeartbeatInterval)
	s.DegradationCount = cmp.Or(o.DegradationCount, s.DegradationCount)
	s.Quorum = cmp.Or(o.Quorum, s.Quorum)
	s.QuorumTimeout = cmp.Or(o.QuorumTimeout, s.QuorumTimeout)
	s.FlushBytes = cmp.Or(o.FlushBytes, s.FlushBytes)
	s.FlushAge = cmp.Or(o.FlushAge, s.FlushAge)
	s.Window = cmp.Or(o.Window, s.Window)
	s.CommitInterval = cmp.Or(o.CommitInterval, s.CommitInterval)
	s.Quota = cmp.Or(o.Quota, s.Quota)
	s.CompactionInterval = cmp.Or(o.CompactionInterval, s.CompactionInterval)
	s.CompactionWindow = cmp.Or(o.CompactionWindow, s.CompactionWindow)
	s.CompactionRevisions = cmp.Or(o.CompactionRevisions, s.CompactionRevisions)
	return s
}
