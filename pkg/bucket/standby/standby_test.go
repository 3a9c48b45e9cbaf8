package standby

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestCheckCluster(t *testing.T) {
	for want, spoil := range map[string]func(*Report){
		"<nil>":              func(r *Report) { r.Protocol = protocol.Current },
		"1 of 2 nodes":       func(r *Report) { r.Role = presence.Elector },
		"no elector":         func(r *Report) { r.Elects = false },
		"lacks the master":   func(r *Report) { r.HasKey = false },
		"the cluster id":     func(r *Report) { r.ClusterID = "other" },
		"has a CA":           func(r *Report) { r.Trust = registry.TrustBucket },
		"different versions": func(r *Report) { r.Protocol-- },
	} {
		rs := Roster{
			{Role: presence.Node, HasKey: true, Protocol: protocol.Oldest},
			{Role: presence.Node, HasKey: true, Elects: true, Protocol: protocol.Oldest},
		}
		spoil(&rs[1])
		if got := fmt.Sprint(rs.CheckCluster(2, true)); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnlyRunningProcessesStayReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New(time.Now)
		start := func(name string) *Reporter {
			report := Report{Role: presence.Node, Name: name, Version: "v", State: Ready}
			return StartReporter(t.Context(), store, report, hclog.NewNullLogger())
		}
		running, stopped, failed := start("a"), start("b"), start("c")
		defer running.Close(nil)
		synctest.Wait()
		stopped.Close(nil)
		failed.Close(errors.New("no disk"))
		time.Sleep(time.Minute)
		got, err := Read(t.Context(), store)
		testutil.Must(t, err)
		testutil.Equal(t, "the roster", fmt.Sprint(got), "[node a (v) is ready node c (v) is silent: no disk]")
	})
}

func FuzzReport(f *testing.F) {
	f.Add([]byte(`{"name": "a\n", "state": "failing", "error": "\u001b[2J", "fence": "1"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if line := parse(body, false).String(); strings.ContainsAny(line, "\n\x1b") {
			t.Errorf("%q is not printable", line)
		}
	})
}
