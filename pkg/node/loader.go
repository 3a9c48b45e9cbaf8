package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/node/catchup"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/record"
)

// loader brings the node's database to the end of the object log: once at the start, and then whenever a role needs that.
type loader struct {
	cfg    catchup.Config
	hub    *watch.Hub
	healer *resync.Healer
	state  *state
	log    hclog.Logger

	loadsAhead bool          // see mayLoadAhead
	preloaded  chan struct{} // closed once loadAhead has finished, and runRoles owns the database
	loading    atomic.Bool   // the database is catching up, with the object log or with the Primary
}

func newLoader(n *Node) loader {
	return loader{
		cfg: catchup.Config{
			Store: n.mvcc, Log: n.objectLog, Snapshots: n.snapshots, Limit: catchup.AnyEpoch, Logger: n.log.Named("loading"), Metrics: n.meters.loading,
		},
		hub: n.hub, healer: n.healer, state: n.state, log: n.log, preloaded: make(chan struct{}),
	}
}

var errNotLoaded = errors.New("node: the object log could not be loaded")

// catchUp loads the object log, for example when the Primary no longer has the records that the node lacks. It cancels
// watches that need revisions which a loaded snapshot has compacted.
func (l *loader) catchUp(ctx context.Context) error {
	l.loading.Store(true)
	defer l.loading.Store(false)
	end, err := catchup.CatchUp(ctx, l.cfg)
	l.healer.NoteLoad(err)
	l.hub.Compacted(l.cfg.Store.CompactRevision())
	if err != nil {
		return fmt.Errorf("%w: %w", errNotLoaded, err)
	}
	l.log.Info("loaded the object log", "event", logevent.LogLoaded, "revision", end.Last.Revision)
	return nil
}

// mayLoadAhead reports whether a starting node may load the object log before it knows the Primary. Its database must be
// empty, so that loading can't remove acknowledged records. An elector must also have led, because only then is the
// cluster's initial history complete.
func mayLoadAhead(tail record.Pos, c registry.Cluster) bool {
	return tail == record.Pos{} && c.ElectorTerm > 0
}

// loadAhead loads the object log into an empty database while the election waits for an old lock and old read leases to
// expire. runRoles doesn't touch the database meanwhile. A failure is harmless, because the node's first role loads
// whatever is missing.
func (l *loader) loadAhead(ctx context.Context) {
	defer l.state.wake() // wakes runRoles
	defer close(l.preloaded)
	if !l.loadsAhead {
		return
	}
	if err := l.catchUp(ctx); err != nil && ctx.Err() == nil {
		l.log.Warn("the object log couldn't be loaded ahead of an election", "event", logevent.LoadAheadFailed, "error", err)
	}
}

// isPreloaded reports whether loadAhead has finished.
func (l *loader) isPreloaded() bool {
	select {
	case <-l.preloaded:
		return true
	default:
		return false
	}
}
