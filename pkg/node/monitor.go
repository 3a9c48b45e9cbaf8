package node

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
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/resync"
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

// bucketMonitor remembers the bucket's state, checks that the bucket still holds the node's history, and repairs
// damaged objects. It implements registry.Witness, and package registry defines the rules.
type bucketMonitor struct {
	clusterID, nodeID string
	bucket            objectstore.Store
	registry          *registry.Registry
	objectLog         *objectlog.Log
	state             *state
	log               hclog.Logger
	scrubMetrics      *scrub.Metrics
	checkSeed         SeedCheck
	keyring           Keyring

	// Set once the data directory is open.
	mvcc   *mvcc.Store
	healer *resync.Healer

	recentContact func() bool   // reports whether an elector is in contact
	fail          func(error)   // stops the node
	unregistered  chan struct{} // signalled when the node's registration may be gone

	moving    atomic.Bool   // cluster.json announces a move to another bucket
	unsaved   chan struct{} // signals that the field memory has changed; capacity 1
	checkNow  chan struct{} // requests an immediate check of the bucket; capacity 1
	suspected chan struct{} // signals that a node has failed to read the bucket's objects; capacity 1
	number    atomic.Uint64 // the cluster id for response headers, readable without mu

	mu       sync.Mutex
	memory   memory
	mismatch *registry.MismatchError // nil while the bucket agrees with the history
	won      []logPos                // the chunks that this node has appended since the last check
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// hasHistory reports whether a node has any state to protect. A node without such state accepts every bucket.
func hasHistory(m *memory, es mvcc.ElectionState) bool {
	return m.HasJoined(es.Promised > 0, es.Tail.Revision > 0)
}

// holdsOnlyCache reports whether the disk was seeded from the bucket before the node started, and the node has not met
// a cluster since. No cluster needs such a disk, whatever records it has.
func (b *bucketMonitor) holdsOnlyCache() bool {
	m, _ := b.view()
	return !m.HasJoined(b.mvcc.ElectionState().Promised > 0, true)
}

// load reads the remembered state of the bucket from the disk.
func (b *bucketMonitor) load(ctx context.Context) error {
	defer b.renumber()
	data, err := b.mvcc.Lineage(ctx)
	es := b.mvcc.ElectionState()
	isEmpty := es.Promised == 0 && es.Tail.Revision == 0
	if err != nil || data == nil || isEmpty {
		return err
	}
	if err := json.Unmarshal(data, &b.memory); err != nil {
		return fmt.Errorf("%w: table lineage: %w", mvcc.ErrCorrupt, err)
	}
	return nil
}

func (b *bucketMonitor) renumber() {
	b.number.Store(registry.ClusterNumber(b.clusterID, b.memory.ID))
}

// saveLogEndAfter is the delay before the end of the log is saved. In a busy cluster the next write saves it sooner, at
// no extra cost.
const saveLogEndAfter = 2 * time.Second

// keepSaved writes the remembered state to the disk after each change, until ctx ends. Every database write also stores
// where the object log ends, so an idle node makes an extra write to save that position. After a crash, the position is
// needed to repair a damaged last chunk.
func (b *bucketMonitor) keepSaved(ctx context.Context) {
	tick := time.NewTicker(saveLogEndAfter)
	defer tick.Stop()
	for end := b.logEnd(); ; {
		select {
		case <-tick.C:
			if end == b.logEnd() && !b.mvcc.LoggedStored() {
				b.save()
			}
			end = b.logEnd()
		case <-b.unsaved:
			b.save()
		case <-ctx.Done():
			return
		}
	}
}

// save writes the remembered state to the disk. It only logs errors, because the previously saved state still gives
// protection, and other writes will detect a failing disk.
func (b *bucketMonitor) save() {
	m, _ := b.view()
	data, err := json.Marshal(m)
	if err == nil {
		err = b.mvcc.SetLineage(data)
	}
	if err != nil {
		b.log.Debug("could not save the last seen state of the bucket", "error", err)
	}
}

func (b *bucketMonitor) view() (memory, *registry.MismatchError) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.memory, b.mismatch
}

// err returns the current mismatch, or nil.
func (b *bucketMonitor) err() error {
	if _, mismatch := b.view(); mismatch != nil {
		return mismatch
	}
	return nil
}

