package disklog

import (
	"errors"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// TestOrderRule checks every small combination of tail, first record and second record against an independent statement
// of the rule: a flat list of allowed successors.
func TestOrderRule(t *testing.T) {
	type rec struct {
		epoch record.Epoch
		rev   record.Revision
		sub   int32
	}
	var all []rec
	for e := record.Epoch(0); e <= 3; e++ {
		for r := record.Revision(0); r <= 4; r++ {
			for s := int32(-1); s <= 2; s++ {
				all = append(all, rec{e, r, s})
			}
		}
	}
	for te := record.Epoch(0); te <= 2; te++ {
		for tr := record.Revision(0); tr <= 2; tr++ {
			tail := record.Pos{Epoch: te, Revision: tr}
			for _, a := range all {
				begins := a.epoch >= 1 && a.epoch >= te && a.rev == tr+1 && a.sub == 0
				check(t, tail, begins, record.Record{Epoch: a.epoch, Revision: a.rev, Sub: a.sub})
				for _, b := range all {
					next := b.epoch >= a.epoch && b.rev == a.rev+1 && b.sub == 0
					same := b.epoch == a.epoch && b.rev == a.rev && b.sub == a.sub+1
					check(t, tail, begins && (next || same),
						record.Record{Epoch: a.epoch, Revision: a.rev, Sub: a.sub}, record.Record{Epoch: b.epoch, Revision: b.rev, Sub: b.sub})
				}
			}
		}
	}
}

func check(t *testing.T, tail record.Pos, want bool, recs ...record.Record) {
	t.Helper()
	err := checkOrder(tail, recs)
	var oe *OrderError
	if (err == nil) != want || (err != nil && !errors.As(err, &oe)) {
		t.Fatalf("after %v: %+v: %v, want ok=%v", tail, recs, err, want)
	}
}

// Follow either succeeds or changes nothing and returns the right error, for every small combination of history,
// promise, published revision, epoch and agreed position.
func TestFollowRule(t *testing.T) {
	held := []record.Pos{{Epoch: 1, Revision: 1}, {Epoch: 1, Revision: 2}, {Epoch: 3, Revision: 3}, {Epoch: 3, Revision: 4}}
	for _, promised := range []record.Epoch{0, 4, 5} {
		for _, published := range []record.Revision{0, 3} {
			var s *Log // recreated after each change
			for e := record.Epoch(1); e <= 5; e++ {
				for agreedEpoch := range record.Epoch(5) {
					for rev := range record.Revision(6) {
						if s == nil {
							s = copyOf(t, term(1, 1, 2), term(3, 3, 4))
							publishAt(t, s, published)
							if _, err := s.Promise(t.Context(), promised); err != nil {
								t.Fatal(err)
							}
						}
						agreed := record.Pos{Epoch: agreedEpoch, Revision: rev}
						inCopy := rev == 0 && agreedEpoch == 0 || rev >= 1 && rev <= 4 && held[rev-1] == agreed
						err := s.Follow(t.Context(), e, agreed)
						es := s.ElectionState()
						var ok bool
						want := ElectionState{Promised: promised, Tail: held[3]}
						switch {
						case e < promised:
							ok = judged[*PromisedError](err, false)
						case !inCopy:
							ok = judged[*DivergedError](err, false)
						case rev < 4 && (e <= 3 || rev < published):
							ok = judged[*TruncateError](err, false)
						default:
							ok = err == nil
							want = ElectionState{Promised: e}
							if rev > 0 {
								want.Tail = held[rev-1]
							}
						}
						if !ok || es != want {
							t.Fatalf("promised %d, published %d: follow %d from %v: %v, %+v", promised, published, e, agreed, err, es)
						}
						if got := revisions(t, s); int64(len(got)) != int64(want.Tail.Revision) {
							t.Fatalf("%v are left, the tail is %v", got, want.Tail)
						}
						if err == nil {
							s = nil // the cleanup closes it
						}
					}
				}
			}
		}
	}
}

// Both the promise and the truncation survive a restart.
func TestFollowIsDurable(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if err := s.AppendLogged(t.Context(), term(1, 1, 5)); err != nil {
		t.Fatal(err)
	}
	if err := s.Follow(t.Context(), 2, record.Pos{Epoch: 1, Revision: 3}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openDir(t, dir)
	if es := s.ElectionState(); es != (ElectionState{Promised: 2, Tail: record.Pos{Epoch: 1, Revision: 3}}) {
		t.Fatalf("%+v", es)
	}
	if got := revisions(t, s); len(got) != 3 {
		t.Fatal(got)
	}
}

// Follow never removes records that a compaction relies on.
func TestFollowCompacted(t *testing.T) {
	s := copyOf(t, term(1, 1, 6))
	publishAt(t, s, 4)
	if err := s.Compact(t.Context(), 4); err != nil {
		t.Fatal(err)
	}
	if err := s.Follow(t.Context(), 2, record.Pos{Epoch: 1, Revision: 3}); !judged[*TruncateError](err, false) {
		t.Fatal(err)
	}
	if err := s.Follow(t.Context(), 2, record.Pos{Epoch: 1, Revision: 4}); err != nil {
		t.Fatal(err)
	}
}

func TestAppendFollowed(t *testing.T) {
	s := copyOf(t, term(1, 1, 2))
	ctx := t.Context()
	recs := term(2, 3, 6)
	for name, c := range map[string]struct {
		e    record.Epoch
		recs []record.Record
		ok   func(error) bool
	}{
		"gap":          {2, recs[1:], func(err error) bool { return judged[*OrderError](err, false) }},
		"again":        {2, term(1, 1, 2), func(err error) bool { return judged[*OrderError](err, false) }},
		"later record": {1, recs, func(err error) bool { return err != nil && strings.Contains(err.Error(), "epoch 1") }},
	} {
		if err := s.AppendFollowed(ctx, c.e, c.recs); !c.ok(err) {
			t.Errorf("%s: %v", name, err)
		}
		if es := s.ElectionState(); es.Promised != 0 || es.Tail.Revision != 2 {
			t.Errorf("%s: %+v", name, es)
		}
	}
	if err := s.AppendFollowed(ctx, 2, recs[:2]); err != nil {
		t.Fatal(err)
	}
	if es := s.ElectionState(); es != (ElectionState{Promised: 2, Tail: record.Pos{Epoch: 2, Revision: 4}}) {
		t.Fatalf("%+v", es)
	}
	// A Primary may send records of an earlier epoch, but not of a later one.
	if err := s.AppendFollowed(ctx, 4, recs[2:3]); err != nil {
		t.Fatal(err)
	}
	if err := s.AppendFollowed(ctx, 3, recs[3:]); !judged[*PromisedError](err, false) {
		t.Fatal(err)
	}
	if es := s.ElectionState(); es != (ElectionState{Promised: 4, Tail: record.Pos{Epoch: 2, Revision: 5}}) {
		t.Fatalf("%+v", es)
	}
}

func TestTruncateAndCompactRules(t *testing.T) {
	for published := range record.Revision(4) {
		for compact := range record.Revision(4) {
			for rev := range record.Revision(5) {
				err := mayTruncate(&durable{compact: compact}, published, rev)
				if !judged[*TruncateError](err, rev >= published && rev >= compact) {
					t.Errorf("published %d, compacted %d: truncate after %d: %v", published, compact, rev, err)
				}
				err = mayCompact(compact, published, rev)
				var want error
				if rev > published {
					want = kvbase.ErrFutureRev
				}
				if rev <= compact {
					want = kvbase.ErrCompacted
				}
				if err != want {
					t.Errorf("published %d, compacted %d: compact to %d: %v", published, compact, rev, err)
				}
			}
		}
	}
}
