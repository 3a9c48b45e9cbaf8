package clusterview

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

func TestElectorsThatShareAName(t *testing.T) {
	var doc settings.Document
	for _, address := range []string{"b:1", "a:1", "b:1"} {
		doc.Report(settings.Process{Role: presence.Elector, Name: "e", Address: address, Seen: time.Now()})
	}
	for leader, want := range map[string]string{"a:1": "e #2", "b:1": "e"} {
		v := View{Elector: &Leader{LeaderID: "elector-e", Address: leader}}
		v.addRoles(&doc, nil)
		if got := v.Roles.Waiting(); got != want {
			t.Errorf("while %s leads, %q is waiting, want %q", leader, got, want)
		}
	}
}
