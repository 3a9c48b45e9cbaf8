package trust

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// A node's certificate follows its registration. Only the registration is written conditionally, so it alone can decide
// among processes with one name.

// registration is how a node recognises its own document in nodes/.
type registration struct {
	incarnation, peerURL string
	written              time.Time // the document's time when the certificate was last known to be in place
}

// standing is what nodes/ says of a process.
type standing int

const (
	noNode       standing = iota // it is an elector or an admin
	registered                   // as it was when its certificate was last in place
	deregistered                 // now or a short while ago, so the other nodes may have deleted its certificate
	displaced                    // another process is registered under its name
)

// returnWindow is for how long a node that has registered again counts as deregistered. A few polls would do, but the
// store's clock may be this far from ours.
const returnWindow = 15 * time.Minute

// standingOf compares a node's own registration with the document under its name, which is nil if there is none.
func standingOf(own registration, found *registry.Node, now time.Time) standing {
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

// standing returns the process's standing, and the time of the document that says so.
func (m *Member) standing(ctx context.Context) (_ standing, written time.Time, err error) {
	if m.own.incarnation == "" {
		return noNode, written, nil
	}
	found, err := m.readNode(ctx, m.Source.Identity().Name)
	if found != nil {
		written = found.Modified
	}
	return standingOf(m.own, found, time.Now()), written, err
}

// Registered tells the Member of a node how that node has registered. It is called between Publish and Run.
func (m *Member) Registered(incarnation, peerURL string) {
	m.own = registration{incarnation: incarnation, peerURL: peerURL}
}

// reclaim publishes the certificate of a node that has just registered again, if the object has changed since Publish.
// A namesake that lost the registration may have replaced it, and during a long start it may have been swept.
func (m *Member) reclaim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, written, err := m.standing(ctx)
	if err != nil || s == noNode || s == displaced {
		return err
	}
	own := m.dir.entry(m.key)
	info, err := m.dir.store.Stat(ctx, m.key)
	if errors.Is(err, objectstore.ErrNotFound) || err == nil && (!own.hasKeyOf(m.Source.Certificate()) || info.Version != own.Version) {
		err = m.Publish(ctx)
	}
	if err == nil {
		m.own.written = written
	}
	return err
}

// OwnsName reports whether a process that stops may delete the objects under its name. A node may not while another
// process is registered there, which would take the loss of its certificate for a revocation. ctx may have ended.
func (m *Member) OwnsName(ctx context.Context) bool {
	id := m.Source.Identity()
	if id.Role != identity.RolePeer {
		return true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	found, err := m.readNode(ctx, id.Name)
	return err == nil && standingOf(m.own, found, time.Now()) != displaced
}
