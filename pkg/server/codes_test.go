package server

import (
	"os"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/node"
)

// Every readiness code is documented in docs/reference/alerts.md.
func TestCodesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	var codes []string
	for _, c := range node.Codes {
		codes = append(codes, string(c))
	}
	for _, c := range electorCodes {
		codes = append(codes, string(c))
	}
	for _, c := range append(codes, "pass_failed", "75", "78") {
		if !strings.Contains(string(page), "`"+c+"`") && !strings.Contains(string(page), "| "+c+" |") {
			t.Errorf("docs/reference/alerts.md doesn't explain %s", c)
		}
	}
}
