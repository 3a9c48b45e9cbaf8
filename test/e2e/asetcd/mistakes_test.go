//go:build linux

package asetcd

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// startEtcd runs etcd's own program with the member's flags, as a cluster of one.
func (m *member) startEtcd(args ...string) *member {
	m.Proc = proc.Start(m.t, proc.Config{
		Name: "the real etcd", Binary: "etcd", LogFile: filepath.Join(proc.Dir(m.t), "etcd.log"),
		Args: slices.Concat(m.args, args, []string{"--initial-cluster", m.name + "=" + m.peerAt}),
	})
	return m
}

func (m *member) put(key string) *member {
	m.t.Helper()
	_, err := m.ready().client().Put(within(m.t), key, "v")
	must(m.t, err)
	return m
}

func (m *member) has(key string) *member {
	m.t.Helper()
	if got, err := m.ready().client().Get(within(m.t), key); err != nil || got.Count != 1 {
		m.t.Fatalf("%s lacks %s: %v", m.name, key, err)
	}
	return m
}

func (m *member) inBucket(bucket string) *member {
	if m.env = nil; bucket != "" {
		m.env = []string{"NETSY_BUCKET=" + bucket}
	}
	return m
}

// advice returns the command in the member's refusal.
func (m *member) advice() string {
	return regexp.MustCompile(`(netsyctl .*)\. Then `).FindStringSubmatch(m.Out.String())[1]
}

// paste gives a command to a shell, and expects its exit status and a part of its output.
func paste(t *testing.T, command string, status int, saying string) {
	t.Helper()
	cmd := exec.CommandContext(within(t), "sh", "-c", command)
	cmd.Env = []string{"PATH=" + tools.Dir(t, "netsyctl"), "HOME=" + t.TempDir()}
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), saying) {
		t.Fatalf("%s: %v, want status %d and %q\n%s", command, err, status, saying, out)
	}
}

func TestNoSecondCluster(t *testing.T) {
	t.Parallel()
	prod, typo := proc.Dir(t), proc.Dir(t)
	a, b := newMember(t, "a", prod, "--initial-cluster-token=one"), newMember(t, "b", typo)
	b.args = append(b.args, "--initial-cluster=a="+a.peerAt+",b="+b.peerAt)
	for _, start := range []func(...string) *member{a.startEtcd, a.start} {
		start().put("k")
		b.start().AwaitOutput(within(t), "event=peers_elsewhere")
		b.Stop()
		if written, _ := filepath.Glob(typo + "/[a-z]*"); len(written) > 0 {
			t.Fatalf("the waiting member has written %v", written)
		}
		a.Stop()
		a.wipe()
	}
	a.start().ready()
	b.inBucket(prod).start("--initial-cluster-token=two").ends(78, "another --initial-cluster-token")
	b.start("--initial-cluster-token=one").has("k")
}

// TestLaterStarts: Talos gives the peer URL only at the first start, Debian's name follows the host's, and Cilium puts
// IPv4 addresses in brackets.
func TestLaterStarts(t *testing.T) {
	t.Parallel()
	ctx, m := within(t), newMember(t, "old", proc.Dir(t))
	first := strings.Replace(m.peerAt, "127.0.0.1", "localhost", 1)
	id := idOf(ctx, m.start("--initial-advertise-peer-urls="+first).put("k"))
	m.Stop()
	m.startEtcd().ends(1, "invalid datadir")

	m.name, m.peerAt = "new", first
	bracketed := strings.Replace(m.url(), "127.0.0.1", "[127.0.0.1]", 1)
	at := slices.Index(m.args, "--initial-advertise-peer-urls")
	m.args = slices.Delete(m.args, at, at+2)
	m.start("--name=new", "--listen-client-urls="+bracketed, "--advertise-client-urls="+bracketed).has("k")
	if wantMembers(ctx, m, m); idOf(ctx, m) != id {
		t.Error("the member has another id")
	}
}

