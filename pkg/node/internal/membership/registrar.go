package membership

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

const (
	// registerRetry is the pause between attempts to register while object storage is unavailable.
	registerRetry = time.Second

	// noContactFor is how long a node goes without contact to an elector before it checks its registration. An elector
	// that couldn't reach it may have deregistered it.
	noContactFor = 15 * time.Second

	// answerTimeout bounds a request for another node's state. A live node answers within milliseconds, and a dead
	// machine would otherwise delay each start.
	answerTimeout = time.Second
)

// Registrar keeps one process registered as a node, in nodes/{id}.json.
//
// Register writes the registration when the node starts. Two things can undo it: an elector deregisters a node that it
// can't reach, and another process may start under the same id. Run repairs the first, and settles the second by letting
// one of the two processes exit. While an elector answers and names this process, Run makes no request to the bucket.
type Registrar struct {
	cfg     Config
	members *Members           // nil without Config.Membership
	disk    *mvcc.Store        // set by Register
	others  *registry.NodeList // used only by Run
	doubted chan struct{}      // signals that the registration may be gone; capacity 1
}

// NewRegistrar returns the Registrar of a node that has not registered yet.
func NewRegistrar(cfg Config) *Registrar {
	g := &Registrar{cfg: cfg, others: cfg.Registry.NewNodeList(), doubted: make(chan struct{}, 1)}
	if m := cfg.Membership; m != nil {
		g.cfg.Self.Member = &registry.Member{Name: m.Name, PeerURLs: m.PeerURLs, TokenHash: m.TokenHash}
		g.members = newMembers(&g.cfg)
	}
	return g
}

// Members returns the server of etcd's member calls, or nil if the node has none.
func (g *Registrar) Members() *Members { return g.members }

// Doubt makes Run consider a check of the registration at once.
func (g *Registrar) Doubt() {
	select {
	case g.doubted <- struct{}{}:
	default:
	}
}

func (g *Registrar) registration() registry.Node {
	self := g.cfg.Self
	self.Incarnation, self.StartCount, self.HasKey = g.disk.Incarnation(), g.disk.StartCount(), g.cfg.Registry.HasKey()
	return self
}

// Register registers a starting node with the disk that it has opened, and retries transient errors. It must not be
// called once the node runs.
func (g *Registrar) Register(ctx context.Context, st *mvcc.Store) error {
	g.disk = st
	register := g.cfg.Registry.RegisterNode
	if g.members != nil {
		register = g.members.register
	}
	for {
		err := register(ctx, g.registration())
		if !errors.Is(err, registry.ErrUnknownOutcome) && !objectstore.Retryable(err) {
			return err
		}
		g.cfg.Logger.Warn("registering again", "event", logevent.RegisterRetry, "error", err)
		if wait.For(ctx, registerRetry) != nil {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// Deregister marks the node as gone, unless another process has registered since. It only logs a failure.
func (g *Registrar) Deregister(ctx context.Context) {
	self, err := g.cfg.Registry.Node(ctx, g.cfg.Self.NodeID)
	if err == nil && !self.Gone && self.StartID == g.cfg.Registry.StartID() {
		err = g.cfg.Registry.Deregister(ctx, self)
	}
	if err != nil {
		g.cfg.Logger.Debug("the node stays registered", "error", err)
	}
}

// Run checks the registration when an elector reports another process under this id, when no elector is in
// contact, and while the bucket contradicts the node's history. It returns when ctx ends.
func (g *Registrar) Run(ctx context.Context) {
	tick := time.NewTicker(noContactFor)
	defer tick.Stop()
	seen := g.cfg.Registry.StartID() // start id of the process that was last found registered
	for {
		changed := g.cfg.Node.Changed()
		if id := g.registered(); id != "" && id != seen {
			if g.checkRegistration(ctx) == nil {
				seen = id
				continue
			}
		} else {
			select {
			case <-ctx.Done():
				return
			case <-changed:
				continue
			case <-g.doubted:
			case <-tick.C:
			}
			if (!g.lostElectors() && !g.cfg.Node.Mismatched()) || g.checkRegistration(ctx) == nil {
				continue
			}
		}
		if wait.For(ctx, registerRetry) != nil {
			return
		}
	}
}

// lostElectors reports whether no elector has answered for so long that one may have deregistered the node.
func (g *Registrar) lostElectors() bool {
	since, _ := g.cfg.Node.Contact()
	return since >= noContactFor
}

// registered returns the start id that the elector last reported for this node's id, or "".
func (g *Registrar) registered() string {
	cs := g.cfg.Node.ClusterState()
	for _, m := range cs.Members {
		if m.NodeId == g.cfg.Self.NodeID {
			return m.StartId
		}
	}
	return ""
}

// checkRegistration ensures that this process is registered, or stops the node if another process has taken over its
// id. After an error the caller should retry soon.
func (g *Registrar) checkRegistration(ctx context.Context) error {
	if g.members != nil && errors.Is(g.members.CheckRemoved(ctx), registry.ErrMemberRemoved) {
		return nil
	}
	self := g.registration()
	err := g.cfg.Registry.KeepNode(ctx, self)
	if displaced, ok := errors.AsType[*registry.DisplacedError](err); ok {
		err = g.resolveDuplicateID(ctx, self, displaced)
	} else if err == nil && g.lostElectors() {
		if claim := g.claimed(ctx); claim != nil {
			g.cfg.Node.Fail(claim)
		}
	}
	if err != nil && ctx.Err() == nil {
		g.cfg.Logger.Warn("this node's registration can't be checked", "event", logevent.RegisterRetry, "error", err)
	}
	return err
}
