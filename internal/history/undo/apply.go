package undo

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/record"
)

// Outcome says what Apply has done, also if it was interrupted.
type Outcome struct {
	Written int `json:"written"`
	// Regenerated counts the objects that their controller wrote first, as soon as their owner was back.
	Regenerated int `json:"regenerated"`
	// Failed are the steps that were not carried out, most often because somebody wrote the key after the plan was made.
	Failed []LeftOut `json:"failed"`
	// Before is the revision before the first write, to which the writes can be undone. It is 0 if there was none.
	Before record.Revision `json:"before_revision,omitempty"`
}

// Apply carries the steps out: those of one level concurrently, and each level after the one before it. After an error,
// a new plan for the same state has the steps that are left.
func (p *Plan) Apply(ctx context.Context) (Outcome, error) {
	out := Outcome{Failed: []LeftOut{}}
	// A person may have looked at the plan for a long time.
	_, err := p.refuseTerminating(ctx, p.containers())
	done := p.progress("keys written", len(p.Steps))
	for rest := p.Steps; len(rest) > 0 && err == nil; {
		n := slices.IndexFunc(rest, func(s *Step) bool { return s.level != rest[0].level })
		if n < 0 {
			n = len(rest)
		}
		err = forEach(ctx, rest[:n], writesAtOnce(rest[:n]), done, func(ctx context.Context, s *Step) error {
			return p.apply(ctx, s, &out)
		})
		rest = rest[n:]
	}
	slices.SortFunc(out.Failed, func(a, b LeftOut) int { return strings.Compare(a.Key, b.Key) })
	return out, err
}

// writesAtOnce returns how many steps may be under way. Many let the Primary commit them in few uploads, but their
// values are in memory, and other clients' writes wait behind them.
func writesAtOnce(steps []*Step) int {
	const mostWrites, mostBytes = 512, 16 << 20
	largest := slices.MaxFunc(steps, func(a, b *Step) int { return a.Size - b.Size }).Size
	return min(mostWrites, mostBytes/(largest+1)+1)
}

func (p *Plan) apply(ctx context.Context, s *Step, out *Outcome) error {
	revision, done, err := p.write(ctx, s)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case status.Code(err) == codes.InvalidArgument: // this key's own trouble, such as its size
		out.Failed = append(out.Failed, LeftOut{s.Name, status.Convert(err).Message()})
	case err != nil:
		return fmt.Errorf("writing %q: %w", s.Key, err)
	case done:
		if out.Written++; revision > 0 && (out.Before == 0 || revision <= out.Before) {
			out.Before = revision - 1
		}
	case regenerated(s):
		out.Regenerated++
	default:
		out.Failed = append(out.Failed, LeftOut{s.Name, "somebody wrote it after the plan was made"})
	}
	return nil
}

// write reports whether the key is now as the step wants it, and since which revision if that is known.
func (p *Plan) write(ctx context.Context, s *Step) (_ record.Revision, done bool, err error) {
	var old record.Record
	if s.Action != Delete {
		if old, err = p.state.record(s.value); err != nil {
			return 0, false, err
		}
	}
	resp, err := p.cluster.write(ctx, s, old.Value)
	if err != nil {
		return 0, false, err
	}
	if resp.Succeeded {
		return record.Revision(resp.Header.Revision), true, nil
	}
	// The guard also fails after an earlier attempt whose answer was lost.
	kv, err := p.cluster.get(ctx, s.Key)
	if err != nil || kv == nil {
		return 0, s.Action == Delete, err
	}
	return record.Revision(kv.ModRevision), s.Action != Delete && bytes.Equal(kv.Value, old.Value), nil
}
