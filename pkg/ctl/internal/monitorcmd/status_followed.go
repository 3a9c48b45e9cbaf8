package monitorcmd

import (
	"fmt"
	"io"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// followedStatus is the output of status for a bucket that follows an etcd.
type followedStatus struct {
	findings.FollowedReport
	Name    string         `json:"name"`
	Standby standby.Roster `json:"standby,omitempty"`
}

// notFollowingError is ErrTrouble where there is no cluster.
type notFollowingError struct{}

func (notFollowingError) Error() string {
	return "the backup is not kept up to date, or is incomplete: see above"
}
func (notFollowingError) Unwrap() error { return ErrTrouble }

func judgeFollowed(c *command.Call, b *command.Bucket, v *clusterview.Followed) (command.Result, error) {
	if c.Bool("check") {
		return nil, advice.Errorf("--check is for a cluster: %s reads a bucket that follows an etcd", advice.Netsyctl("bucket", "verify"))
	}
	roster, err := standby.Read(c.Context, b.Store)
	if err != nil {
		return nil, unobserved(c, err)
	}
	s := &followedStatus{findings.OfFollowed(v, time.Now()), c.Target.Name(), roster}
	if s.Verdict == findings.Down {
		return s, notFollowingError{}
	}
	return s, nil
}

func (s *followedStatus) Table(w io.Writer) {
	r := s.Follower
	fmt.Fprintf(w, "%s: %s\n", s.Verdict, s.Summary)
	table.Findings(w, s.Findings)
	table.Row(w)
	table.Row(w, "bucket", s.Store)
	table.Row(w, "follows", "the etcd with cluster id "+s.EtcdID)
	if !r.At.IsZero() {
		table.Row(w, "follower", fmt.Sprintf("%s, at revision %d when it reported at %s", r.By, r.Revision, table.Time(r.At)))
	}
	restorable := s.Window().String()
	if s.SinceWithGaps != nil {
		restorable += "; except in the gaps"
	}
	table.Row(w, "restorable", restorable)
	for _, g := range s.Gaps {
		table.Row(w, "gap", clusterview.GapText(g))
	}
	compared, encryption := "not yet", "off"
	if !r.Compared.IsZero() {
		compared = table.Time(r.Compared)
	}
	if s.Encrypted {
		encryption = "on"
	}
	table.Row(w, "compared", compared)
	table.Row(w, "encryption", encryption)
	writeStandby(w, s.Standby)
}

func writeStandby(w io.Writer, roster standby.Roster) {
	for _, r := range roster {
		table.Row(w, "standby", r.String())
	}
}
