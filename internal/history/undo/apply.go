package undo

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// contendedAttempts bounds the writes to a key that Kubernetes keeps changing.
const contendedAttempts = 10

// Outcome says what Apply has done, also if it was interrupted.
type Outcome struct {
	Written int `json:"written"`
	// Regenerated counts the objects that their controller wrote first, as soon as their owner was back.
	Regenerated int `json:"regenerated"`
	// Failed are the steps that were not carried out, most often because somebody wrote the key after the plan was made.
	Failed []LeftOut `json:"failed"`
	// Before is the revision before the first write, to which the writes can be undone. It is 0 if there was none.
	Before record.Revision `json:"before_revision,omitempty"`
	// Writes are the revisions of the writes, for ReadWrites.
	Writes Revisions `json:"-"`
	// Untraced counts the deletions that Writes lacks, because their answers were lost.
	Untraced int `json:"untraced,omitempty"`
}

// Apply carries the steps out: those of one level concurrently, and each level after the one before it. After an error,
// a new plan for the same state has the steps that are left.
func (p *Plan) Apply(ctx context.Context) (Outcome, error) {
	a := &applier{Plan: p, out: Outcome{Failed: []LeftOut{}}}
	err := a.run(ctx)
	sortByKey(a.out.Failed)
	if a.out.Writes = revisionsOf(a.revisions); len(a.revisions) > 0 {
		a.out.Before = a.out.Writes[0].First - 1
	}
	return a.out, err
}

// An applier carries out one plan. The plan's mutex guards its fields.
type applier struct {
	*Plan
	out       Outcome
	revisions []record.Revision
}

func (a *applier) run(ctx context.Context) error {
	// A person may have looked at the plan for a long time.
	containers, err := a.refuseTerminating(ctx, a.containers())
	if err != nil {
		return err
	}
	for key, ports := range a.NodePorts {
		if err := a.reservePorts(ctx, key, ports); err != nil {
			return err
		}
	}
	done, adoptees, pauseBefore := a.progress("keys written", len(a.Steps)), a.adoptees(), pauses(a.puts(), containers)
	for rest := a.Steps; len(rest) > 0; {
		level := rest[0].level
		n := slices.IndexFunc(rest, func(s *Step) bool { return s.level != level })
		if n < 0 {
			n = len(rest)
		}
		a.pause(ctx, pauseBefore[level])
		if early := adoptees[level]; len(early) > 0 {
			if err := forEach(ctx, early, writesAtOnce(early), func() {}, a.writeAhead); err != nil {
				return err
			}
			a.pause(ctx, cacheLag)
		}
		if err := forEach(ctx, rest[:n], writesAtOnce(rest[:n]), done, a.apply); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// pause waits for Kubernetes. It returns early if ctx ends, which the next forEach reports.
func (a *applier) pause(ctx context.Context, d time.Duration) {
	if d == kindLag {
		a.o.Waiting(d)
	}
	_ = wait.For(ctx, d)
}

// adoptees returns the steps for writeAhead, by the levels of their owners.
func (a *applier) adoptees() map[int][]*Step {
	all, owners := map[int][]*Step{}, indexOwners(a.puts())
	for _, s := range a.Steps {
		if a.verbatim() || s.Action != Create || len(s.owners) != 1 {
			continue
		}
		if owner := owners.find(s, s.owners[0]); owner != nil && owner.Action == Create && adoptable(s.kube, owner.kube) {
			all[owner.level] = append(all[owner.level], s)
		}
	}
	return all
}

// writeAhead writes a dependent before its owner, or the owner's controller would create a new one first. It leaves out the
// ownerReferences, or the garbage collector would delete it. The step itself puts them back, unless the controller has.
func (a *applier) writeAhead(ctx context.Context, s *Step) error {
	old, err := a.state.record(s.value)
	value := kube.WithoutOwners(old.Value)
	if err != nil || value == nil {
		return err
	}
	s.ahead, _, err = a.write(ctx, s, value)
	return err
}

// writesAtOnce returns how many steps may be under way. Many let the Primary commit them in few uploads, but their
// values are in memory, and other clients' writes wait behind them.
func writesAtOnce(steps []*Step) int {
	const mostWrites, mostBytes = 512, 16 << 20
	largest := slices.MaxFunc(steps, func(a, b *Step) int { return a.Size - b.Size }).Size
	return min(mostWrites, mostBytes/(largest+1)+1)
}

func (a *applier) apply(ctx context.Context, s *Step) (err error) {
	var old record.Record
	if s.Action != Delete {
		if old, err = a.state.record(s.value); err != nil {
			return err
		}
	}
	if s.retain {
		old.Value = kube.Retained(old.Value)
	}
	_, done, err := a.write(ctx, s, old.Value)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case status.Code(err) == codes.InvalidArgument: // this key's own trouble, such as its size
		a.out.Failed = append(a.out.Failed, LeftOut{s.Name, status.Convert(err).Message()})
	case err != nil:
		return fmt.Errorf("writing %q: %w", s.Key, err)
	case done || s.ahead > 0:
		a.out.Written++
		s.written = true
	case s.Action == Cancel && isContainer(s.kube):
		return fmt.Errorf("the deletion of %q was not cancelled: it has finished, or the object keeps changing", s.Key)
	case s.Action != Cancel && regenerated(s.kube, s.owners):
		a.out.Regenerated++
	default:
		a.out.Failed = append(a.out.Failed, LeftOut{s.Name, "somebody wrote it after the plan was made"})
	}
	return nil
}

// write reports whether the key is now as the step wants it. If that is this write's doing, it also returns the revision.
func (a *applier) write(ctx context.Context, s *Step, value []byte) (_ record.Revision, done bool, _ error) {
	guard := max(s.Guard, int64(s.ahead))
	for range contendedAttempts {
		w, err := a.cluster.write(ctx, s.Key, s.Action, guard, value)
		if err != nil {
			return 0, false, err
		}
		if w.revision > 0 {
			return a.note(w.revision), true, nil
		}
		now, kv, err := a.present(ctx, s.Key)
		if err != nil {
			return 0, false, err
		}
		if s.stillApplies(now.object) {
			guard = kv.ModRevision
			continue
		}
		since, done := s.doneSince(now, kv, value)
		if done && w.repeated {
			return a.note(since), true, nil
		}
		return 0, done, nil
	}
	return 0, false, nil
}

// stillApplies reports whether a step may take a new guard. The removal of an object's dependents changes its status.
func (s *Step) stillApplies(now kube.Object) bool {
	return now.UID == s.uid && (s.Action == Cancel && now.Deleting || s.Action == Delete && s.generation > 0 && now.Generation == s.generation)
}

// doneSince reports whether a key is as a step wants it although the guard has failed, and since which revision, if it exists.
func (s *Step) doneSince(now facts, kv *mvccpb.KeyValue, value []byte) (record.Revision, bool) {
	switch {
	case s.Action == Delete || kv == nil:
		return 0, s.Action == Delete && kv == nil
	case s.Action == Create && s.uid != "" && now.object.UID == s.uid: // a controller may have changed it already
		return record.Revision(kv.CreateRevision), true
	}
	return record.Revision(kv.ModRevision), bytes.Equal(kv.Value, value)
}

// note records the revision of a write, which is 0 if it is unknown, and returns it.
func (a *applier) note(revision record.Revision) record.Revision {
	a.mu.Lock()
	defer a.mu.Unlock()
	if revision == 0 {
		a.out.Untraced++
	} else {
		a.revisions = append(a.revisions, revision)
	}
	return revision
}
