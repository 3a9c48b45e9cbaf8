//go:build linux

package iam

import "testing"

// TestInit checks that each role may wait in an empty prefix, and that the operator may create the cluster there.
func TestInit(t *testing.T) {
	t.Parallel()
	g, _ := startS3(t)
	c := newSite(t, s3Storage(t, g))
	c.UseKey(c.NewKey("master.key"))
	c.as("node", keyPrefix, c.Node("node-1"))
	c.as("elector", keyPrefix, c.Elector("elector-1"))
	c.as("compactor", keyPrefix, c.Compactor("compactor-1"))
	for _, m := range c.Members() {
		delete(m.Env, "NETSY_INITIAL_CLUSTER_STATE")
		m.Start().AwaitOutput("cluster_awaited")
	}
	c.ctl("operator-admin", keyPrefix, "init")
	c.write(c.AwaitReady(), 2)
}
