package upstream

import "strings"

// outcome is a test's worst result over all its runs.
type outcome int

const (
	unfinished outcome = iota // started, and never ended: its process died
	skipped
	passed
	failed
)

// testID names a test, or a whole package when test is empty.
type testID struct{ pkg, test string }

func (id testID) String() string {
	if id.test == "" {
		return id.pkg
	}
	return id.pkg + " " + id.test
}

// top returns the top-level test that id belongs to.
func (id testID) top() testID {
	id.test, _, _ = strings.Cut(id.test, "/")
	return id
}

// Results collects the output of `go test -json`.
type Results struct {
	prefix   string             // trimmed from package paths
	tests    map[testID]outcome // with subtests
	packages map[string]outcome
	output   map[testID]*strings.Builder // of tests that haven't ended
	excused  map[testID]Exception        // expected failures, whose output is suppressed
}

func newResults(prefix string, exceptions []Exception) *Results {
	return &Results{prefix: prefix, tests: map[testID]outcome{}, packages: map[string]outcome{}, output: map[testID]*strings.Builder{}, excused: byID(exceptions)}
}

// add records an event, and returns any output that should be printed now.
func (r *Results) add(e event, verbose bool) string {
	id := testID{pkg: strings.TrimPrefix(e.Package, r.prefix), test: e.Test}
	switch e.Action {
	case "run":
		if r.tests[id] != failed {
			r.tests[id] = unfinished
		}
	case "output", "build-output":
		r.keep(id.top(), e.Output)
	case "pass":
		return r.end(id, passed, verbose)
	case "skip":
		return r.end(id, skipped, verbose)
	case "fail", "build-fail":
		_, known := r.excused[id]
		return r.end(id, failed, verbose || !known)
	}
	return ""
}

// keep remembers output until the top-level test that it belongs to has ended.
func (r *Results) keep(id testID, text string) {
	if r.output[id] == nil {
		r.output[id] = &strings.Builder{}
	}
	r.output[id].WriteString(text)
}

func (r *Results) end(id testID, o outcome, show bool) string {
	if id.test == "" {
		r.packages[id.pkg] = o
		if o == failed {
			return r.unfinished(id.pkg)
		}
	} else if r.tests[id] != failed { // an earlier run of the same test may have failed
		r.tests[id] = o
	}
	if id != id.top() || r.output[id] == nil {
		return ""
	}
	text := r.output[id].String()
	delete(r.output, id)
	if !show {
		return ""
	}
	return text
}

// unfinished returns the output of a package that failed, with that of the tests that it left unfinished.
func (r *Results) unfinished(pkg string) string {
	var text strings.Builder
	for _, id := range sortedIDs(r.output) {
		if id.pkg == pkg {
			text.WriteString(r.output[id].String())
			delete(r.output, id)
		}
	}
	return text.String()
}
