package clustercmd

import (
	"fmt"
	"io"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/recovery"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Loss is the output of netsyctl cluster recover when voters or the newest chunks have been lost.
type Loss struct {
	ClusterID  string              `json:"cluster_id"`
	Needed     bool                `json:"needed"` // if false, recovery is refused
	Recovered  bool                `json:"recovered"`
	Epoch      record.Epoch        `json:"epoch"` // the new epoch, if recovered
	Durability clusterview.Rule    `json:"durability"`
	ObjectLog  *clusterview.LogEnd `json:"object_log"`
	Nodes      []askedRow          `json:"nodes"`
	Problems   []string            `json:"problems"`
	LostUpTo   record.Revision     `json:"lost_up_to,omitempty"` // the object log had this revision, and has lost it

	// Held is the last position known to survive. Writes acknowledged after it are at risk.
	Held struct {
		Revision record.Revision `json:"revision"`
		Epoch    record.Epoch    `json:"epoch"`
		On       string          `json:"on"`      // a node's id, or "object log"
		Healthy  bool            `json:"healthy"` // if false, the node can't be elected in its current state
	} `json:"held"`

	name, store string
}

// askedRow describes a node that was queried, or a voter that is no longer registered.
type askedRow struct {
	NodeID      string          `json:"node_id"`
	Incarnation string          `json:"incarnation"`
	Voter       bool            `json:"voter"`
	Answers     bool            `json:"answers"`
	Error       string          `json:"error,omitempty"`
	Health      string          `json:"health,omitempty"`
	Primary     string          `json:"primary_state,omitempty"`
	Revision    record.Revision `json:"revision,omitempty"`
	Epoch       record.Epoch    `json:"epoch,omitempty"`
}

func lossOf(f recovery.Survey) *Loss {
	l := &Loss{ClusterID: f.Cluster.ClusterID, Needed: f.Decision.Verdict == findings.Needed, Epoch: f.Cluster.Epoch,
		Durability: clusterview.RuleOf(f.Cluster.Durability), ObjectLog: clusterview.LogEndOf(f.End), Nodes: []askedRow{}, Problems: []string{}}
	for _, p := range f.Problems {
		l.Problems = append(l.Problems, p.Error())
	}
	if f.Short != nil {
		l.LostUpTo = f.Cluster.Floor().Revision()
	}
	seen := map[registry.NodeRef]bool{}
	for _, n := range f.Nodes {
		a := asked(n, f.Cluster.Durability)
		seen[registry.NodeRef{NodeID: a.NodeID, Incarnation: a.Incarnation}] = true
		l.Nodes = append(l.Nodes, a)
	}
	for _, v := range f.Decision.Missing {
		if !seen[v] {
			l.Nodes = append(l.Nodes, askedRow{NodeID: v.NodeID, Incarnation: v.Incarnation, Voter: true, Error: "this incarnation of the node is not registered any more"})
		}
	}
	held := f.Held()
	l.Held.Revision, l.Held.Epoch, l.Held.On, l.Held.Healthy = held.Revision, held.Epoch, "object log", true
	if held != f.End.Last {
		l.Held.On = f.Decision.Best.NodeID
		l.Held.Healthy = slices.ContainsFunc(f.Nodes, func(n clusterview.Asked) bool {
			return n.Answer != nil && peer.RefOf(n.Answer) == f.Decision.Best && n.Answer.Health == peerpb.Health_HEALTH_HEALTHY
		})
	}
	return l
}

func asked(n clusterview.Asked, d registry.Durability) askedRow {
	a := askedRow{NodeID: n.Registered.NodeID, Incarnation: n.Registered.Incarnation}
	if n.Err != nil {
		a.Error = n.Failure()
	} else {
		s := n.Answer
		a.Answers, a.Incarnation = true, s.Incarnation
		a.Health, a.Primary = clusterview.HealthName(s.Health), clusterview.PrimaryStateName(s.PrimaryState)
		a.Revision, a.Epoch = peer.TailOf(s).Revision, peer.TailOf(s).Epoch
	}
	a.Voter = slices.Contains(d.Voters, registry.NodeRef{NodeID: a.NodeID, Incarnation: a.Incarnation})
	return a
}

func (l *Loss) Table(w io.Writer) {
	table.Cluster(w, l.name, l.ClusterID, l.store)
	table.Row(w, "durability", l.Durability.String())
	table.Row(w, "object log", l.ObjectLog.String())
	table.Row(w)
	table.Row(w, "NODE", "INCARNATION", "VOTER", "ANSWERS", "UP TO", "STATE")
	for _, n := range l.Nodes {
		n.row(w)
	}
	problemRows(w, l.Problems)
	if !l.Needed {
		return
	}
	table.Row(w)
	table.Row(w, fmt.Sprintf("Left: everything up to revision %d of epoch %d (%s).", l.Held.Revision, l.Held.Epoch, l.Held.On))
	if !l.Held.Healthy && l.LostUpTo == 0 { // lost chunks degrade every node that was elected
		table.Row(w, fmt.Sprintf("Repair %s first: it can't be elected in this state, so writes that only it holds would also be lost.", l.Held.On))
	}
	table.Row(w, "At risk: "+l.risk())
}

// risk describes the writes at risk: those acknowledged by nodes but not in the object log.
func (l *Loss) risk() string {
	if l.LostUpTo > 0 {
		return fmt.Sprintf("the later writes, whose chunks the bucket has lost. The object log had reached revision %d.", l.LostUpTo)
	}
	what := "later acknowledged writes that exist only on nodes that don't answer. "
	if w := l.Durability.Local; w != nil {
		what = fmt.Sprintf("writes that %s acknowledged in the last %gs before it was lost. ", l.Durability.Voters[0].NodeID, w.Window)
	}
	if l.ObjectLog.Written == nil {
		return what + "The object log is empty."
	}
	return what + fmt.Sprintf("The object log was last written at %s, by the store's clock: it contains the writes acknowledged up to about then.",
		table.Time(*l.ObjectLog.Written))
}

func (n *askedRow) row(w io.Writer) {
	voter, answers := "-", "no"
	if n.Voter {
		voter = "yes"
	}
	if !n.Answers {
		table.Row(w, n.NodeID, n.Incarnation, voter, answers, "-", n.Error)
		return
	}
	table.Row(w, n.NodeID, n.Incarnation, voter, "yes", fmt.Sprintf("revision %d of epoch %d", n.Revision, n.Epoch), n.Primary+", "+n.Health)
}