// kind returns the kind of the current mismatch, or "".
func (b *bucketMonitor) kind() registry.Mismatch {
	if _, mismatch := b.view(); mismatch != nil {
		return mismatch.Kind
	}
	return ""
}

// remember calls the given function to update the remembered state. It does nothing during a mismatch, so that the node
// learns nothing from a foreign history.
func (b *bucketMonitor) remember(change func(*memory)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mismatch != nil {
		return
	}
	was := b.memory
	change(&b.memory)
	if b.memory.ID != was.ID {
		b.renumber()
	}
	if m := &b.memory; m.ClusterVersion != was.ClusterVersion || m.Checked != was.Checked || !slices.Equal(m.Members, was.Members) {
		signal(b.unsaved)
	}
}

// Seen implements registry.Witness. It also takes the epochs in the store into account, because earlier versions did
// not save the state of the bucket.
func (b *bucketMonitor) Seen() (registry.ClusterVersion, bool) {
	m, _ := b.view()
	es := b.mvcc.ElectionState()
	return m.Advance(registry.ClusterVersion{Epoch: max(es.Served, es.Tail.Epoch)}), hasHistory(&m, es)
}

// Saw implements registry.Witness.
func (b *bucketMonitor) Saw(now registry.ClusterVersion) {
	es := b.mvcc.ElectionState()
	b.remember(func(m *memory) {
		if !hasHistory(m, es) && m.ID != now.ID {
			*m = memory{}
		}
		m.ClusterVersion = m.Advance(now)
	})
}

// Contradicted implements registry.Witness.
func (b *bucketMonitor) Contradicted(mismatch *registry.MismatchError) { b.setMismatch(mismatch) }

// setMismatch records the result of a check. It wakes runRoles, which ends any role that the mismatch forbids.
func (b *bucketMonitor) setMismatch(now *registry.MismatchError) {
	b.mu.Lock()
	was := b.mismatch
	b.mismatch = now
	b.mu.Unlock()
	switch {
	case now == nil && was == nil, now != nil && was != nil && *now == *was:
		return
	case now == nil:
		b.log.Info("the bucket agrees with this node's history again", "event", logevent.HistoryAgrees)
	default:
		b.log.Error("the bucket contradicts this node's history; no requests are served. "+
			"If you meant to begin another cluster, give the node another --data-dir", "event", logevent.HistoryMismatch,
			"kind", now.Kind, "error", now)
		signal(b.unregistered) // the node's registration may be lost too, and a rescue needs the registration to find the node
	}
	b.state.update(func(*state) {})
}

// observeElector records an elector's view of cluster.json. It returns false if that belongs to another history. An
// older version is no mismatch here, because the elector may not have read the Primary's last write yet.
func (b *bucketMonitor) observeElector(cs *pb.ClusterState) bool {
	if cs.ClusterId != b.clusterID {
		return true // Node.learn rejects the state of another cluster, and logs an error
	}
	now := registry.ClusterVersion{ID: cs.HistoryId, Epoch: record.Epoch(cs.Epoch), Primary: cs.Primary.GetNodeId(), ElectorTerm: cs.Office, Seq: cs.Seq}
	seen, known := b.Seen()
	mismatch := registry.CompareVersions(seen, now)
	// A new elector term may mean that the lock was deleted or rolled back with the rest of the bucket.
	if known && (mismatch != nil || (now.ElectorTerm != seen.ElectorTerm && now.ElectorTerm != 0) || b.kind() != "") {
		signal(b.checkNow)
	}
	if known && mismatch != nil && mismatch.Kind == registry.MismatchOther {
		return false
	}
	b.Saw(now)
	if mismatch == nil && cs.Primary != nil && len(cs.Members) > 0 {
		ids := make([]string, len(cs.Members))
		for i, m := range cs.Members {
			ids[i] = m.NodeId
		}
		b.remember(func(m *memory) { m.Members = ids })
	}
	return true
}

// report describes the node's history for electors and netsyctl.
func (b *bucketMonitor) report() *pb.History {
	m, mismatch := b.view()
	if !hasHistory(&m, b.mvcc.ElectionState()) {
		return &pb.History{}
	}
	r := &pb.History{Id: m.ID, Epoch: int64(m.Epoch), Office: m.ElectorTerm, Seq: m.Seq, Members: m.Members}
	if mismatch != nil {
		r.Mismatch, r.Detail = string(mismatch.Kind), mismatch.Detail
	}
	return r
}
