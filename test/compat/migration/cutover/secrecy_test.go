//go:build linux

package cutover

import (
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// Whatever gives a remote bucket its first history refuses to do so in plain text, until the operator has said so.
func TestFirstHistoryNeedsAKey(t *testing.T) {
	const makeKey = "netsyctl encryption generate master.key"
	w := newWorld(t, "etcd", false)
	unsaid := func(program string, args ...string) *proc.Proc {
		return w.start("/usr/bin/env", append([]string{"-u", "NETSY_ALLOW_UNENCRYPTED", tools.Path(t, program)}, args...)...)
	}
	bucket := w.bucketFlags(w.s3.URL())
	follower := slices.Concat(bucket, w.etcdFlags("--follow-etcd"), []string{"--follow-interval", "100ms", "--bind-health", testutil.FreeAddr(t)})
	w.saveEtcd("etcd.db")

	w.ends(unsaid("netsyctl", append([]string{"init"}, bucket...)...), 1, makeKey)
	w.ends(unsaid("netsyctl", append([]string{"import", "etcd", "--snapshot", "etcd.db"}, bucket...)...), 1, makeKey)
	for _, line := range []string{"import etcd", "import etcd --dry-run", "import etcd --cutover --yes", "import etcd --cutover --dry-run"} {
		w.ends(unsaid("netsyctl", w.ctlArgs(line)...), 1, makeKey)
	}
	w.ends(unsaid("netsy-compactor", append(follower, "--check")...), 1, makeKey)
	w.ends(unsaid("netsy-compactor", follower...), 78, makeKey)
	if page, err := w.store().List(t.Context(), "", "", 5); err != nil || len(page.Objects) > 0 {
		t.Fatalf("after the refusals, the bucket has %v (error: %v), want nothing", page.Objects, err)
	}
	w.write(w.etcd) // it is not fenced

	// The operator says it once. Neither a restart of the follower nor the cutover asks again.
	first := unsaid("netsy-compactor", append(follower, "--allow-unencrypted")...)
	w.caughtUp()
	first.Stop()
	unsaid("netsy-compactor", follower...)
	w.write(w.etcd)
	w.caughtUp()
	w.ends(unsaid("netsyctl", w.ctlArgs("import etcd --cutover --dry-run")...), 0, "dry run")
}
