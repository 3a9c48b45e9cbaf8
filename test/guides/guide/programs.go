package guide

import (
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// Programs returns a value for Options.Path with Netsy's four programs, and the named ones of package tools.
func Programs(t *testing.T, names ...string) []string {
	t.Helper()
	return []string{tools.Dir(t, append([]string{"netsy-node", "netsy-elector", "netsy-compactor", "netsyctl"}, names...)...)}
}
