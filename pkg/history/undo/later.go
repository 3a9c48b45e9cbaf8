package undo

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// Later is the last version of a deleted key, which a plan leaves out because it was written after the plan's moment.
type Later struct {
	query.Name
	Change   query.Change    `json:"change"` // Created if the key is not restored, Changed if an older version is restored
	Revision record.Revision `json:"revision"`
	Time     time.Time       `json:"time,omitzero"`
	CatchUp  bool            `json:"catch_up,omitempty"` // see replay.Point
}

// Point returns the version's place in the history.
func (l Later) Point() replay.Point {
	return replay.Point{Revision: l.Revision, Time: l.Time, CatchUp: l.CatchUp}
}

type laterVersion struct {
	at      replay.Point
	kube    kube.Key
	sum     [sha256.Size]byte
	deleted bool
}

// checkLater finds the keys that were written after the state's moment and then deleted.
func (p *Plan) checkLater(ctx context.Context) error {
	if p.state.origin != fromMoment {
		return nil
	}
	versions, err := p.state.laterVersions(ctx)
	if errors.Is(err, replay.ErrGap) || errors.Is(err, replay.ErrUnreachable) {
		p.warn("writes after that moment are not restored, and can't be listed because the bucket no longer has every change")
		return nil
	} else if err != nil {
		return err
	}
	maps.DeleteFunc(versions, func(_ string, v *laterVersion) bool { return !v.deleted })
	for _, key := range slices.Sorted(maps.Keys(versions)) {
		v, change := versions[key], query.Created
		if k := p.state.keys[key]; k != nil && k.intact != (spooled{}) {
			old, err := p.state.record(k.intact)
			if err != nil {
				return err
			}
			change = query.Changed
			if sha256.Sum256(old.Value) == v.sum {
				continue
			}
		}
		p.Later = append(p.Later, Later{query.NameOf(key, v.kube), change, v.at.Revision, v.at.Time, v.at.CatchUp})
	}
	if len(p.Later) > 0 {
		p.warn("the plan leaves out the later changes of %s. Without a moment, undo brings back the last versions",
			text.Plural(len(p.Later), "deleted key"))
	}
	return nil
}

// laterVersions returns the last intact version of each selected key that was written after the state's moment, unless
// Kubernetes maintains the key by itself.
func (s *State) laterVersions(ctx context.Context) (map[string]*laterVersion, error) {
	versions, at := map[string]*laterVersion{}, s.Read.At.Revision
	read, err := replay.ReadSpan(ctx, *s.source, replay.Target{Revision: at}, replay.Target{}, replay.Visitor{
		Reset: func(replay.Base) error {
			clear(versions)
			return nil
		},
		Record: func(r *record.Record) error {
			if r.Revision <= at || !s.sel.MayContain(r.Key) {
				return nil
			}
			key := string(r.Key)
			if r.Deleted {
				if v := versions[key]; v != nil {
					v.deleted = true
				}
				return nil
			}
			f := factsOf(key, r.Value, r.Lease)
			if s.sel.Contains(key, f.key) && !f.object.Deleting && transient(f, false) == "" && !derived(f.key) {
				versions[key] = &laterVersion{at: replay.PointOf(r), kube: f.key, sum: sha256.Sum256(r.Value)}
			}
			return nil
		},
	})
	if err == nil && read.TailErr != nil {
		err = replay.ErrGap
	}
	return versions, err
}
