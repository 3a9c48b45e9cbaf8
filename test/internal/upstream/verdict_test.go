package upstream

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

const (
	prefix   = "example.org/storage/"
	pkg      = prefix + "etcd3"
	allTests = 50
)

// stream is the output of `go test -json` for enough passing tests, and then the given lines.
func stream(lines ...string) io.Reader {
	var b strings.Builder
	for i := range allTests {
		fmt.Fprintf(&b, `{"Action":"run","Package":%q,"Test":"TestOK%d"}`+"\n", pkg, i)
		fmt.Fprintf(&b, `{"Action":"pass","Package":%q,"Test":"TestOK%d"}`+"\n", pkg, i)
	}
	for _, line := range lines {
		b.WriteString(strings.ReplaceAll(line, "PKG", `"Package":"`+pkg+`"`) + "\n")
	}
	return strings.NewReader(b.String())
}

func TestJudge(t *testing.T) {
	known := []Exception{{Pkg: "etcd3", Test: "TestKnown", Reason: "because"}}
	failKnown := []string{`{"Action":"run",PKG,"Test":"TestKnown"}`, `{"Action":"fail",PKG,"Test":"TestKnown"}`, `{"Action":"fail",PKG}`}
	cases := []struct {
		name       string
		lines      []string
		exceptions []Exception
		want       string // in the error; empty for none
	}{
		{"all pass", nil, nil, ""},
		{"unlisted failure", failKnown, nil, "etcd3 TestKnown failed"},
		{"listed failure", failKnown, known, ""},
		{"listed test passes", []string{`{"Action":"run",PKG,"Test":"TestKnown"}`, `{"Action":"pass",PKG,"Test":"TestKnown"}`}, known, "TestKnown passed: take it off"},
		{"listed test is gone", nil, known, "TestKnown doesn't exist"},
		{"process dies", []string{`{"Action":"run",PKG,"Test":"TestHang"}`, `{"Action":"fail",PKG}`}, nil, "TestHang didn't finish"},
		{"build fails", []string{`{"Action":"fail",PKG}`}, nil, "failed outside its tests"},
		{"second run passes", []string{`{"Action":"run",PKG,"Test":"TestFlaky"}`, `{"Action":"fail",PKG,"Test":"TestFlaky"}`,
			`{"Action":"run",PKG,"Test":"TestFlaky"}`, `{"Action":"pass",PKG,"Test":"TestFlaky"}`}, nil, "TestFlaky failed"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r := newResults(prefix, c.exceptions)
			if err := r.read(stream(c.lines...), io.Discard, false); err != nil {
				t.Fatal(err)
			}
			err := judge(r, allTests).Err
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got error %v, want %q", err, c.want)
			}
		})
	}
}

// A run with missing tests must not pass.
func TestJudgeTooFew(t *testing.T) {
	for _, least := range []int{allTests, 0} {
		if err := judge(newResults(prefix, nil), least).Err; err == nil || !strings.Contains(err.Error(), "no test ran") {
			t.Errorf("at least %d: got error %v", least, err)
		}
	}
	r := newResults(prefix, nil)
	r.add(event{Action: "pass", Package: pkg, Test: "TestOne"}, false)
	if err := judge(r, allTests).Err; err == nil || !strings.Contains(err.Error(), "1 tests ran, of at least") {
		t.Errorf("got error %v", err)
	}
	if err := judge(r, 0).Err; err != nil {
		t.Errorf("one test was asked for and passed: %v", err)
	}
}

// Output is shown for tests that failed unexpectedly or never ended, with that of their subtests, and not for others.
func TestReadPrintsFailures(t *testing.T) {
	var out strings.Builder
	r := newResults(prefix, []Exception{{Pkg: "etcd3", Test: "TestC"}})
	in := stream(
		`{"Action":"run",PKG,"Test":"TestA"}`, `{"Action":"output",PKG,"Test":"TestA/sub","Output":"why\n"}`, `{"Action":"fail",PKG,"Test":"TestA/sub"}`,
		`{"Action":"fail",PKG,"Test":"TestA"}`, `{"Action":"run",PKG,"Test":"TestB"}`, `{"Action":"output",PKG,"Test":"TestB","Output":"noise\n"}`, `{"Action":"pass",PKG,"Test":"TestB"}`,
		`{"Action":"run",PKG,"Test":"TestC"}`, `{"Action":"output",PKG,"Test":"TestC","Output":"known\n"}`, `{"Action":"fail",PKG,"Test":"TestC"}`,
		`{"Action":"run",PKG,"Test":"TestD"}`, `{"Action":"output",PKG,"Test":"TestD","Output":"panic\n"}`, `{"Action":"fail",PKG}`)
	if err := r.read(in, &out, false); err != nil {
		t.Fatal(err)
	}
	if out.String() != "why\npanic\n" {
		t.Errorf("printed %q", out.String())
	}
}
