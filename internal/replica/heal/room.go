package heal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/sleep"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// roomEvery is the pause between two attempts to make room. Each makes two requests to the bucket.
	roomEvery = 5 * time.Second
	// roomTimeout bounds one attempt.
	roomTimeout = 30 * time.Second
	// fullFor is how long the advice stands after the disk was last found full.
	fullFor = 10 * time.Second
)

// FullError ends a node whose database fills its disk. The database may be deleted if it still ends at Tail once the
// node has stopped.
type FullError struct{ Tail record.Pos }

func (e *FullError) Error() string {
	return fmt.Sprintf("the local copy fills its disk; the bucket has all of it, up to revision %d, and a new copy will be smaller", e.Tail.Revision)
}

func (h *Healer) keepRoom(ctx context.Context) {
	started := time.Now()
	for calm := (<-chan time.Time)(nil); ; {
		select {
		case <-ctx.Done():
			return
		case <-calm:
			h.advise("")
		case <-h.cfg.DiskFull:
			advice, err := h.makeRoom(ctx, time.Since(started))
			if err != nil {
				advice = "the node can't make room: " + err.Error()
			}
			h.advise(advice)
			calm = time.After(fullFor)
			_ = sleep.For(ctx, roomEvery) // the select sees the end of ctx
		}
	}
}

func (h *Healer) advise(advice string) {
	h.mu.Lock()
	h.advice = advice
	h.mu.Unlock()
	h.cfg.Advise(advice)
}

// makeRoom empties damaged files, or gives up the copy. If it may do neither, it returns advice for the operator.
func (h *Healer) makeRoom(ctx context.Context, running time.Duration) (advice string, err error) {
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	store := h.cfg.Store
	space, err := mvcc.SpaceOf(store.Dir())
	if err != nil {
		return "", err
	}
	s, needed, err := h.standing(ctx)
	switch {
	case err != nil:
		return "", err
	case len(space.Aside) > 0 && mayEmptyAside(s):
		return "", h.empty(space.Aside)
	case len(space.Aside) > 0:
		return "damaged files take up room, and may hold writes that the bucket lacks: move them to another disk: " +
			strings.Join(space.Aside, ", "), nil
	}
	snapshots, err := h.cfg.Snapshots.List(ctx)
	if err != nil {
		return "", err
	}
	p := prospect{free: space.Free, own: space.Database, needed: needed, tail: s.tail.Revision, running: running}
	if len(snapshots) > 0 {
		p.snapshot = snapshots[len(snapshots)-1].Revision
	}
	if why := cmp.Or(whyKeepCopy(s), whyNoUse(p)); why != "" {
		return "the local copy stays, because " + why, nil
	}
	h.cfg.GiveUp(&FullError{s.tail})
	return "", nil
}

// standing also returns the size of the Primary's data. It reads the tail first, so the other facts are newer.
func (h *Healer) standing(ctx context.Context) (s standing, needed int64, err error) {
	s = standing{self: h.cfg.Self, tail: h.cfg.Store.Tail()}
	_, s.logged, _ = h.cfg.Store.Logged()
	p := primaryAmong(h.cfg.Peers(ctx))
	if p == nil || (result{state: p.Copy.GetState()}).doubted() {
		return s, 0, nil
	}
	logged := p.Copy.GetLogged()
	s.primary = registry.NodeRef{NodeID: p.NodeId, Incarnation: p.Incarnation}
	s.primaryLogged = record.Pos{Epoch: record.Epoch(logged.GetEpoch()), Revision: record.Revision(logged.GetRevision())}
	s.cluster, err = h.cfg.Cluster(ctx)
	return s, p.Copy.GetBytesInUse(), err
}

// empty keeps the files' names, by which the store notices damage that comes back.
func (h *Healer) empty(paths []string) (err error) {
	for _, path := range paths {
		h.cfg.Logger.Warn("the disk is full; emptying a damaged file that the cluster doesn't need", "event", logevent.AsideEmptied, "path", path)
		err = errors.Join(err, os.Truncate(path, 0))
	}
	return err
}
