//go:build linux

package faults

import (
	"testing"

	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/seaweedfs"
)

// TestSeaweedFS kills the Primary, and then everything, over a SeaweedFS bucket with versioning.
func TestSeaweedFS(t *testing.T) {
	addr := seaweedfs.Start(t, seaweedfs.Options{AccessKey: s3Access, SecretKey: s3Secret, Bucket: s3Bucket, Versioned: true})
	c := newClusterOn(t, func(testing.TB, string) *bucket { return bucketAt(t, addr) },
		func(cfg map[string]any) { cfg["etcd_api"] = "etcd" }, usual...)
	c.work = load.Etcd
	c.startAll()
	c.awaitVoters()
	u := c.use(t)
	u.more(50)
	first := c.awaitActive()
	c.kill(first)
	c.deposed(first)
	u.more(50)
	c.start(first)
	c.awaitVoters()
	for _, id := range c.names(nil) {
		c.kill(id)
	}
	c.startAll()
	u.more(50)
	u.conclude()
}
