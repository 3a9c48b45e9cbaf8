package monitorcmd_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/file"
)

// stoppedTenant writes the bucket of a stopped cluster that has the default id.
func stoppedTenant(t *testing.T, dir string, change func(*registry.Cluster)) objectstore.Store {
	f := buckettest.New(t)
	f.Seal(1)
	f.Documents(config.DefaultClusterID, 1, 0)
	st, err := file.Open(t.Context(), file.Config{Dir: dir})
	testutil.Must(t, err)
	testutil.Must(t, objectstore.ListAll(t.Context(), f.Store, "", "", func(o objectstore.Info) (err error) {
		if !strings.HasPrefix(o.Key, registry.NodesPrefix) && !bucket.IsLock(o.Key) {
			_, err = st.Put(t.Context(), o.Key, f.Get(o.Key), objectstore.Always())
		}
		return err
	}))
	if change != nil {
		_, err = registry.New(st, config.DefaultClusterID).UpdateCluster(t.Context(), func(c *registry.Cluster) error { change(c); return nil })
		testutil.Must(t, err)
	}
	return st
}

func TestStatusOfAllShowsAnInterruptedRestore(t *testing.T) {
	dir := t.TempDir()
	stoppedTenant(t, filepath.Join(dir, "other"), nil)
	for name, published := range map[string]bool{"finished": true, "interrupted": false} {
		move := registry.Move{To: "x", Restore: registry.Restore{Kept: 1, Origin: 1, Published: published}}
		stoppedTenant(t, filepath.Join(dir, name), func(c *registry.Cluster) { testutil.Must(t, c.Retire(move)) })
	}
	out, err := ctltest.Run(t, "status", "--all", "--bucket", dir)
	testutil.Equal(t, "the exit status", ctl.ExitStatus(err), ctltest.ExitFailed)
	testutil.Contains(t, "the table", out, "interrupted  down", "was interrupted", "Not clusters: finished (retired)")
}

func TestStatusOfAll(t *testing.T) {
	l := ctltest.NewLab(t) // its nodes don't run, and need a certificate
	at := func(name string) string { return filepath.Join(l.Dir, name) }
	wantRows := func(exit int, want string, flags ...string) {
		t.Helper()
		var all struct {
			Clusters []struct{ Name, Verdict string }
		}
		err := ctltest.RunJSON(t, &all, append([]string{"status", "--all", "--bucket", l.Dir, "-o", "json"}, flags...)...)
		testutil.Equal(t, "the rows", fmt.Sprint(all.Clusters), want)
		testutil.Equal(t, fmt.Sprintf("the exit status of %v", err), ctl.ExitStatus(err), exit)
	}
	stoppedTenant(t, at("a"), nil)
	stoppedTenant(t, at("a-2"), nil)
	stoppedTenant(t, at("a-old"), func(c *registry.Cluster) { testutil.Must(t, c.Retire(registry.Move{To: "x", CopyID: "y"})) })
	ctltest.MustRun(t, "backup", "--bucket", at("a"), "--into", at("a-copy"))
	ctltest.MustRun(t, "init", "--bucket", at("new"))
	testutil.Must(t, os.Mkdir(at("other"), 0o700))
	wantRows(ctltest.ExitDone, "[{objects unknown} {a stopped} {a-2 stopped}]")
	out := ctltest.MustRun(t, "status", "--all", "--bucket", l.Dir)
	testutil.Contains(t, "the table", out, "unknown: 3 clusters: 1 unknown, 2 stopped.", "?/3",
		"Not asked: the nodes of objects: an admin's certificate", "Next: netsyctl status --bucket "+at("objects"),
		"Not clusters: a-copy (a copy), a-old (retired), new (not started yet), other (no cluster)")
	if entries, _ := os.ReadDir(at("other")); len(entries) > 0 {
		t.Errorf("status has left %v in a foreign directory", entries)
	}

	testutil.Must(t, os.WriteFile(filepath.Join(at("a-2"), registry.ClusterKey), []byte("{"), 0o600))
	wantRows(ctltest.ExitFailed, "[{a-2 unknown} {objects unknown} {a stopped}]")
	wantRows(ctltest.ExitTrouble, "[{objects down} {a-2 unknown} {a stopped}]", l.TLSFlags()...)

	_, err := ctltest.Run(t, "status", "--bucket", l.Dir)
	ctltest.WantExit(t, "status of the parent", err, ctltest.ExitFailed, "such as a-2, a-old, a", "status --all")
	_, err = ctltest.Run(t, "status", "--all", "--bucket", at("a"))
	ctltest.WantExit(t, "status --all of a cluster", err, ctltest.ExitFailed, "no cluster is directly below")
	_, err = ctltest.Run(t, "status", "--all", "--check", "--bucket", l.Dir)
	ctltest.WantExit(t, "status --all --check", err, ctltest.ExitInconclusive, "one cluster")
}

func TestClusterIsCalledByItsPrefix(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tenant-a")
	stoppedTenant(t, dir, nil)
	out, err := ctltest.Run(t, "status", "--bucket", dir)
	ctltest.WantExit(t, "status", err, ctltest.ExitTrouble, "stopped")
	testutil.Contains(t, "the status", out, "stopped: ", "tenant-a in file://"+dir+" (id netsy)")
	for _, args := range [][]string{{"bucket", "verify"}, {"cost", "--since-start"}} {
		out, _ := ctltest.Run(t, append(args, "--bucket", dir)...)
		testutil.Contains(t, fmt.Sprint("the output of ", args), out, " tenant-a in file://"+dir+" (id netsy)")
	}

	for i, answer := range []string{"tenant-b", "tenant-a", config.DefaultClusterID} {
		var out bytes.Buffer
		app := ctl.App()
		app.Reader, app.Writer, app.ErrWriter = strings.NewReader(answer+"\n"), &out, &out
		err := app.RunContext(t.Context(), []string{"netsyctl", "config", "set", "--bucket", dir, fmt.Sprint("snapshot.keep_daily=", 3-i)})
		testutil.Contains(t, "the question", out.String(), "Type the cluster's name, tenant-a,")
		testutil.Equal(t, fmt.Sprintf("whether %s confirms (%v)", answer, err), err == nil, answer != "tenant-b")
	}
}

// The test of the guide to hosted control planes shows that each cluster gets its own key.
func TestKeyDirIsChecked(t *testing.T) {
	dir, keys := t.TempDir(), t.TempDir()
	stoppedTenant(t, filepath.Join(dir, "b"), nil)
	testutil.Contains(t, "a cluster without a key", ctltest.MustRun(t, "status", "--all", "--bucket", dir, "--key-dir", keys), "1 stopped")

	_, err := ctltest.Run(t, "status", "--all", "--bucket", dir, "--key-dir", filepath.Join(keys, "missing"))
	ctltest.WantExit(t, "a missing directory", err, ctltest.ExitInconclusive, "--key-dir")
	_, err = ctltest.Run(t, "status", "--bucket", filepath.Join(dir, "b"), "--key-dir", keys)
	ctltest.WantExit(t, "one cluster", err, ctltest.ExitInconclusive, "is for --all")
}
