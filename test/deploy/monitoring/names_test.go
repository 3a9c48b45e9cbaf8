//go:build linux

package monitoring

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// This file finds the names in a PromQL expression. It doesn't check the syntax: Prometheus does that when it answers.

type token struct {
	text string
	end  int // offset in the expression
}

type selector struct {
	name     token // empty if it has only matchers
	at       int   // index of its first token
	matchers []matcher
}

type matcher struct{ label, op, value token }

// values returns the values that a matcher spells out; none if it is a pattern.
func (m matcher) values() []string {
	v, _ := strconv.Unquote(m.value.text)
	switch {
	case !strings.Contains(m.op.text, "~"):
		return []string{v}
	case alternatives.MatchString(v):
		return strings.Split(v, "|")
	}
	return nil
}

// labelList is by (…) or on (…). Each selector that it applies to must have its labels.
type labelList struct {
	labels   []token
	from, to int // indexes of the tokens that it applies to
}

var (
	tokenPattern = regexp.MustCompile(`"(?:\\.|[^"\\])*"|\[[^\]]*\]|#.*|\d[\w.]*|[\w:]+|[=!]~|[=!<>]=|\S`)
	identifier   = regexp.MustCompile(`^[a-zA-Z_:]`)
	alternatives = regexp.MustCompile(`^[\w -]+(\|[\w -]+)*$`)

	precedence = map[string]int{
		"or": 1, "and": 2, "unless": 2, "==": 3, "!=": 3, "<": 3, "<=": 3, ">": 3, ">=": 3, "+": 4, "-": 4, "*": 5, "/": 5, "%": 5, "^": 6,
	}
	beforeLabels = []string{"by", "without", "on", "ignoring", "group_left", "group_right"}
)

type tokens []token

func (ts tokens) text(i int) string {
	if i < 0 || i >= len(ts) {
		return ""
	}
	return ts[i].text
}

// partner returns the index of the bracket that belongs to the one at i, looking in the direction of step.
func (ts tokens) partner(i, step int) int {
	for depth := 0; ts.text(i) != ""; i += step {
		switch ts[i].text {
		case "(", "{":
			depth++
		case ")", "}":
			depth--
		}
		if depth == 0 {
			break
		}
	}
	return i
}

// operandEnd returns the index of the first token beyond an operand of the operator at op, in the direction of step.
func (ts tokens) operandEnd(op, step int) int {
	enters := map[int]string{1: "({", -1: ")}"}[step]
	for i := op + step; ; i += step {
		t := ts.text(i)
		p, own := precedence[t], precedence[ts[op].text]
		switch {
		case t != "" && strings.Contains(enters, t):
			i = ts.partner(i, step)
		case t == "", t == ",", t == "(", t == ")", p > 0 && (p < own || p == own && step > 0):
			return i
		}
	}
}

// namesIn returns the selectors and the label lists of an expression.
func namesIn(expr string) (selectors []selector, lists []labelList) {
	var ts tokens
	for _, m := range tokenPattern.FindAllStringIndex(expr, -1) {
		if expr[m[0]] != '#' {
			ts = append(ts, token{expr[m[0]:m[1]], m[1]})
		}
	}
	for i := 0; i < len(ts); i++ {
		t, next := ts[i].text, ts.text(i+1)
		switch {
		case slices.Contains(beforeLabels, t) && next == "(":
			end := ts.partner(i+1, 1)
			l := labelList{labels: slices.DeleteFunc(slices.Clone(ts[i+2:end]), func(t token) bool { return t.text == "," })}
			switch {
			case t == "by" && ts.text(i-1) == ")": // sum (…) by (…)
				l.from, l.to = ts.partner(i-1, -1), i
			case t == "by":
				l.from, l.to = end, ts.partner(end+1, 1)
			case t == "on":
				op := i - 1
				if ts.text(op) == "bool" {
					op--
				}
				l.from, l.to = ts.operandEnd(op, -1), ts.operandEnd(op, 1)
			}
			if i = end; l.from != l.to {
				lists = append(lists, l)
			}
		case precedence[t] > 0, t == "bool", t == "offset", slices.Contains(beforeLabels, t):
		case t == "{", identifier.MatchString(t) && next != "(" && next != "by" && next != "without":
			s := selector{at: i}
			if t != "{" {
				if s.name = ts[i]; next == "{" {
					i++
				}
			}
			if ts[i].text == "{" {
				end := ts.partner(i, 1)
				for m := range slices.Chunk(ts[i+1:end], 4) { // label, operator, value, comma
					s.matchers = append(s.matchers, matcher{m[0], m[1], m[2]})
				}
				i = end
			}
			selectors = append(selectors, s)
		}
	}
	return selectors, lists
}

// misnamed returns an expression with each metric, label and label value in it renamed in turn.
func misnamed(expr string) (all []string) {
	rename := func(at int) { all = append(all, expr[:at]+"x"+expr[at:]) }
	selectors, lists := namesIn(expr)
	for _, s := range selectors {
		rename(s.name.end)
		for _, m := range s.matchers {
			rename(m.label.end)
			if len(m.values()) > 0 && m.label.text != "alertname" {
				rename(m.value.end - 1)
			}
		}
	}
	for _, l := range lists {
		for _, label := range l.labels {
			rename(label.end)
		}
	}
	return all
}

func TestNamesIn(t *testing.T) {
	for expr, want := range map[string]string{
		`sum by (a, b) (rate(m{x="1", y=~"p|q", z!~".+"}[5m] offset 1h)) > 1e3`: "m x=[1] y=[p q] z=[]; a b: m",
		`max(m) by (a) / min without (b) (n)`:                                   "m; n; a: m",
		`k or m * 2 > bool on (a) group_left n + o and p`:                       "k; m; n; o; p; a: m n o",
		`f(k, (m + n) unless on (a) count(o{s=")"})) # q`:                       "k; m; n; o s=[)]; a: m n o",
		`{job="j"}`: " job=[j]",
	} {
		selectors, lists := namesIn(expr)
		var got []string
		for _, s := range selectors {
			text := s.name.text
			for _, m := range s.matchers {
				text += fmt.Sprintf(" %s=%v", m.label.text, m.values())
			}
			got = append(got, text)
		}
		for _, l := range lists {
			var words []string
			for _, label := range l.labels {
				words = append(words, label.text)
			}
			text := strings.Join(words, " ") + ":"
			for _, s := range selectors {
				if l.appliesTo(s) {
					text += " " + s.name.text
				}
			}
			got = append(got, text)
		}
		if got := strings.Join(got, "; "); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", expr, got, want)
		}
	}
}

func (l labelList) appliesTo(s selector) bool { return l.from < s.at && s.at < l.to }
