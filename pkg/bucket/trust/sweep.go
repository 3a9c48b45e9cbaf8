package trust

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

const (
	// sweepAfter is the grace period for the certificate of an unregistered node. A live node that can reach the bucket
	// registers sooner.
	sweepAfter = time.Minute
	sweepEvery = 30 * time.Second // also ends a sweep, which the next one continues

	peerPrefix = Prefix + string(identity.RolePeer) + "/"
)

// abandoned reports whether a node's certificate may be deleted. The argument node is nil if the node has no document
// in nodes/. All times are by the store's clock.
func abandoned(published time.Time, node *registry.Node, now time.Time) bool {
	return now.Sub(published) > sweepAfter && (node == nil || (node.Gone && now.Sub(node.Modified) > sweepAfter))
}

// Sweep deletes the certificates left by killed processes of the same role. A server calls it after Publish,
// concurrently with Run. isMember reports whether the elector lists a node.
func (m *Member) Sweep(ctx context.Context, isMember func(name string) bool) {
	if m.isElector() {
		m.sweepElectors(ctx)
	} else {
		m.sweepNodes(ctx, isMember)
	}
}

// sweepNodes runs until ctx is cancelled. After its first listing, it makes no request as long as all known
// certificates belong to members.
func (m *Member) sweepNodes(ctx context.Context, isMember func(name string) bool) {
	suspect := func(key string) bool {
		name, ofNode := strings.CutPrefix(key, peerPrefix)
		return ofNode && key != m.key && !isMember(name)
	}
	var clock storeclock.Clock
	var listed []string // a node that died before this one started is known only from the listing
	for due := true; ; {
		known := slices.AppendSeq(slices.Clone(listed), maps.Keys(m.dir.all()))
		if due || slices.ContainsFunc(known, suspect) {
			var err error
			listed, err = m.sweep(ctx, suspect, &clock)
			due = err != nil
			if err != nil {
				m.dir.log.Debug("failed to delete the certificates of dead nodes", "error", err)
			}
		}
		if wait.For(ctx, sweepEvery) != nil {
			return
		}
	}
}

// sweep deletes the abandoned certificates among the suspects, and returns the keys that it has listed.
func (m *Member) sweep(ctx context.Context, suspect func(key string) bool, clock *storeclock.Clock) (listed []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, sweepEvery)
	defer cancel()
	var suspects []objectstore.Info
	err = objectstore.ListAll(ctx, m.dir.store, peerPrefix, "", func(o objectstore.Info) error {
		listed = append(listed, o.Key)
		clock.Saw(o.Modified)
		if suspect(o.Key) {
			suspects = append(suspects, o)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var g errgroup.Group
	g.SetLimit(parallelReads / 4) // leave the remaining capacity for handshakes
	for _, o := range suspects {
		g.Go(func() error { return m.deleteIfAbandoned(ctx, o, clock.ReachedByNow()) })
	}
	return listed, g.Wait()
}

func (m *Member) deleteIfAbandoned(ctx context.Context, o objectstore.Info, now time.Time) error {
	node, err := m.readNode(ctx, strings.TrimPrefix(o.Key, peerPrefix))
	if err != nil || !abandoned(o.Modified, node, now) {
		return err
	}
	if err := m.deleteVersion(ctx, o); err != nil {
		return err
	}
	m.dir.log.Info("deleted the certificate of a node that is gone", "event", logevent.TrustSwept, "key", o.Key)
	return nil
}
