package elector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// witness is an elector's memory of cluster.json. It lasts as long as the process; the nodes' memory is on disk.
type witness struct {
	mu    sync.Mutex
	mark  registry.ClusterVersion
	known bool
}

func (w *witness) Seen() (registry.ClusterVersion, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mark, w.known
}

func (w *witness) Saw(now registry.ClusterVersion) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mark, w.known = w.mark.Advance(now), true
}

// Contradicted forgets a history that another one has replaced. An elector has no data to protect, and the bucket
// may have been rebuilt from the nodes. If it wasn't, the nodes refuse the new history themselves.
func (w *witness) Contradicted(mismatch *registry.MismatchError) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if mismatch.Kind == registry.MismatchOther {
		w.mark = registry.ClusterVersion{}
	}
}

// witnessOnStandby reads cluster.json once when another elector leads. Otherwise an elector that has only stood by
// would take an emptied bucket, in which no node is registered, for a new one. It returns when the witness knows the
// document, or ctx ends.
func (e *Elector) witnessOnStandby(ctx context.Context) {
	backoff := wait.Backoff{First: e.opt.RetryEvery, Longest: time.Minute}
	for delay := backoff.Next(); wait.For(ctx, delay) == nil; {
		if _, known := e.witness.Seen(); known {
			return
		}
		if id := e.lock.Holder().LeaderID; id == "" || id == e.opt.LeaderID {
			continue
		}
		read, cancel := context.WithTimeout(ctx, e.opt.RequestTimeout)
		_, _ = e.reg.Cluster(read) // the witness learns of a success, and the leader reports what is wrong
		cancel()
		delay = backoff.Next() // a cluster that can't begin shouldn't cost many requests
	}
}

// contradicted reports whether err says that the bucket doesn't hold the history that somebody has seen.
func contradicted(err error) bool { return errors.As(err, new(*registry.MismatchError)) }

// mayCreate refuses to create cluster.json while a node answers that it has promised an epoch.
func (e *Elector) mayCreate(ctx context.Context) error {
	reports, err := e.askRegistered(ctx)
	if err != nil {
		return err
	}
	for _, r := range reports {
		if objection := r.ElectionBlocker(nil); objection != nil {
			return objection
		}
	}
	return nil
}

// historyID returns the id that c is to have. A cluster.json without one is from before histories had ids, but may be
// an old copy: so an id that this process or a node knows goes before a new one.
func (e *Elector) historyID(ctx context.Context, c *registry.Cluster) (string, error) {
	seen, _ := e.witness.Seen()
	if id := cmp.Or(c.HistoryID, seen.ID); id != "" {
		return id, nil
	}
	reports, err := e.askRegistered(ctx)
	for _, r := range reports {
		if r.Seen.ID != "" && (r.Mismatch == nil || r.Mismatch.Kind != registry.MismatchOther) {
			return r.Seen.ID, nil
		}
	}
	return registry.LateHistoryID(), err
}

// askRegisteredTimeout bounds the wait for a host that is gone, before an elector has connections of its own.
const askRegisteredTimeout = time.Second

// askRegistered returns the reports of the registered nodes that answer, and of the elector's own node.
func (e *Elector) askRegistered(ctx context.Context) ([]registry.HistoryReport, error) {
	nodes, _, err := e.reg.NewNodeList().Refresh(ctx)
	if err != nil {
		return nil, err
	}
	states := e.askEach(ctx, nodes)
	if e.opt.OwnNode != nil {
		own, err := e.opt.OwnNode.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
		if err != nil {
			return nil, err
		}
		states = append(states, own)
	}
	var reports []registry.HistoryReport
	for _, s := range states {
		reports = append(reports, registry.HistoryReportOf(s))
	}
	return reports, nil
}

// askEach asks the nodes in parallel, each over a new connection, and returns the states of those that answer.
func (e *Elector) askEach(ctx context.Context, nodes []registry.Node) []*peerpb.NodeState {
	ctx, cancel := context.WithTimeout(ctx, askRegisteredTimeout)
	defer cancel()
	states := make([]*peerpb.NodeState, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { states[i] = e.askOnce(ctx, n) })
	}
	wg.Wait()
	return slices.DeleteFunc(states, func(s *peerpb.NodeState) bool { return s == nil })
}

