// Package resync decides what may happen to a node's copy: when it is replaced by a new one from the bucket, when the bucket
// may be repaired from it, and when its disk may be deleted. DESIGN.md explains it.
package resync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// These are the states of a copy, as reported in peerpb.Copy. The state is empty until the copy has been compared.
const (
	Agrees    = "agrees"    // the copy matches the other nodes or the bucket
	Disputed  = "disputed"  // another node's checksum differs, and the bucket has not resolved that yet
	Different = "different" // the copy differs from the bucket
	Full      = "full"      // the disk has no room
)

// These errors are the reasons why a node discards a copy that it can still read. The copy is deleted only if
// CheckRelease allows that after the node has stopped.
var (
	ErrFull      = errors.New("the local copy fills its disk, and a new copy will be smaller")
	ErrDifferent = fmt.Errorf("%w: this copy differs from the bucket and from another node", disklog.ErrCorrupt)
)

// Config connects a Healer to its node. All fields are required.
type Config struct {
	ClusterID string
	Self      registry.NodeRef
	Store     *mvcc.Store
	Bucket    objectstore.Store
	Snapshots *snapshot.Store
	Logger    hclog.Logger
	Large     int64 // a copy of more bytes is audited; 0 selects the default

	// Mismatch returns how the bucket contradicts the node's history, or nil.
	Mismatch func() error
	// HoldsOnlyCache reports whether the node has only records from the bucket, and has never belonged to a cluster.
	HoldsOnlyCache func() bool
	// Cluster reads cluster.json. It fails while there is a mismatch.
	Cluster func(context.Context) (registry.Cluster, error)
	// Ask returns the states of the other nodes that answer the request in time.
	Ask func(context.Context, *pb.GetNodeStateRequest, time.Duration) []*pb.NodeState
	// Members returns the number of registered nodes, including this one, or 0 if that is not known.
	Members func() int
	// SuspectBucket asks for a check of the bucket's objects, because a node could not read them.
	SuspectBucket func()
	// Leads reports whether this node is the active Primary.
	Leads func() bool
	// DiskFull receives a value each time that the node finds its disk full.
	DiskFull <-chan struct{}
	// Advise receives the reason why a node with a full disk doesn't reload, and "" once the disk has space again.
	Advise func(string)
	// GiveUp stops the node with ErrFull or ErrDifferent.
	GiveUp func(error)
}

// askTimeout bounds a request to a peer that involves no checksum.
const askTimeout = time.Second

func (c *Config) peers(ctx context.Context) []*pb.NodeState {
	return c.Ask(ctx, &pb.GetNodeStateRequest{}, askTimeout)
}

// Healer decides whether a node's database, its copy of the history, is good, and whether the cluster needs it.
//
// Run compares a checksum of the copy with the other nodes' checksums. If they differ, the copy is disputed, and the
// bucket's history is the judge. The Healer gives the copy up only if the bucket and a healthy peer both contradict it.
// The node then stops, and its next start loads a new copy. Run does the same for a copy that has outgrown its disk, if
// a new one would fit.
//
// The other methods answer the node's questions. Vouch says whether the bucket may be repaired from this copy.
// CheckRelease says whether the disk may be deleted, because a good copy remains on a peer or in the bucket.
// When in doubt, the Healer keeps every copy.
type Healer struct {
	cfg        Config
	loadFailed atomic.Bool
	knownEnd   atomic.Pointer[objectlog.LogEnd] // see logEnd
	audit      atomic.Pointer[audit]

	mu     sync.Mutex
	result result
	advice string // empty unless the disk is full
}

// New returns a Healer that does nothing until Run.
func New(cfg Config) *Healer { return &Healer{cfg: cfg} }

// Run compares the copy and handles a full disk, until ctx ends.
func (h *Healer) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { h.keepComparing(ctx) })
	wg.Go(func() { h.keepRoom(ctx) })
	wg.Go(func() { h.keepAuditing(ctx) })
	wg.Wait()
}

// Doubted reports whether the copy is disputed.
func (h *Healer) Doubted() bool { return h.cfg.Store.Disputed().IsSet() }

// MetDamage reports whether a load has failed on a missing or damaged object.
func MetDamage(err error) bool {
	return (objectlog.Damaged(err) || errors.As(err, new(*objectlog.ChainError))) && !errors.Is(err, datafile.ErrUnsupported)
}

// LoadFailed reports whether a load has failed on a damaged object, and none has succeeded since.
func (h *Healer) LoadFailed() bool { return h.loadFailed.Load() }

// NoteLoad records the result of catching up with the bucket. If that failed on a damaged object, this node and the
// peers that have the data check the bucket.
func (h *Healer) NoteLoad(err error) {
	switch {
	case err == nil:
		h.loadFailed.Store(false)
	case MetDamage(err):
		h.loadFailed.Store(true)
		h.cfg.SuspectBucket()
	}
}

// Report describes the copy to other nodes and to netsyctl.
func (h *Healer) Report() *pb.Copy {
	h.mu.Lock()
	defer h.mu.Unlock()
	store, r := h.cfg.Store, h.result
	_, logged, _ := store.Logged()
	c := &pb.Copy{
		State: r.state, Detail: r.detail, Revision: int64(r.revision), Sum: r.sum,
		Logged:     &pb.Pos{Epoch: int64(logged.Epoch), Revision: int64(logged.Revision)},
		BytesInUse: store.HistorySize(), SetAsideCommitted: store.CommittedSetAside(),
		Unconfirmed: store.Unconfirmed().IsSet(), LoadFailed: h.loadFailed.Load(),
	}
	if !r.matched.IsZero() {
		c.ComparedUnixNano = r.matched.UnixNano()
	}
	switch doubted := h.Doubted(); {
	case doubted && r.state != Disputed && r.state != Different:
		c.State, c.Detail = Disputed, "another copy has differed from this one, and the next comparison is pending"
	case !doubted && h.advice != "":
		c.State, c.Detail = Full, h.advice
	}
	c.Detail = strings.ToValidUTF8(c.Detail, "\uFFFD")
	return c
}

func healthy(s *pb.NodeState) bool {
	return s.Health == pb.Health_HEALTH_HEALTHY && !s.Leaving
}

// primaryAmong returns the healthy, active Primary of the latest epoch, or nil.
func primaryAmong(peers []*pb.NodeState) (primary *pb.NodeState) {
	for _, p := range peers {
		if healthy(p) && p.PrimaryState == pb.PrimaryState_PRIMARY_STATE_ACTIVE && p.ServedEpoch >= primary.GetServedEpoch() {
			primary = p
		}
	}
	return primary
}

// ErrReload means that a node has given up its local copy. Its next start loads a new one from the bucket.
var ErrReload = errors.New("the next start loads a new copy from the bucket")
