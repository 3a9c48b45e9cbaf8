package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// recorder is two nodes, the second of which can't be stopped.
type recorder struct{ did []string }

func (r *recorder) Endpoints() []string { return make([]string, 2) }

func (r *recorder) StopNode(i int) error {
	r.did = append(r.did, fmt.Sprint("stop ", i))
	if i == 1 {
		return errors.New("no")
	}
	return nil
}

func (r *recorder) StartNode(_ context.Context, i int) error {
	r.did = append(r.did, fmt.Sprint("start ", i))
	return nil
}

// TestControl checks that each command gets a response, and that invalid commands have no effect.
func TestControl(t *testing.T) {
	r, out := &recorder{}, &strings.Builder{}
	if err := control(r, strings.NewReader("stop 0\nstart 0\nstop 1\nstop 2\nstop -1\nstop\nkill 0\n"), out); err != nil {
		t.Fatal(err)
	}
	if want := []string{"stop 0", "start 0", "stop 1"}; !slices.Equal(r.did, want) {
		t.Errorf("did %q, want %q", r.did, want)
	}
	answers := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(answers) != 7 || answers[0] != "{}" || answers[1] != "{}" || answers[2] != `{"error":"no"}` {
		t.Fatalf("answers %q", answers)
	}
	for _, a := range answers[3:] {
		if !strings.Contains(a, "error") {
			t.Errorf("answer %s to a line without sense", a)
		}
	}
}
