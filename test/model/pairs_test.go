package main

import (
	"regexp"
	"strings"
	"testing"
)

// `run.sh pairs` checks the marks, which takes minutes.
func TestReadmeShowsEveryPair(t *testing.T) {
	marks := regexp.MustCompile(`\b[Ew] \||– \|`)
	want := pairTable(func(_, _ feature) string { return "E" })
	if !strings.Contains(marks.ReplaceAllString(readme, "E |"), want) {
		t.Errorf("README.md lacks a table of this form, which `run.sh pairs` prints:\n%s", want)
	}
}
