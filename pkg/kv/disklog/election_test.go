package disklog

import (
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/record"
)

// TestTermRules checks promise, serve and mayStore for all small states and epochs.
func TestTermRules(t *testing.T) {
	for promised := range record.Epoch(4) {
		for served := range promised + 1 {
			for e := range record.Epoch(5) {
				start := durable{promised: promised, served: served}
				d := start
				err := promise(&d, e)
				if ok := e >= promised; !judged[*PromisedError](err, ok) || ok && d != (durable{promised: e, served: served}) || !ok && d != start {
					t.Errorf("promise %d on %+v: %+v, %v", e, start, d, err)
				}
				d = start
				err = serve(&d, e)
				switch {
				case e <= served:
					if !judged[*ServedError](err, false) || d != start {
						t.Errorf("serve %d on %+v: %+v, %v", e, start, d, err)
					}
				case e < promised:
					if !judged[*PromisedError](err, false) || d != start {
						t.Errorf("serve %d on %+v: %+v, %v", e, start, d, err)
					}
				case err != nil || d != (durable{promised: e, served: e}):
					t.Errorf("serve %d on %+v: %+v, %v", e, start, d, err)
				}
				err = mayStore(&start, []record.Record{{Epoch: 9}, {Epoch: e}})
				if !judged[*PromisedError](err, e >= promised) {
					t.Errorf("store epoch %d on %+v: %v", e, start, err)
				}
			}
		}
	}
}

func TestElectionStateSurvives(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if _, err := s.Serve(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	r := record.EpochStart(1, 3, "n1", record.KeyState{}, testNow)
	if err := s.Append(t.Context(), []record.Record{r}); err != nil {
		t.Fatal(err)
	}
	st, err := s.Promise(t.Context(), 5)
	want := ElectionState{Promised: 5, Served: 3, Tail: record.Pos{Epoch: 3, Revision: 1}}
	if err != nil || st != want || s.ElectionState() != want {
		t.Fatal(st, err)
	}
	s = reopen(t, s, dir)
	if s.ElectionState() != want {
		t.Fatalf("%+v after reopening", s.ElectionState())
	}
	var promised *PromisedError
	if _, err := s.Promise(t.Context(), 4); !errors.As(err, &promised) || promised.Promised != 5 {
		t.Fatal(err)
	}
	var served *ServedError
	if _, err := s.Serve(t.Context(), 3); !errors.As(err, &served) || served.Served != 3 {
		t.Fatal(err)
	}
	old := []record.Record{{Revision: 2, Epoch: 3, Key: []byte("k")}}
	if err := s.Append(t.Context(), old); !errors.As(err, &promised) {
		t.Fatalf("append in a deposed term: %v", err)
	}
	if s.ElectionState() != want {
		t.Fatalf("%+v after refusals", s.ElectionState())
	}
	if err := s.AppendLogged(t.Context(), old); err != nil {
		t.Fatalf("the object log's records are history under any promise: %v", err)
	}
}
