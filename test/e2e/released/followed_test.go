//go:build linux

package released

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestFollowedEtcd opens the encrypted bucket of a released follower, which has a lease and a gap.
// The archive also has the data directory of its etcd.
func TestFollowedEtcd(t *testing.T) {
	for _, release := range []string{eighth, ninth, tenth, eleventh} {
		followed := func(t *testing.T) *stored {
			t.Parallel()
			c := unpack(t, release+"-followed")
			c.UseKey(c.Path("master.key"))
			return c
		}
		for _, file := range []string{"now.json", "before-gap.json"} {
			t.Run(release+"/"+file, func(t *testing.T) { followed(t).checkRestore(t, file) })
		}
		t.Run(release+"/continued", func(t *testing.T) {
			c := followed(t)
			c.followOneWrite(t)
			c.checkRestore(t, "now.json")
		})
	}
}

// checkRestore serves the revision at which a file was recorded.
func (c *stored) checkRestore(t *testing.T, file string) {
	var want pb.RangeResponse
	c.read(t, file, &want)
	restored := cluster.Directory(t)
	c.Ctl("restore", "--at", strconv.FormatInt(want.Header.Revision, 10), "--into", restored.Dir)
	c.UseBucket(restored)
	c.node.Start().AwaitActive()
	c.client = c.node.Client()
	c.checkRange(t, file, 0)
	c.checkWrite(t)
	c.node.Stop()
}

func (c *stored) followOneWrite(t *testing.T) {
	start := func(program string, args ...string) *proc.Proc {
		return proc.Start(t, proc.Config{Name: program, Binary: program, Args: args, LogFile: c.Path(program + ".log")})
	}
	url := "http://" + testutil.FreeAddr(t)
	start("etcd", "--data-dir", c.Path("etcd"), "--listen-client-urls", url, "--advertise-client-urls", url,
		"--listen-peer-urls", "http://"+testutil.FreeAddr(t))
	put := start("etcdctl", "--endpoints", url, "--dial-timeout", "1m", "--command-timeout", "1m", "put", "later", "v")
	testutil.Equal(t, "the exit status of etcdctl", put.Exit(2*time.Minute), 0)

	follower := start("netsy-compactor", "--bucket", c.Bucket.URL(), "--encryption-key", c.Path("master.key"),
		"--follow-etcd", url, "--bind-health", testutil.FreeAddr(t))
	c.Await("the bucket has the new write", func(context.Context) error {
		if r := c.TryCtl("get", "later"); r.Status != 0 {
			return fmt.Errorf("get: %s", r.Stderr)
		}
		return nil
	})
	testutil.Equal(t, "the exit status of the follower", follower.Stop(), 0)
	c.Ctl("bucket", "verify")
}
