package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/recovery"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// rebuildResult is the output of cluster recover for a bucket that has lost the cluster's history.
type rebuildResult struct {
	Cause    string          `json:"cause"`
	Source   string          `json:"source"` // the node with the longest history
	Revision record.Revision `json:"revision"`
	Missing  []string        `json:"missing"`   // members that are unreachable or have lost their data
	Epoch    record.Epoch    `json:"new_epoch"` // 0 if nothing was changed

	LostUpTo record.Revision `json:"lost_up_to,omitempty"` // the object log had this revision, and no node that answers has it
}

// rebuild prints the plan, and executes it if the flags allow.
func rebuild(c *command.Call, b *command.Bucket, p *findings.RebuildPlan) (command.Result, error) {
	result := rebuildResult{
		Cause: p.Cause.Kind.Cause() + ": " + p.Cause.Detail, Source: p.Source.Registered.NodeID, Revision: peer.TailOf(p.Source.Answer).Revision,
		Missing: append([]string{}, p.Missing...),
	}
	if p.Short != nil {
		result.LostUpTo = p.Cluster.Floor().Revision()
	}
	agreed := c.Bool("accept-data-loss") || (c.Bool("from-nodes") && p.Lossless())
	plan := command.WithTable(result, func(w io.Writer) { result.planTable(c, w, agreed) })
	switch {
	case !agreed && c.Bool("from-nodes"):
		return plan, fmt.Errorf("nothing was done: start %s with the data, or add --accept-data-loss", cmp.Or(strings.Join(p.Missing, ", "), "a node"))
	case !agreed:
		return plan, nil
	case c.IsTable(): // JSON and YAML output is a single document, printed after the change
		if err := c.Print(plan); err != nil {
			return nil, err
		}
	}
	if err := c.Confirm(b.ClusterID); err != nil {
		return nil, err
	}
	d, err := c.Dialer(b.ClusterID)
	if err != nil {
		return nil, err
	}
	rebuilder := recovery.Rebuilder{Store: b.Store, Registry: b.Registry, Dialer: d, TempDir: c.TempDir()}
	done, err := rebuilder.Rebuild(c.Context, p)
	if errors.Is(err, registry.ErrConflict) || errors.Is(err, registry.ErrUnknownOutcome) {
		return nil, fmt.Errorf("%w: run the command again", err)
	}
	if err != nil {
		return nil, err
	}
	result.Epoch = done.Epoch
	return command.WithTable(result, func(w io.Writer) {
		fmt.Fprintf(w, "\nDone: %s has the history again, and epoch %d begins. Keep the nodes up until one is Primary.\n", b.Store, done.Epoch)
	}), nil
}

func (r *rebuildResult) planTable(c *command.Call, w io.Writer, agreed bool) {
	table.Row(w, "cause", r.Cause)
	table.Row(w, "kept", fmt.Sprintf("everything up to revision %d, from the disk of %s", r.Revision, r.Source))
	next := "to rebuild the bucket from the nodes: " + c.Advice.Netsyctl("cluster", "recover", "--from-nodes")
	switch {
	case len(r.Missing) == 0 && r.LostUpTo == 0:
		table.Row(w, "at risk", "nothing: all members answer")
	case len(r.Missing) == 0:
		table.Row(w, "at risk", fmt.Sprintf("the later writes: the object log had reached revision %d", r.LostUpTo))
		next = "start a node whose data directory has them; to rebuild the bucket without them: " +
			c.Advice.Netsyctl("cluster", "recover", "--accept-data-loss")
	default:
		table.Row(w, "at risk", "later writes that only these members hold: "+strings.Join(r.Missing, ", "))
		next = "start these with their data directories; to rebuild the bucket without them: " +
			c.Advice.Netsyctl("cluster", "recover", "--accept-data-loss")
	}
	if !agreed {
		table.Row(w, "next", next)
	}
}
