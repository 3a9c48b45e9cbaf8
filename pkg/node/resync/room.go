package resync

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

const (
	// roomEvery is the pause between two attempts to free disk space. Each attempt sends two requests to the bucket.
	roomEvery = 5 * time.Second
	// roomTimeout bounds one attempt.
	roomTimeout = 30 * time.Second
	// fullFor is how long the advice is shown after the disk was last found full.
	fullFor = 10 * time.Second
)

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
			h.advise(withReplaced(advice, h.cfg.Store.Dir()))
			calm = time.After(fullFor)
			_ = wait.For(ctx, roomEvery) // ignore the error, because the select statement also detects that ctx has ended
		}
	}
}

// withReplaced leads the advice with the data from before a restore, if dir has any. The node never deletes that data:
// a damaged bucket is a common reason for a restore, and the disk may then have the only copy of the later writes.
func withReplaced(advice, dir string) string {
	space, _ := disklog.SpaceOf(dir) // makeRoom has reported an unreadable directory
	if advice == "" || len(space.Replaced) == 0 {
		return advice
	}
	return "data from before a restore takes up room: delete or move " + strings.Join(space.Replaced, ", ") + "; " + advice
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
	space, err := disklog.SpaceOf(store.Dir())
	if err != nil {
		return "", err
	}
	primary := primaryAmong(h.cfg.peers(ctx))
	if len(space.Aside) > 0 {
		return h.emptyAside(ctx, primary, space.Aside)
	}
	if err := h.CheckRelease(ctx, Release{}); err != nil {
		return "the local copy stays, because " + err.Error(), nil
	}
	snapshots, err := h.cfg.Snapshots.List(ctx)
	if err != nil {
		return "", err
	}
	p := prospect{free: space.Free, own: space.Database, needed: primary.GetCopy().GetBytesInUse(), tail: store.Tail().Revision, running: running}
	if len(snapshots) > 0 {
		p.snapshot = snapshots[len(snapshots)-1].Revision
	}
	if why := whyNoUse(p); why != "" {
		return "the local copy stays, because " + why, nil
	}
	h.cfg.GiveUp(ErrFull)
	return "", nil
}

// emptyAside empties the damaged files if the cluster can do without them. primary may be nil.
func (h *Healer) emptyAside(ctx context.Context, primary *pb.NodeState, paths []string) (advice string, err error) {
	if primary != nil && !sumIn(primary).disputed {
		c, err := h.cfg.Cluster(ctx)
		if err != nil {
			return "", err
		}
		if mayEmptyAside(h.cfg.Self, registry.NodeRef{NodeID: primary.NodeId, Incarnation: primary.Incarnation}, &c) {
			return "", h.empty(paths)
		}
	}
	return "damaged files take up room, and may hold writes that the bucket lacks: move them to another disk: " + strings.Join(paths, ", "), nil
}

// empty truncates the files instead of deleting them, because the store uses their names to detect recurring damage.
func (h *Healer) empty(paths []string) (err error) {
	for _, path := range paths {
		h.cfg.Logger.Warn("the disk is full; emptying a damaged file that the cluster doesn't need", "event", logevent.AsideEmptied, "path", path)
		err = errors.Join(err, os.Truncate(path, 0))
	}
	return err
}
