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

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// contendedAttempts limits the attempts to write a key that Kubernetes keeps changing.
const contendedAttempts = 10

// Outcome reports the result of Apply. It is valid even if Apply was interrupted.
type Outcome struct {
	Written int `json:"written"`
	// Regenerated counts the objects that a controller recreated before Apply could write them, in reaction to their
	// owner being restored.
	Regenerated int `json:"regenerated"`
	// Failed lists the steps that were not applied, usually because the key changed after the plan was made.
	Failed []LeftOut `json:"failed"`
	// Before is the revision just before the first write, or 0 if nothing was written.
	Before record.Revision `json:"before_revision,omitempty"`
	// Writes are the revisions of the writes, for ReadWrites.
	Writes Revisions `json:"-"`
	// Untraced counts the deletions missing from Writes because their responses were lost.
	Untraced int `json:"untraced,omitempty"`
}

// Apply executes the steps level by level, running the steps within a level concurrently. After an error, a new plan
// for the same state contains the remaining steps.
func (p *Plan) Apply(ctx context.Context) (Outcome, error) {
	a := &applier{Plan: p, out: Outcome{Failed: []LeftOut{}}}
	err := a.run(ctx)
	sortByKey(a.out.Failed)
	a.out.Writes = revisionsOf(a.revisions)
	if len(a.revisions) > 0 {
		a.out.Before = a.out.Writes[0].First - 1
	}
	return a.out, err
}

// An applier executes one plan. The plan's mutex guards its fields.
type applier struct {
	*Plan
	out       Outcome
	revisions []record.Revision
}

func (a *applier) run(ctx context.Context) error {
	// Check for terminating containers again, because the user may have taken a long time to confirm the plan.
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

// pause gives Kubernetes time to observe the writes so far. It returns early if ctx is done; the next call to forEach
// then reports the error.
func (a *applier) pause(ctx context.Context, d time.Duration) {
	if d == kindLag {
		a.o.Waiting(d)
	}
	_ = wait.For(ctx, d)
}

// adoptees returns the steps whose objects must be written before their owners (see writeAhead), grouped by the owner's
// level.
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

// writeAhead writes a dependent before its owner, so that the owner's controller doesn't create a replacement. It
// strips the ownerReferences, so that the garbage collector doesn't delete the dependent. The regular step restores
// them later, unless the controller already has.
func (a *applier) writeAhead(ctx context.Context, s *Step) error {
	old, err := a.state.record(s.value)
	value := kube.WithoutOwners(old.Value)
	if err != nil || value == nil {
		return err
	}
	s.ahead, _, err = a.write(ctx, s, value)
	return err
}

// writesAtOnce returns the concurrency limit for steps. More concurrency lets the Primary batch them into fewer
// uploads, but holds more values in memory and delays other clients' writes.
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
	case status.Code(err) == codes.InvalidArgument: // the error concerns only this key, for example an oversized value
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
		a.out.Failed = append(a.out.Failed, LeftOut{s.Name, "modified after the plan was made"})
	}
	return nil
}

// write applies a step, and reports whether the key is now in the desired state. It also returns the revision if this
// call made the change.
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
		if s.stillApplies(now, kv) {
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

// stillApplies reports whether a step may be retried with a new guard. This is needed because removing an object's
// dependents updates its status.
func (s *Step) stillApplies(now facts, kv *mvccpb.KeyValue) bool {
	if s.Action == Delete && kv != nil {
		return s.content.matches(contentOf(now, kv.Value))
	}
	return s.Action == Cancel && now.object.UID == s.uid && now.object.Deleting
}

// doneSince reports whether a key is in the desired state even though the guard failed. If the key exists, it also
// returns the revision at which it reached that state.
func (s *Step) doneSince(now facts, kv *mvccpb.KeyValue, value []byte) (record.Revision, bool) {
	switch {
	case s.Action == Delete || kv == nil:
		return 0, s.Action == Delete && kv == nil
	case s.Action == Create && s.uid != "" && now.object.UID == s.uid: // a controller may have changed it already
		return record.Revision(kv.CreateRevision), true
	}
	return record.Revision(kv.ModRevision), bytes.Equal(kv.Value, value)
}

// note records and returns the revision of a write. A revision of 0 means unknown.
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
