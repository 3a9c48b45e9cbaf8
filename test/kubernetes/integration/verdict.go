package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/netsy-io/netsy/test/internal/upstream"
)

// outcome is a test's result after all attempts.
type outcome string

const (
	passed      outcome = "passed"
	passedAgain outcome = "passed the second time"
	skipped     outcome = "skipped"
	differs     outcome = "failed on Netsy only"
	failsOnBoth outcome = "failed on etcd too"
)

// attempt is one run of a test.
type attempt struct {
	name     string // for its log
	store    string
	ifPasses outcome
}

// attempts run in this order until one passes. The second distinguishes a timeout on a busy machine from a real
// difference.
var attempts = []attempt{{"netsy", netsy, passed}, {"netsy-again", netsy, passedAgain}, {"etcd", etcd, differs}}

type result struct {
	pkg, test string
	outcome   outcome
	subtests  int   // number of passing subtests, if the test passed on Netsy
	revisions int64 // likewise
}

func (r result) String() string { return fmt.Sprintf("%s %s %s", r.pkg, r.test, r.outcome) }

// try makes the attempts at one test.
func try(pkg, test string, run func(attempt) (report, error)) (result, error) {
	r := result{pkg: pkg, test: test, outcome: failsOnBoth}
	for _, a := range attempts {
		got, err := run(a)
		switch {
		case err != nil:
			return r, err
		case !got.ok:
			continue
		case a.store == etcd:
			r.outcome = a.ifPasses
		case strings.Contains(got.output, "--- SKIP: "+test+" "):
			r.outcome = skipped
		case strings.Contains(got.output, "--- PASS: "+test+" "):
			r.outcome, r.revisions = a.ifPasses, got.revisions
			r.subtests = strings.Count(got.output, "--- PASS: "+test+"/")
		default:
			return r, errors.New("the process ended with status 0, but the test has no result")
		}
		break
	}
	return r, nil
}

// judge returns nil if Netsy served, and exactly the listed tests failed. A test that fails on etcd too must be
// listed as well, because it says nothing about Netsy.
func judge(results []result, exceptions []upstream.Exception) error {
	var errs []error
	for _, r := range results {
		failed := r.outcome == differs || r.outcome == failsOnBoth
		listed := slices.ContainsFunc(exceptions, func(x upstream.Exception) bool {
			return x.Pkg == r.pkg && x.Test == r.test && x.Reason != ""
		})
		switch {
		case failed && !listed:
			errs = append(errs, fmt.Errorf("%s: fix that, or list it with its reason in packages.go", r))
		case listed && !failed:
			errs = append(errs, fmt.Errorf("%s: take it off the exceptions in packages.go", r))
		}
	}
	if !slices.ContainsFunc(results, func(r result) bool { return r.revisions > 0 }) {
		errs = append(errs, errors.New("no test that passed has written to Netsy's bucket"))
	}
	return errors.Join(errs...)
}

// printTable prints a row for each package.
func printTable(w io.Writer, names []string, results [][]result) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nPACKAGE\tTESTS\tPASSED\tSECOND TIME\tSKIPPED\tDIFFER\tFAIL ON BOTH\tSUBTESTS\tREVISIONS")
	for i, name := range names {
		n, subtests, revisions := map[outcome]int{}, 0, int64(0)
		for _, r := range results[i] {
			n[r.outcome]++
			subtests += r.subtests
			revisions += r.revisions
		}
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", name, len(results[i]),
			n[passed], n[passedAgain], n[skipped], n[differs], n[failsOnBoth], subtests, revisions)
	}
	return table.Flush()
}
