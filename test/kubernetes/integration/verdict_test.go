package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/upstream"
)

func TestTry(t *testing.T) {
	pass := report{ok: true, output: "--- PASS: TestA (1s)\n  --- PASS: TestA/b (1s)\n  --- SKIP: TestA/c (0s)\n", revisions: 7}
	skip := report{ok: true, output: "--- SKIP: TestA (0s)\n"}
	fail := report{output: "--- FAIL: TestA (1s)\n", revisions: 3}
	leak := report{output: pass.output} // Kubernetes looks for leaked goroutines after the test
	for _, c := range []struct {
		reports []report
		want    result
	}{
		{[]report{pass}, result{"p", "TestA", passed, 1, 7}},
		{[]report{skip}, result{"p", "TestA", skipped, 0, 0}},
		{[]report{fail, pass}, result{"p", "TestA", passedAgain, 1, 7}},
		{[]report{fail, leak, pass}, result{"p", "TestA", differs, 0, 0}},
		{[]report{fail, fail, fail}, result{"p", "TestA", failsOnBoth, 0, 0}},
	} {
		var stores []string
		got, err := try("p", "TestA", func(a attempt) (report, error) {
			stores = append(stores, a.store)
			return c.reports[len(stores)-1], nil
		})
		if err != nil || got != c.want || !slices.Equal(stores, []string{netsy, netsy, etcd}[:len(c.reports)]) {
			t.Errorf("got %#v, %v after runs on %v; want %#v", got, err, stores, c.want)
		}
	}
	if _, err := try("p", "TestOther", func(attempt) (report, error) { return pass, nil }); err == nil {
		t.Error("a test that never ran has a result")
	}
}

func TestJudge(t *testing.T) {
	served := result{pkg: "q", test: "TestA", outcome: passed, revisions: 1}
	listed := []upstream.Exception{{Pkg: "p", Test: "TestA", Reason: "because"}}
	noReason := []upstream.Exception{{Pkg: "p", Test: "TestA"}}
	for o, failed := range map[outcome]bool{passed: false, passedAgain: false, skipped: false, differs: true, failsOnBoth: true} {
		results := []result{served, {pkg: "p", test: "TestA", outcome: o}}
		for _, exceptions := range [][]upstream.Exception{nil, noReason} {
			if err := judge(results, exceptions); (err != nil) != failed {
				t.Errorf("%s, with exceptions %v: got error %v", o, exceptions, err)
			}
		}
		if err := judge(results, listed); (err == nil) != failed {
			t.Errorf("%s, and is listed: got error %v", o, err)
		}
	}
	for _, results := range [][]result{nil, {{outcome: passed}}} {
		if err := judge(results, nil); err == nil || !strings.Contains(err.Error(), "Netsy's bucket") {
			t.Errorf("%d tests, of which none used Netsy: got error %v", len(results), err)
		}
	}
}
