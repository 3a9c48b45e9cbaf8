// Package witness notices when a node's bucket no longer holds the node's history: when the bucket was emptied, rolled
// back, or replaced by another cluster's. Package registry has the rules, and this package gathers their facts.
package witness

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// memory is the last known state of the bucket, which the node stores on its disk.
type memory struct {
	registry.Lineage
	Members []string `json:"members"`

	// Checked is where the object log ended at the last check. Checking only the newest chunk would prove little,
	// because a Primary keeps appending after a gap.
	Checked logPos `json:"checked"`
}

// logPos is a position in the object log, with the slot of the chunk that ends there.
type logPos struct {
	Slot record.Revision `json:"slot"`
	Pos  record.Pos      `json:"pos"`
}

// Node is what a Witness asks of its node.
type Node interface {
	// Term returns the node's term if it is the active Primary, and otherwise nil.
	Term() *primary.Term
	// HasLeader reports whether the node is the Primary or follows it.
	HasLeader() bool
	// Started reports whether the node has begun to serve its ports.
	Started() bool
	// InContact reports whether an elector has answered a heartbeat recently.
	InContact() bool
	// MismatchChanged is called when a mismatch is found, or ends.
	MismatchChanged(found bool)
	// Fail stops the node.
	Fail(error)
}

// Config configures a Witness. All fields are required.
type Config struct {
	Node      Node
	ClusterID string
	Store     *mvcc.Store
	Bucket    objectstore.Store
	Registry  *registry.Registry
	Log       *objectlog.Log
	CheckSeed func(disk registry.Lineage, isCache bool, doc registry.Document) error // see node.SeedCheck
	Timeout   time.Duration                                                          // for one check of the bucket
	Logger    hclog.Logger
}

// Witness remembers how far a node has seen its bucket advance, and compares the bucket with that memory.
//
// The memory holds the newest version of cluster.json that the node knows, and a position that the object log has reached.
// It advances with each state from an elector (ObserveElector), each read through a registry that reports here (Saw), and
// each check that passes. KeepSaved writes it to the node's disk, so that a restart forgets nothing.
//
// A check reads cluster.json, and sometimes looks for the chunks that the node knows to exist. Start makes the first
// check. Watch makes the others: regularly on a Primary, and on a replica only if it has lost its Primary or its elector,
// or an elector's state looks wrong. A bucket that doesn't answer proves nothing either way.
//
// A contradiction is a mismatch. While it lasts the memory stands still, so that the node learns nothing from a foreign
// history, and the node ends the roles that the mismatch forbids. A later check ends the mismatch once the bucket agrees again.
//
// All methods are safe for concurrent use.
type Witness struct {
	cfg Config

	moving   atomic.Bool   // cluster.json announces a move to another bucket
	unsaved  chan struct{} // signals that the field memory has changed; capacity 1
	checkNow chan struct{} // requests an immediate check of the bucket; capacity 1
	number   atomic.Uint64 // see ClusterNumber

	mu       sync.Mutex
	memory   memory
	mismatch *registry.MismatchError // nil while the bucket agrees with the history
	won      []logPos                // the chunks that this node has appended since the last check
}

// New returns a Witness that remembers nothing until Start.
func New(cfg Config) *Witness {
	return &Witness{cfg: cfg, unsaved: make(chan struct{}, 1), checkNow: make(chan struct{}, 1)}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// hasHistory reports whether a node has any state to protect. A node without such state accepts every bucket.
func hasHistory(m *memory, es disklog.ElectionState) bool {
	return m.HasJoined(es.Promised > 0, es.Tail.Revision > 0)
}

// HoldsOnlyCache reports whether the disk was seeded from the bucket before the node started, and the node has not met
// a cluster since. No cluster needs such a disk, whatever records it has.
func (w *Witness) HoldsOnlyCache() bool {
	m, _ := w.view()
	return !m.HasJoined(w.cfg.Store.ElectionState().Promised > 0, true)
}

// load reads the remembered state of the bucket from the disk.
func (w *Witness) load(ctx context.Context) error {
	defer w.renumber()
	data, err := w.cfg.Store.Lineage(ctx)
	es := w.cfg.Store.ElectionState()
	isEmpty := es.Promised == 0 && es.Tail.Revision == 0
	if err != nil || data == nil || isEmpty {
		return err
	}
	if err := json.Unmarshal(data, &w.memory); err != nil {
		return fmt.Errorf("%w: table lineage: %w", disklog.ErrCorrupt, err)
	}
	return nil
}

// ClusterNumber returns the cluster id for the headers of etcd's responses. It takes no lock.
func (w *Witness) ClusterNumber() uint64 { return w.number.Load() }

func (w *Witness) renumber() {
	w.number.Store(registry.ClusterNumber(w.cfg.ClusterID, w.memory.ID))
}

// saveLogEndAfter is the delay before the end of the log is saved. In a busy cluster the next write saves it sooner, at
// no extra cost.
const saveLogEndAfter = 2 * time.Second

// KeepSaved writes the remembered state to the disk after each change, until ctx ends. Every database write also stores
// where the object log ends, so an idle node makes an extra write to save that position. After a crash, the position is
// needed to repair a damaged last chunk.
func (w *Witness) KeepSaved(ctx context.Context) {
	tick := time.NewTicker(saveLogEndAfter)
	defer tick.Stop()
	for end := w.logEnd(); ; {
		select {
		case <-tick.C:
			if end == w.logEnd() && !w.cfg.Store.LoggedStored() {
				w.save()
			}
			end = w.logEnd()
		case <-w.unsaved:
			w.save()
		case <-ctx.Done():
			return
		}
	}
}

// save writes the remembered state to the disk. It only logs errors, because the previously saved state still gives
// protection, and other writes will detect a failing disk.
func (w *Witness) save() {
	m, _ := w.view()
	data, err := json.Marshal(m)
	if err == nil {
		err = w.cfg.Store.SetLineage(data)
	}
	if err != nil {
		w.cfg.Logger.Debug("could not save the last seen state of the bucket", "error", err)
	}
}

func (w *Witness) view() (memory, *registry.MismatchError) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.memory, w.mismatch
}

