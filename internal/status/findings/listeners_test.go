package findings

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/status/clusterview"
)

func TestPlainTextIsNoted(t *testing.T) {
	v := &clusterview.View{Nodes: []clusterview.Node{{NodeID: "a", PlainText: true}, {NodeID: "b"}, {NodeID: "c", PlainText: true}}}
	found := Fresh(v, time.Now()).Diagnose()
	if !slices.ContainsFunc(found, func(f Finding) bool { return f.Level == Note && strings.Contains(f.What, "plain text at a, c:") }) {
		t.Errorf("got %+v", found)
	}
}
