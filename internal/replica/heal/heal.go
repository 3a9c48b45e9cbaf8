// Package heal decides when a node gives up its local copy and loads a new one from the bucket: because the copy
// differs from the other nodes' copies, or because it fills the disk. DESIGN.md explains it.
package heal

import (
	"context"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// The states of a copy, as in peerpb.Copy. A copy that has not been compared yet has none.
const (
	Agrees    = "agrees"    // with the other nodes, or with the bucket
	Disputed  = "disputed"  // another node has another sum, and the bucket has not decided yet
	Different = "different" // from the bucket
	Full      = "full"      // the disk has no room
)

// Config gives a Healer the parts of its node. All are required.
type Config struct {
	Self      registry.NodeRef
	Store     *mvcc.Store
	Bucket    objectstore.Store
	Snapshots *snapshot.Store
	Logger    hclog.Logger

	// Cluster reads cluster.json. It fails while the bucket contradicts the node's history.
	Cluster func(context.Context) (registry.Cluster, error)
	// Peers returns the states of the other nodes that answer.
	Peers func(context.Context) []*pb.NodeState
	// Leads reports whether this node is the active Primary.
	Leads func() bool
	// DiskFull receives a value each time that the node finds its disk full.
	DiskFull <-chan struct{}
	// Advise is told why a full node doesn't reload, and "" when the disk has room again.
	Advise func(string)
	// GiveUp ends the node, with a *FullError or an error that wraps mvcc.ErrCorrupt.
	GiveUp func(error)
}

// Healer watches over one node's copy.
type Healer struct {
	cfg Config

	mu     sync.Mutex
	result result
	advice string // empty unless the disk is full
}

// New returns a Healer that does nothing until Run.
func New(cfg Config) *Healer { return &Healer{cfg: cfg} }

// Run works until ctx ends.
func (h *Healer) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { h.keepComparing(ctx) })
	wg.Go(func() { h.keepRoom(ctx) })
	wg.Wait()
}

// Doubted reports whether the copy may be wrong, so that nothing should be mended from it.
func (h *Healer) Doubted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.result.doubted()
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
	}
	if !r.matched.IsZero() {
		c.ComparedUnixNano = r.matched.UnixNano()
	}
	if h.advice != "" && !r.doubted() {
		c.State, c.Detail = Full, h.advice
	}
	c.Detail = strings.ToValidUTF8(c.Detail, "\uFFFD")
	return c
}

func healthy(s *pb.NodeState) bool { return s.Health == pb.Health_HEALTH_HEALTHY && !s.Leaving }

// primaryAmong returns the healthy, active Primary of the latest epoch, or nil.
func primaryAmong(peers []*pb.NodeState) (primary *pb.NodeState) {
	for _, p := range peers {
		if healthy(p) && p.PrimaryState == pb.PrimaryState_PRIMARY_STATE_ACTIVE && p.ServedEpoch >= primary.GetServedEpoch() {
			primary = p
		}
	}
	return primary
}
