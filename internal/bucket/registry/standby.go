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
}

// IsZero reports whether there is no followed history.
func (l FollowedLog) IsZero() bool { return l.History == "" }

// FollowedLog returns the part that a cluster continues. It uses only fields that every release keeps.
func (c Cutover) FollowedLog() (l FollowedLog) {
	if !c.Followed.IsZero() {
		l.History = fmt.Sprintf("%x-%d", c.EtcdID, c.Followed.Since.UnixNano())
	}
	if n := len(c.Followed.Gaps); n > 0 {
		l.Origin = c.Followed.Gaps[n-1].Before
	}
	return l
}

// StandbyLineage names the history on a node's disk until a ClusterVersion does.
type StandbyLineage struct {
	Followed FollowedLog `json:"followed,omitzero"`
}
