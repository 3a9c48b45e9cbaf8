// Package standby holds the reports by which nodes and electors tell a cutover from etcd whether they
// could start. Safety doesn't depend on them. See pkg/migrate/standing/DESIGN.md.
package standby

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// Prefix holds the reports. Every role may write there.
	Prefix = "probe/standby/"

	maxReport = 64 << 10
	readers   = 16
)

// table has a report for each process that stands by. Nobody sweeps it: an expired report is shown as Silent.
var table = presence.Table{Prefix: Prefix, Renewal: 5 * time.Second}

// State is how far a process has come.
type State string

const (
	Loading  State = "loading"
	Ready    State = "ready" // it would start
	Failing  State = "failing"
	Starting State = "starting" // it has seen the hand-over
	Serving  State = "serving"
	Silent   State = "silent" // its report is out of date
)

// Report is a process's account of itself.
type Report struct {
	Role   presence.Role `json:"role"`
	Name   string        `json:"name"`
	Elects bool          `json:"elects"`

	Version   string           `json:"version"`
	Protocol  protocol.Version `json:"protocol"`
	ClusterID string           `json:"cluster_id"`
	Trust     registry.Trust   `json:"trust,omitempty"`
	HasKey    bool             `json:"has_key"`

	State    State           `json:"state"`
	Error    string          `json:"error,omitempty"`
	Revision record.Revision `json:"revision,omitempty"`     // the last that it has loaded
	Fence    uint64          `json:"fence,omitempty,string"` // the attempt for which it has rehearsed its start
}

// key appends the role, so that it never ends in ".json". bucket.IsLeftover takes a .json object under
// probe/ as proof of a history, so a node named "a.json" would make an empty bucket look used.
func (r Report) key() string { return Prefix + r.Name + "." + string(r.Role) }

// String describes the process in one printable line.
func (r Report) String() string {
	line := fmt.Sprintf("%s %s (%s) is %s", r.Role, r.Name, r.Version, r.State)
	switch {
	case r.Error != "":
		line += ": " + r.Error
	case r.State == Ready && r.Revision > 0:
		line += fmt.Sprintf(", at revision %d", r.Revision)
	}
	return text.Printable(line)
}

// Read returns the bucket's reports, by name. It leaves out damaged ones.
func Read(ctx context.Context, store objectstore.Store) (Roster, error) {
	var clock storeclock.Clock
	listed, err := table.List(clock.Listen(ctx), store, &clock)
	if err != nil {
		return nil, err
	}
	now := clock.Estimate() // by a lower bound, the last process to die would stay ready for ever
	listed = slices.DeleteFunc(listed, func(o objectstore.Info) bool { return o.Size > maxReport })
	reports := make(Roster, len(listed))
	var reads errgroup.Group
	reads.SetLimit(readers)
	for i, o := range listed {
		reads.Go(func() error {
			body, _, err := objectstore.ReadAll(ctx, store, o.Key, maxReport)
			if bucket.Gone(err) {
				return nil
			}
			reports[i] = parse(body, table.Expired(o, now))
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(reports, func(r Report) bool { return r.Name == "" }), nil
}

func parse(body []byte, expired bool) (r Report) {
	if json.Unmarshal(body, &r) != nil {
		return Report{}
	}
	if expired {
		r.State = Silent
	}
	return r
}