// Mismatch returns how the bucket contradicts the node's history, or nil.
func (w *Witness) Mismatch() *registry.MismatchError {
	_, mismatch := w.view()
	return mismatch
}

// Err is Mismatch as an error.
func (w *Witness) Err() error {
	if _, mismatch := w.view(); mismatch != nil {
		return mismatch
	}
	return nil
}

// Kind returns the kind of the current mismatch, or "".
func (w *Witness) Kind() registry.Mismatch {
	if _, mismatch := w.view(); mismatch != nil {
		return mismatch.Kind
	}
	return ""
}

// remember calls the given function to update the remembered state. It does nothing during a mismatch, so that the node
// learns nothing from a foreign history.
func (w *Witness) remember(change func(*memory)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mismatch != nil {
		return
	}
	was := w.memory
	change(&w.memory)
	if w.memory.ID != was.ID {
		w.renumber()
	}
	if m := &w.memory; m.ClusterVersion != was.ClusterVersion || m.Checked != was.Checked || !slices.Equal(m.Members, was.Members) {
		signal(w.unsaved)
	}
}

// Seen implements registry.Witness. It also takes the epochs in the store into account, because earlier versions did
// not save the state of the bucket.
func (w *Witness) Seen() (registry.ClusterVersion, bool) {
	m, _ := w.view()
	es := w.cfg.Store.ElectionState()
	return m.Advance(registry.ClusterVersion{Epoch: max(es.Served, es.Tail.Epoch)}), hasHistory(&m, es)
}

// Saw implements registry.Witness.
func (w *Witness) Saw(now registry.ClusterVersion) {
	es := w.cfg.Store.ElectionState()
	w.remember(func(m *memory) {
		if !hasHistory(m, es) && m.ID != now.ID {
			*m = memory{}
		}
		m.ClusterVersion = m.Advance(now)
	})
}

// Contradicted implements registry.Witness.
func (w *Witness) Contradicted(mismatch *registry.MismatchError) { w.setMismatch(mismatch) }

// setMismatch records the result of a check. It tells the node of any change.
func (w *Witness) setMismatch(now *registry.MismatchError) {
	w.mu.Lock()
	was := w.mismatch
	w.mismatch = now
	w.mu.Unlock()
	switch {
	case now == nil && was == nil, now != nil && was != nil && *now == *was:
		return
	case now == nil:
		w.cfg.Logger.Info("the bucket agrees with this node's history again", "event", logevent.HistoryAgrees)
	default:
		w.cfg.Logger.Error("the bucket contradicts this node's history; no requests are served. "+
			"If you meant to begin another cluster, give the node another --data-dir", "event", logevent.HistoryMismatch,
			"kind", now.Kind, "error", now)
	}
	w.cfg.Node.MismatchChanged(now != nil)
}

// ObserveElector records an elector's view of cluster.json. It returns false if that belongs to another history. An
// older version is no mismatch here, because the elector may not have read the Primary's last write yet.
func (w *Witness) ObserveElector(cs *pb.ClusterState) bool {
	if cs.ClusterId != w.cfg.ClusterID {
		return true // the node rejects the state of another cluster, and logs an error
	}
	now := registry.ClusterVersion{ID: cs.HistoryId, Epoch: record.Epoch(cs.Epoch), Primary: cs.Primary.GetNodeId(), ElectorTerm: cs.Office, Seq: cs.Seq}
	seen, known := w.Seen()
	mismatch := registry.CompareVersions(seen, now)
	// A new elector term may mean that the lock was deleted or rolled back with the rest of the bucket.
	if known && (mismatch != nil || (now.ElectorTerm != seen.ElectorTerm && now.ElectorTerm != 0) || w.Kind() != "") {
		signal(w.checkNow)
	}
	if known && mismatch != nil && mismatch.Kind == registry.MismatchOther {
		return false
	}
	w.Saw(now)
	if mismatch == nil && cs.Primary != nil && len(cs.Members) > 0 {
		ids := make([]string, len(cs.Members))
		for i, m := range cs.Members {
			ids[i] = m.NodeId
		}
		w.remember(func(m *memory) { m.Members = ids })
	}
	return true
}

// Report describes the node's history for electors and netsyctl.
func (w *Witness) Report() *pb.History {
	m, mismatch := w.view()
	if !hasHistory(&m, w.cfg.Store.ElectionState()) {
		return &pb.History{}
	}
	r := &pb.History{Id: m.ID, Epoch: int64(m.Epoch), Office: m.ElectorTerm, Seq: m.Seq, Members: m.Members}
	if mismatch != nil {
		r.Mismatch, r.Detail = string(mismatch.Kind), mismatch.Detail
	}
	return r
}
