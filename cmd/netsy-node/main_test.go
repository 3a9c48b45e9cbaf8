package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/config"
)

func TestSynopsisFitsTheFirstScreen(t *testing.T) {
	const heading, rows, columns = 2, 24, 80
	lines := strings.Split(synopsis, "\n")
	if heading+len(lines) >= rows {
		t.Errorf("the synopsis has %d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > columns {
			t.Errorf("%q is too long", line)
		}
	}
	known := []string{"with-elector", "with-compactor"}
	for _, f := range config.Flags(config.NodeProgram) {
		known = append(known, f.Names()...)
	}
	for _, flag := range regexp.MustCompile(`--([a-z-]+)`).FindAllStringSubmatch(synopsis, -1) {
		if !slices.Contains(known, flag[1]) {
			t.Errorf("the synopsis has %s, which is no flag", flag[0])
		}
	}
}
