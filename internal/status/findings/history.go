package findings

import (
	"slices"
	"strings"

	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// historyFinding is the one finding of a cluster that has stopped because its bucket contradicts the nodes. All else
// that looks wrong then follows from it. While a Primary serves, such a node is one that isn't ready, and no more.
func historyFinding(v *clusterview.View) (f Finding, ok bool) {
	serves := func(n clusterview.Node) bool {
		return n.State != nil && n.State.PrimaryState == "active" && Code(n.State.ReadyCode) != CodeHistory
	}
	mismatch := v.Mismatch
	if mismatch == nil || !mismatch.Kind.StopsCluster() && slices.ContainsFunc(v.Nodes, serves) {
		return f, false
	}
	return Finding{Trouble, sentence(capital(mismatch.Kind.Cause()) + ": " + mismatch.Detail), sentence(capital(mismatch.Kind.Rescue()))}, true
}

// capital returns text, which begins with an ASCII letter, with that letter in upper case.
func capital(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
