//go:build linux

package accidents

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"

	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

// TestStatusNamesStoppedRoles kills each role, alone and in pairs. It starts a process again only
// once a single run of netsyctl status has asked for that.
func TestStatusNamesStoppedRoles(t *testing.T) {
	c := cluster.Start(t, cluster.Nodes(3), cluster.Electors(1), cluster.Compactors(1), cluster.InDirectory(),
		cluster.NodeArgs("--with-elector=false", "--with-compactor=false"))
	status := func(want ...string) (out string) {
		t.Helper()
		c.Await("status", func(context.Context) error {
			out = c.TryCtl("status").Stdout
			for _, part := range want {
				if !strings.Contains(out, part) {
					return fmt.Errorf("want %q in:\n%s", part, out)
				}
			}
			return nil
		})
		return out
	}
	for _, stopped := range []string{
		"elector", "primary", "replica", "compactor", "elector primary", "elector replica", "elector compactor",
		"primary replica", "primary compactor", "replica compactor",
	} {
		t.Log("killing:", stopped)
		primary := c.AwaitPrimary()
		replica := cluster.Except(c.Nodes(), primary)[0]
		roles := map[string]struct {
			*cluster.Member
			says []string
		}{
			"elector":   {c.Elector("elector-1"), []string{"has not renewed its leadership", "Start one (`netsy-elector`"}},
			"primary":   {primary, []string{primary.ID + " doesn't answer", "Check that `netsy-node` is running there"}},
			"replica":   {replica, []string{replica.ID + " doesn't answer", "Check that `netsy-node` is running there"}},
			"compactor": {c.Compactor("compactor-1"), []string{"The compactor has missed a run", "Check its timer, CronJob or service"}},
		}
		names := strings.Fields(stopped)
		for _, name := range names {
			roles[name].Kill()
		}
		if strings.Contains(stopped, "compactor") {
			ageLastPass(t, c)
		}
		for _, name := range names {
			says := roles[name].says
			if stopped == "primary replica" && name == "primary" {
				says = []string{primary.ID + " (unreachable)", "Bring these nodes back"}
			}
			if out := status(says...); strings.Contains(out, "an election takes a few seconds") && name == "elector" {
				t.Errorf("%s: an election is promised without an elector:\n%s", stopped, out)
			}
			roles[name].Start()
		}
		c.AwaitVoters()
		status("healthy: ")
	}
}

// ageLastPass saves waiting until the compactor is overdue.
func ageLastPass(t *testing.T, c *cluster.Cluster) {
	_, err := settings.Update(t.Context(), c.Bucket.Open(), func(d *settings.Document) error {
		d.LastPass = &settings.Pass{Kind: settings.Service, At: time.Now().Add(-time.Hour), Every: 300}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
