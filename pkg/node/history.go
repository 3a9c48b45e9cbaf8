package node

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// memory is what a node keeps on its disk of the bucket.
type memory struct {
	registry.ClusterVersion
	Members []string `json:"members"`

	// Checked is where the object log ended at the last check. The newest chunk alone would prove little: a Primary
	// goes on appending behind a hole.
	Checked logPos `json:"checked"`
}

// logPos is a position in the object log, with the slot of the chunk that ends there.
type logPos struct {
	Slot record.Revision `json:"slot"`
	Pos  record.Pos      `json:"pos"`
}

// history is the node's knowledge of its own history, and whether the bucket agrees with it. It is the witness of the
// node's registry. internal/bucket/registry has the rules.
type history struct {
	n         *Node
	unsaved   chan struct{} // of capacity 1: the memory has changed
	doubted   chan struct{} // of capacity 1: there is a reason to check the bucket now
	suspected chan struct{} // of capacity 1: a node has failed to read the bucket's objects
	number    atomic.Uint64 // the cluster id in response headers, which are made without taking mu

	mu       sync.Mutex
	memory   memory
	mismatch *registry.MismatchError // nil: the bucket agrees
	won      []logPos                // the chunks that this node has appended since the last check
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// hasHistory reports whether a node has anything to protect. One that hasn't takes any bucket as it is.
func hasHistory(es mvcc.ElectionState) bool { return es.Promised > 0 || es.Tail.Revision > 0 }

// load reads the memory from the disk.
func (h *history) load(ctx context.Context) error {
	defer h.renumber()
	b, err := h.n.mvcc.Lineage(ctx)
	if err != nil || b == nil || !hasHistory(h.n.mvcc.ElectionState()) {
		return err
	}
	if err := json.Unmarshal(b, &h.memory); err != nil {
		return fmt.Errorf("%w: table lineage: %w", mvcc.ErrCorrupt, err)
	}
	return nil
}

func (h *history) renumber() { h.number.Store(registry.ClusterNumber(h.n.o.ClusterID, h.memory.ID)) }

// saveLogEndAfter is long enough that the next write of a cluster in use stores the end of the log at no extra cost.
const saveLogEndAfter = 2 * time.Second

// keepSaved writes the memory to the disk after each change, until ctx ends. Every write also stores where the log ends,
// so an idle node makes one for that purpose: the repair of a damaged last chunk needs that position after a crash.
func (h *history) keepSaved(ctx context.Context) error {
	tick := time.NewTicker(saveLogEndAfter)
	defer tick.Stop()
	for end := h.logEnd(); ; {
		select {
		case <-tick.C:
			if end == h.logEnd() && !h.n.mvcc.LoggedStored() {
				h.save()
			}
			end = h.logEnd()
		case <-h.unsaved:
			h.save()
		case <-ctx.Done():
			return nil
		}
	}
}

// save may fail: an older memory still protects, and a failing disk is noticed by the writes that need it.
func (h *history) save() {
	m, _ := h.view()
	b, err := json.Marshal(m)
	if err == nil {
		err = h.n.mvcc.SetLineage(b)
	}
	if err != nil {
		h.n.log.Debug("what was seen of the bucket is not saved", "error", err)
	}
}

func (h *history) view() (memory, *registry.MismatchError) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.memory, h.mismatch
}

// err returns the present mismatch, or nil.
func (h *history) err() error {
	if _, mismatch := h.view(); mismatch != nil {
		return mismatch
	}
	return nil
}

// kind returns the kind of the present mismatch, or "".
func (h *history) kind() registry.Mismatch {
	if _, mismatch := h.view(); mismatch != nil {
		return mismatch.Kind
	}
	return ""
}

// remember changes the memory, unless the bucket is in doubt: nothing is learned from a history that isn't ours.
func (h *history) remember(change func(*memory)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mismatch != nil {
		return
	}
	was := h.memory
	change(&h.memory)
	if h.memory.ID != was.ID {
		h.renumber()
	}
	if m := &h.memory; m.ClusterVersion != was.ClusterVersion || m.Checked != was.Checked || !slices.Equal(m.Members, was.Members) {
		signal(h.unsaved)
	}
}

// Seen implements registry.Witness. The epochs on the disk count, too: earlier versions kept no memory.
func (h *history) Seen() (registry.ClusterVersion, bool) {
	m, _ := h.view()
	es := h.n.mvcc.ElectionState()
	return m.Advance(registry.ClusterVersion{Epoch: max(es.Served, es.Tail.Epoch)}), hasHistory(es)
}

// Saw implements registry.Witness.
func (h *history) Saw(now registry.ClusterVersion) {
	blank := !hasHistory(h.n.mvcc.ElectionState())
	h.remember(func(m *memory) {
		if blank && m.ID != now.ID {
			*m = memory{}
		}
		m.ClusterVersion = m.Advance(now)
	})
}

// Contradicted implements registry.Witness.
func (h *history) Contradicted(mismatch *registry.MismatchError) { h.setMismatch(mismatch) }

// setMismatch records the outcome of a check, and wakes runRoles, which ends what the node may no longer do.
func (h *history) setMismatch(now *registry.MismatchError) {
	h.mu.Lock()
	was := h.mismatch
	h.mismatch = now
	h.mu.Unlock()
	switch {
	case now == nil && was == nil, now != nil && was != nil && *now == *was:
		return
	case now == nil:
		h.n.log.Info("the bucket agrees with this node's history again", "event", logevent.HistoryAgrees)
	default:
		h.n.log.Error("the bucket contradicts this node's history; no requests are served", "event", logevent.HistoryMismatch,
			"kind", now.Kind, "error", now)
		signal(h.n.unregistered) // the registration may be gone, too, and the rescue finds the nodes by it
	}
	h.n.state.update(func(*state) {})
}

// told takes an elector's word on cluster.json, and reports whether it may be of this node's history. An older version
// is no contradiction here: the elector may not have read the Primary's last write yet.
func (h *history) told(cs *pb.ClusterState) bool {
	if cs.ClusterId != h.n.o.ClusterID {
		return true // Node.learn refuses it, and says so
	}
	now := registry.ClusterVersion{ID: cs.HistoryId, Epoch: record.Epoch(cs.Epoch), Primary: cs.Primary.GetNodeId(), ElectorTerm: cs.Office, Seq: cs.Seq}
	seen, known := h.Seen()
	mismatch := registry.CompareVersions(seen, now)
	// An elector also begins a new term because its lock was deleted or put back, with the rest of the bucket.
	if known && (mismatch != nil || now.ElectorTerm != seen.ElectorTerm && now.ElectorTerm != 0 || h.kind() != "") {
		signal(h.doubted)
	}
	if known && mismatch != nil && mismatch.Kind == registry.MismatchOther {
		return false
	}
	h.Saw(now)
	if mismatch == nil && cs.Primary != nil && len(cs.Members) > 0 {
		ids := make([]string, len(cs.Members))
		for i, m := range cs.Members {
			ids[i] = m.NodeId
		}
		h.remember(func(m *memory) { m.Members = ids })
	}
	return true
}

// report is the history as electors and netsyctl are told it.
func (h *history) report() *pb.History {
	m, mismatch := h.view()
	if !hasHistory(h.n.mvcc.ElectionState()) {
		return &pb.History{}
	}
	r := &pb.History{Id: m.ID, Epoch: int64(m.Epoch), Office: m.ElectorTerm, Seq: m.Seq, Members: m.Members}
	if mismatch != nil {
		r.Mismatch, r.Detail = string(mismatch.Kind), mismatch.Detail
	}
	return r
}