func TestBucketAddedLater(t *testing.T) {
	t.Parallel()
	m := newMember(t, "a", "")
	m.start().put("k").Stop()
	m.inBucket(filepath.Join(m.dir, "new bucket")).start().ends(78, "cluster move")
	paste(t, m.advice()+" --yes", 0, "moved")
	m.start().has("k").Stop()
	must(t, os.RemoveAll(m.dataDir()+"/bucket"))
	m.inBucket("").start().ends(78, "set NETSY_BUCKET again")
}

// TestImportOfAKilledEtcd also covers the state after etcd's restore procedure: etcd's files alongside a bucket that
// has data.
func TestImportOfAKilledEtcd(t *testing.T) {
	t.Parallel()
	m := newMember(t, "a", filepath.Join(proc.Dir(t), "prod"))
	m.startEtcd().put("first").Stop()
	m.startEtcd("--backend-batch-interval=1h").put("last").Kill()
	m.start().ends(78, "holds etcd's files")
	command := m.advice()
	paste(t, command, 1, "behind its WAL")
	m.startEtcd().has("last").Stop()
	paste(t, command, 0, "imported")
	testutil.Contains(t, "the command for a stopped member's own file", command, "--keep-revisions")

	m.start().ends(78, "has data already")
	paste(t, m.advice(), 0, "imported")
	_, fresh, _ := strings.Cut(m.advice(), "--bucket ")
	m.wipe()
	m.inBucket(fresh).start().has("last")
}

// Clients may have seen later revisions than a snapshot has, so its import must jump.
func TestImportOfARestoredSnapshot(t *testing.T) {
	t.Parallel()
	m := newMember(t, "a", filepath.Join(proc.Dir(t), "prod"))
	m.startEtcd().put("k").Stop()
	old := m.dataDir() + ".old"
	must(t, os.Rename(m.dataDir(), old))
	restore := exec.CommandContext(within(t), tools.Path(t, "etcdutl"), "snapshot", "restore", old+"/member/snap/db", "--skip-hash-check", "--data-dir", m.dataDir())
	if out, err := restore.CombinedOutput(); err != nil {
		t.Fatalf("etcdutl: %v\n%s", err, out)
	}
	m.start().ends(78, "holds etcd's files")
	paste(t, m.advice(), 0, "jump:")
}

// After netsyctl init, nobody may be told that the bucket has data.
func TestImportAfterInit(t *testing.T) {
	t.Parallel()
	bucket := filepath.Join(proc.Dir(t), "prod")
	paste(t, "netsyctl init --bucket "+bucket, 0, "created")
	m := newMember(t, "a", bucket)
	m.startEtcd().put("k").Stop()
	m.start().ends(78, "holds an empty cluster")
	paste(t, m.advice(), 0, "imported")
	_, fresh, _ := strings.Cut(m.advice(), "--bucket ")
	m.wipe()
	m.inBucket(fresh).start().has("k")
}

// The files are those of the etcd that still serves, so nobody may be told to move them.
func TestStandbyInEtcdsDirectory(t *testing.T) {
	t.Parallel()
	bucket := proc.Dir(t)
	m := newMember(t, "a", bucket)
	m.startEtcd().put("k")
	proc.Start(t, proc.Config{
		Name: "the follower", Binary: "netsy-compactor", LogFile: filepath.Join(m.dir, "follower.log"),
		Args: []string{"--bucket", bucket, "--follow-etcd", m.url(), "--bind-health", testutil.FreeAddr(t)},
	}).Await(t.Context(), "has claimed the bucket", func(context.Context) error {
		_, err := os.Stat(filepath.Join(bucket, "cluster.json"))
		return err
	})
	m.start().ends(78, "give this node its own --data-dir")

	revoked := proc.Dir(t)
	const record = `{"cutover": {"state": "revoked"}, "write_id": "a"}`
	testutil.Must(t, os.WriteFile(filepath.Join(revoked, "cluster.json"), []byte(record), 0o600))
	m.inBucket(revoked).start().ends(78, "cut over into a new prefix")
}
