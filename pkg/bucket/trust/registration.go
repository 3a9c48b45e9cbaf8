package trust

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// When several processes have the same node id, the registration decides which keeps its certificate, because only the
// registration is written conditionally.

// registration holds the fields by which a node recognizes its own document in nodes/.
type registration struct {
	incarnation, peerURL string
	written              time.Time // the document's modification time when the certificate was last known to be published
}

// registrationState describes a process's document in nodes/.
type registrationState int

const (
	noNode       registrationState = iota // the process is an elector or an admin
	registered                            // the document is unchanged since the certificate was last known to be published
	deregistered                          // the node is, or recently was, deregistered, so other nodes may have deleted its certificate
	displaced                             // another process is registered under this node's name
)

// returnWindow is how long a node still counts as deregistered after it has registered again. A few polls would be
// enough, but the store's clock may differ from ours by this much.
const returnWindow = 15 * time.Minute

// registrationStateOf compares a node's own registration with the document under its name, which may be nil.
func registrationStateOf(own registration, found *registry.Node, now time.Time) registrationState {
	switch {
	case found == nil || found.Gone:
		return deregistered
	case found.Incarnation != own.incarnation || !slices.Contains(found.PeerURLs, own.peerURL):
		return displaced
	case !found.Modified.Equal(own.written) && now.Sub(found.Modified) < returnWindow:
		return deregistered
	}
	return registered
}

// readNode returns a node's document, or nil if there is none.
func (m *Member) readNode(ctx context.Context, name string) (*registry.Node, error) {
	n, err := registry.New(m.dir.store, m.dir.clusterID).Node(ctx, name)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	return &n, err
}

// registrationState reads the process's registration, and returns its state and modification time.
func (m *Member) registrationState(ctx context.Context) (_ registrationState, written time.Time, err error) {
	if m.own.incarnation == "" {
		return noNode, written, nil
	}
	found, err := m.readNode(ctx, m.Source.Identity().Name)
	if found != nil {
		written = found.Modified
	}
	return registrationStateOf(m.own, found, time.Now()), written, err
}

// Registered records the registration of the Member's node. Call it between Publish and Run.
func (m *Member) Registered(incarnation, peerURL string) {
	m.own = registration{incarnation: incarnation, peerURL: peerURL}
}

// reclaim republishes a newly registered node's certificate if the object has changed since Publish. A duplicate
// process that lost the registration may have overwritten it, or it may have been swept during a slow startup.
func (m *Member) reclaim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, written, err := m.registrationState(ctx)
	if err != nil || s == noNode || s == displaced {
		return err
	}
	own := m.dir.entry(m.key)
	info, err := m.dir.store.Stat(ctx, m.key)
	if errors.Is(err, objectstore.ErrNotFound) || (err == nil && (!own.hasKeyOf(m.Source.Certificate()) || info.Version != own.Version)) {
		err = m.Publish(ctx)
	}
	if err == nil {
		m.own.written = written
	}
	return err
}

// OwnsName reports whether a stopping process may delete the objects under its name. It returns false if another node
// is registered under that name, because that node would treat the deletion as a revocation. ctx may already be
// cancelled.
func (m *Member) OwnsName(ctx context.Context) bool {
	id := m.Source.Identity()
	if id.Role != identity.RolePeer {
		return true
	}
	ctx, cancel := presence.Leaving(ctx)
	defer cancel()
	found, err := m.readNode(ctx, id.Name)
	return err == nil && registrationStateOf(m.own, found, time.Now()) != displaced
}
