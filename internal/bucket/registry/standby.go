package registry

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// FollowedLog names an unbroken part of a followed history. A snapshot of etcd begins a new one,
// because its records of leases and users need not continue the earlier ones.
type FollowedLog struct {
	History string          `json:"history"`
	Origin  record.Revision `json:"origin"`
	Taken   int64           `json:"taken_millis"` // an idle etcd's snapshots all have one revision
}

// IsZero reports whether there is no followed history.
func (l FollowedLog) IsZero() bool { return l.History == "" }

// FollowedLog returns the part that a cluster continues.
func (c Cutover) FollowedLog() FollowedLog {
	f := c.Followed
	if f.IsZero() {
		return FollowedLog{}
	}
	last := f.Retaken
	if n := len(f.Gaps); n > 0 && last.Before == 0 {
		last = f.Gaps[n-1]
	}
	return FollowedLog{fmt.Sprintf("%x-%d", c.EtcdID, f.Since.UnixNano()), last.Before, last.Ended.UnixMilli()}
}

// StandbyLineage names the history on a node's disk until a ClusterVersion does.
type StandbyLineage struct {
	Followed FollowedLog `json:"followed,omitzero"`
}
