package objectstore

import (
	"errors"
	"testing"
)

// TestJudge covers every combination of results for four writers.
func TestJudge(t *testing.T) {
	kinds := []error{nil, ErrPreconditionFailed, ErrUnknownOutcome, ErrUnavailable, ErrPermanent}
	const writers = 4
	for n := range 5 * 5 * 5 * 5 {
		errs, count := make([]error, writers), map[error]int{}
		for i, rest := 0, n; i < writers; i, rest = i+1, rest/len(kinds) {
			errs[i] = kinds[rest%len(kinds)]
			count[errs[i]]++
		}
		got, which := classify(errs)
		want := oneWon
		switch {
		case count[nil] > 1:
			want = severalWon
		case count[ErrPermanent] > 0, count[ErrUnavailable] > 0 && (count[nil] == 0 || count[ErrPreconditionFailed] == 0):
			want = failed
		case count[ErrPreconditionFailed] == 0:
			want = unanswered
		case count[nil] == 0:
			want = allRefused
		}
		if got != want {
			t.Errorf("%v: %v, expected %v", errs, got, want)
			continue
		}
		shown := map[outcome]error{unanswered: ErrUnknownOutcome, allRefused: errs[which], failed: errs[which]}[want]
		if errs[which] != shown || want == failed && (errs[which] == nil || errors.Is(errs[which], ErrPreconditionFailed)) {
			t.Errorf("%v: %v is shown by %d", errs, got, which)
		}
	}
}