// askOnce returns a node's state, or nil if it doesn't answer.
func (e *Elector) askOnce(ctx context.Context, n registry.Node) *peerpb.NodeState {
	client, closer, err := e.opt.Dialer.Dial(ctx, n.Ref(), n.PeerAddress())
	if err != nil {
		return nil
	}
	defer closer.Close()
	s, err := client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	if err != nil || s.GetNodeId() != n.NodeID {
		return nil
	}
	return s
}

// testimony is what the nodes that answer in an election, healthy or not, say of their history.
type testimony struct {
	mu      sync.Mutex
	reports []registry.HistoryReport
}

func (t *testimony) add(s *peerpb.NodeState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reports = append(t.reports, registry.HistoryReportOf(s))
}

// objection returns why no epoch may begin on c, or nil. Of several it picks the same one each time.
func (t *testimony) objection(c *registry.Cluster) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	slices.SortFunc(t.reports, func(a, b registry.HistoryReport) int { return cmp.Compare(a.NodeID, b.NodeID) })
	mark := c.ClusterVersion()
	for _, r := range t.reports {
		if objection := r.ElectionBlocker(&mark); objection != nil {
			return transientError{objection}
		}
	}
	return nil
}

// promised returns the highest epoch that a node of this history has promised.
func (t *testimony) promised() (highest record.Epoch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.reports {
		if r.Mismatch == nil || r.Mismatch.Kind != registry.MismatchOther {
			highest = max(highest, r.Promised)
		}
	}
	return highest
}

// awaited returns the nodes that an election must still hear, beyond what the durability rule asks for. That rule
// relies on the object log. If a node says that the log has lost its end, the writes there may be on one disk only,
// and all members are needed to find it. counted are the answers on which the election would rest.
func awaited(answers, counted []*peerpb.NodeState) (ids []string) {
	for _, a := range answers {
		if r := registry.HistoryReportOf(a); r.Mismatch != nil && r.Mismatch.Kind == registry.MismatchShort {
			ids = append(ids, r.Members...)
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool {
		return slices.ContainsFunc(counted, func(a *peerpb.NodeState) bool { return a.NodeId == id })
	})
}

// errEpochSkipped ends an attempt that has only moved cluster.json past a promised epoch.
var errEpochSkipped = errors.New("a node had promised an epoch that this elector did not ask for")

// skipTo begins epoch without a Primary, so that the next one is above it. A node has promised that epoch, and this
// elector didn't ask for it: its predecessor died in an election, or the epoch had a Primary that the bucket forgot.
func (l *leader) skipTo(ctx context.Context, epoch record.Epoch) error {
	c, err := l.swap(ctx, func(c *registry.Cluster) { c.Epoch, c.Primary = epoch, registry.NodeRef{} })
	if err != nil {
		return err
	}
	l.setCluster(c)
	return transientError{fmt.Errorf("elector: skipping epoch %d: %w", epoch, errEpochSkipped)}
}

// object publishes why the nodes' histories hold up elections, at /readyz and to all nodes: those that lag, or have an
// empty disk, can't find it out themselves. It tells the nodes of missing voters too. Any other err clears both.
func (l *leader) object(err error) {
	var objection *registry.MismatchError
	text, advice := "", adviceOf(err)
	if errors.As(err, &objection) {
		text = objection.Error()
	} else {
		err = nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if advice != l.shortage {
		l.shortage = advice
		l.rebuild()
	}
	if text != l.objection {
		l.e.hold(err)
		l.objection = text
		l.rebuild()
	}
}

// clusterStale reports whether cluster.json is to be read although all is well. Only the Primary changes it then, and
// its heartbeats say when it has. One that is too old to say so is checked on every clusterEvery.
func (l *leader) clusterStale() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := l.nodes[l.cluster.Primary.NodeID]; n != nil && n.state.GetHistory() != nil {
		return n.state.History.Seq > l.cluster.Seq
	}
	return time.Since(l.read) >= clusterEvery
}
