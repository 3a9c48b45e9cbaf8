//go:build linux

package released

import (
	"os"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestEncryptedCluster opens data written by a released netsy-node --bucket: first unencrypted, then with master.key,
// and then with a rotated data key. The cluster has a recovery key, a pin and a second bucket. The keys are used only
// by this test.
func TestEncryptedCluster(t *testing.T) {
	for _, release := range []string{third, fourth, fifth, sixth, seventh, eleventh} {
		t.Run(release, func(t *testing.T) { openEncrypted(t, release) })
	}
}

func openEncrypted(t *testing.T, release string) {
	for _, run := range []struct {
		name, key, want string
		withDataDir     bool
		restore         []string // netsyctl runs in the cluster's directory
	}{
		{name: "data directory", key: "master.key", want: "now.json", withDataDir: true},
		{name: "bucket", key: "master.key", want: "now.json"},
		{name: "recovery key", key: "recovery.key", want: "now.json"},
		{name: "second bucket", key: "master.key", want: "now.json", restore: []string{"--bucket", "./copy"}},
		{name: "pin", key: "master.key", want: "pinned.json", restore: []string{"--at", "kept"}},
	} {
		t.Run(run.name, func(t *testing.T) {
			t.Parallel()
			c := unpack(t, release+"-encrypted")
			c.UseKey(c.Path(run.key))
			if !run.withDataDir {
				must(t, os.RemoveAll(c.node.DataDir))
			}
			if run.restore != nil {
				restored := cluster.Directory(t)
				c.Ctl(append([]string{"restore", "--into", restored.Dir}, run.restore...)...)
				c.UseBucket(restored)
			}
			c.node.Start().AwaitActive()
			c.client = c.node.Client()
			c.checkRange(t, run.want, 0)
			c.checkWrite(t)
			c.node.Stop()
		})
	}
}
