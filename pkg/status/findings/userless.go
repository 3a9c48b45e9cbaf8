package findings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
)

// GiveAUser is the advice for a certificate without a user.
const GiveAUser = "Add a user with the certificate's name, and grant it a role, as in docs/secure/users.md#give-each-client-a-user."

// userlessFindings reports the certificates that nodes refuse because no user has their name.
func userlessFindings(s *Observation) (out []Finding) {
	var refusing, names []string
	for i := range s.View.Nodes {
		n := &s.View.Nodes[i]
		if without := n.Clients().WithoutUser; len(without) > 0 {
			refusing, names = append(refusing, n.NodeID), append(names, without...)
		}
	}
	if len(refusing) > 0 {
		what := fmt.Sprintf("Auth is on, so clients whose certificate has no user were refused at %s%s.", strings.Join(refusing, ", "), listOfNames(names))
		out = append(out, attention(what, GiveAUser).blames(OnClients, refusing...))
	}
	return out
}

// listOfNames returns the end of a sentence that lists the names, or "" if the status page has redacted them.
func listOfNames(names []string) string {
	slices.Sort(names)
	list := strings.Join(slices.Compact(names), ", ")
	if list == "" {
		return ""
	}
	return ": " + text.Printable(strings.ReplaceAll(list, "`", "'")) // a backquote would begin a command
}
