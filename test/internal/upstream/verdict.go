package upstream

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Exception is a test that is expected to fail, with the reason.
type Exception struct {
	Pkg, Test string // package path without the prefix of Options, and the name of a top-level test
	Reason    string
}

// Verdict is the conclusion from a run.
type Verdict struct {
	Summary  string
	Excepted []Exception // tests that failed as expected
	Err      error       // nil if the target conforms
}

// judge compares the results with the expected failures. least is the minimum number of tests. If it is 0, a subset was
// requested, and missing tests are an error only if none ran.
func judge(r *Results, least int) Verdict {
	var v Verdict
	var errs []error
	tops, subtests := map[testID]outcome{}, 0
	for id, o := range r.tests {
		if id == id.top() {
			tops[id] = o
		} else {
			subtests++
		}
	}
	counts, failedIn := map[outcome]int{}, map[string]bool{}
	for _, id := range sortedIDs(tops) {
		o := tops[id]
		counts[o]++
		x, isExcused := r.excused[id]
		bad := o == failed || o == unfinished
		failedIn[id.pkg] = failedIn[id.pkg] || bad
		switch {
		case bad && isExcused:
			v.Excepted = append(v.Excepted, x)
		case o == unfinished:
			errs = append(errs, fmt.Errorf("%s didn't finish", id))
		case o == failed:
			errs = append(errs, fmt.Errorf("%s failed", id))
		case isExcused:
			errs = append(errs, fmt.Errorf("%s passed: take it off the exceptions (%s)", id, x.Reason))
		}
	}
	errs = append(errs, packageErrors(r, failedIn)...)
	errs = append(errs, missing(tops, r.excused, least)...)
	v.Summary = fmt.Sprintf("%d tests (and %d subtests) ran: %d passed, %d skipped, %d failed, %d of them known",
		len(tops), subtests, counts[passed], counts[skipped], counts[failed]+counts[unfinished], len(v.Excepted))
	v.Err = errors.Join(errs...)
	return v
}

// packageErrors reports packages that failed though none of their tests did: they didn't build,
// or a goroutine panicked.
func packageErrors(r *Results, failedIn map[string]bool) []error {
	var errs []error
	for _, pkg := range slices.Sorted(maps.Keys(r.packages)) {
		if r.packages[pkg] == failed && !failedIn[pkg] {
			errs = append(errs, fmt.Errorf("package %s failed outside its tests", pkg))
		}
	}
	return errs
}

// missing reports tests that should have run.
func missing(tops map[testID]outcome, excused map[testID]Exception, least int) []error {
	var errs []error
	if len(tops) == 0 {
		errs = append(errs, errors.New("no test ran"))
	}
	if least == 0 {
		return errs
	}
	if len(tops) < least {
		errs = append(errs, fmt.Errorf("%d tests ran, of at least %d", len(tops), least))
	}
	for _, id := range sortedIDs(excused) {
		if _, ran := tops[id]; !ran {
			errs = append(errs, fmt.Errorf("excepted test %s doesn't exist", id))
		}
	}
	return errs
}

func byID(exceptions []Exception) map[testID]Exception {
	m := map[testID]Exception{}
	for _, x := range exceptions {
		m[testID{x.Pkg, x.Test}] = x
	}
	return m
}

func sortedIDs[V any](tests map[testID]V) []testID {
	return slices.SortedFunc(maps.Keys(tests), func(a, b testID) int {
		return cmp.Or(cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.test, b.test))
	})
}
