//go:build linux

package cutover

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/s3server"
	"github.com/netsy-io/netsy/test/internal/tools"
)

func init() {
	for name, value := range s3server.Env() {
		os.Setenv(name, value)
	}
}

func (w *world) store() objectstore.Store {
	storage, err := config.ParseBucket(w.bucketFlags(w.s3.URL())[1])
	w.must(err)
	st, err := open.Open(w.Context(), storage.Open())
	w.must(err)
	return st
}

// etcdFlags names all members in a flag, with the credentials.
func (w *world) etcdFlags(flag string) []string {
	args := w.ctlArgs("")
	credentials := args[slices.Index(args, "--from")+2:]
	return append([]string{flag, strings.Join(w.etcd.Endpoints(), ",")}, credentials...)
}

func (w *world) follower(args ...string) *proc.Proc {
	quick := []string{"--follow-interval", "100ms", "--interval", "1s", "--bind-health", testutil.FreeAddr(w)}
	return w.start("netsy-compactor", slices.Concat(w.bucketFlags(w.proxy.URL), w.etcdFlags("--follow-etcd"), quick, args)...)
}

// inBucket runs a command of netsyctl that needs only the bucket.
func (w *world) inBucket(line string, more ...string) *proc.Proc {
	return w.start("netsyctl", slices.Concat(strings.Fields(line), w.bucketFlags(w.s3.URL()), more)...)
}

// advance writes to etcd, and returns the revision.
func (w *world) advance() (revision int64) {
	w.until("a write succeeds", func(ctx context.Context) error {
		resp, err := w.etcd.Put(ctx, "/advance", rand.Text())
		if err == nil {
			revision = resp.Header.Revision
		}
		return err
	})
	return revision
}

// caughtUp waits until the bucket has a new write, and returns the revision of that.
func (w *world) caughtUp() int64 {
	w.Helper()
	revision, st := w.advance(), w.store()
	w.until("the bucket catches up", func(ctx context.Context) error {
		end, err := objectlog.FindEndToShow(ctx, st, objectlog.LogEnd{})
		if err == nil && int64(end.Last.Revision) < revision {
			err = fmt.Errorf("it ends at %v, before %d", end.Last, revision)
		}
		return err
	})
	return revision
}

func (w *world) statusSays(status int, says string) {
	w.Helper()
	w.until("status says "+says, func(ctx context.Context) error {
		if p := w.inBucket("status"); p.Exit(patience) != status || !strings.Contains(p.Out.String(), says) {
			proc.Rest(ctx, time.Second)
			return errors.New(p.Out.String())
		}
		return nil
	})
}

// overtake compacts etcd past a follower that doesn't run.
func (w *world) overtake() {
	w.write(w.etcd)
	w.ok(w.etcd.Compact(w.Context(), w.advance()))
}

// TestFollowedCutover follows each version with TLS, Auth and encryption, over a gap and an abort.
func TestFollowedCutover(t *testing.T) {
	for _, program := range versions {
		t.Run(program, func(t *testing.T) {
			w, ctx := newWorld(t, program, true).underWriters(), t.Context()
			w.ok(w.etcd.RoleAdd(ctx, "early"))
			w.ok(w.etcd.UserAdd(ctx, "reader", "x"))
			w.ends(w.follower("--user", "reader:x"), 78, "role root")
			f := w.follower()
			w.caughtUp()
			w.caughtUp()
			f.Stop()
			w.overtake()
			f = w.follower()
			w.caughtUp()
			held, err := w.etcd.Grant(ctx, 600)
			w.must(err)
			first, err := w.etcd.Put(ctx, "leased", "plain text", clientv3.WithLease(held.ID))
			w.must(err)

			w.copied().Kill()
			w.ends(w.abort(), 0, "aborted")
			w.etcdHasWon()
			w.caughtUp()

			keyless, err := w.etcd.Grant(ctx, 700)
			w.must(err)
			w.ok(w.etcd.RoleAdd(ctx, "late"))
			w.ok(w.etcd.RoleDelete(ctx, "early"))
			w.copied().Kill()
			p := w.cutover()
			w.operate(p)
			w.ends(p, 0, "handed over")
			w.ends(f, 0, "nothing to follow")
			w.netsyHasWon()

			for _, l := range []*clientv3.LeaseGrantResponse{held, keyless} {
				if got, err := w.netsy.KeepAliveOnce(ctx, l.ID); err != nil || got.TTL != l.TTL {
					t.Errorf("the lease of %d s: %v, %v", l.TTL, got, err)
				}
			}
			if events := (<-w.netsy.Watch(ctx, "leased", clientv3.WithRev(first.Header.Revision))).Events; len(events) != 1 {
				t.Errorf("the history has %v", events)
			}
			if got, err := w.netsy.RoleList(ctx); err != nil || !slices.Equal(got.Roles, []string{"late"}) {
				t.Errorf("roles: %v, %v", got, err)
			}
			w.ends(w.inBucket("bucket verify"), 0, "")
			w.ends(w.inBucket("backup --into ./copy"), 0, "")
			w.ends(w.start("netsyctl", "bucket", "verify", "--bucket", "./copy", "--encryption-key", "master.key"), 0, "follows a gap")
			w.ends(w.inBucket("status --check"), 0, "is Primary")
			w.ends(w.start("netsyctl", append([]string{"history", "leased"}, w.bucketFlags(w.s3.URL())[:2]...)...), 1, "master key")
		})
	}
}

// The command dies after the hand-over, before its last chunk is in the log.
func TestFollowedCutoverKilled(t *testing.T) {
	w := newWorld(t, "etcd", false).underWriters()
	w.follower()
	w.caughtUp()
	p := w.copied()
	if out := p.Out.String(); !strings.Contains(out, "only later writes are copied") || strings.Contains(out, "snapshot") {
		t.Errorf("it has not continued the follower's work:\n%s", out)
	}
	w.intercept(func(r *http.Request, _ bool) bool {
		return r.Method != "PUT" || !strings.Contains(r.URL.Path, "chunks")
	})
	w.stopEtcd()
	w.statusSays(1, "run it again")
	p.Kill()
	w.intercept(nil)
	w.startNode()
	w.node.AwaitOutput(t.Context(), "waiting for netsyctl import")
	w.ends(w.cutover(), 0, "already handed over")
	w.netsyHasWon()
	w.ends(w.follower("--follow-etcd", w.nodeURL, "--bucket", "./again"), 78, "the server is Netsy")
}

func TestFollowerRestartsDuringThePlan(t *testing.T) {
	w := newWorld(t, "etcd", false)
	f := w.follower()
	w.caughtUp()
	script := `(timeout 120 sh -c 'until [ -e confirm ]; do sleep 0.1; done'; echo netsy) | netsyctl "$@"`
	p := w.start("/bin/sh", append([]string{"-c", "PATH=$PATH:/usr/bin:/bin; " + script, "sh"}, w.ctlArgs("import etcd --cutover")...)...)
	p.AwaitOutput(t.Context(), "Type the cluster's name")
	f.Stop()
	w.follower()
	w.caughtUp()
	w.must(os.WriteFile(filepath.Join(w.dir, "confirm"), nil, 0o600))
	w.operate(p)
	w.ends(p, 0, "handed over")
}

func TestCommandsOnFollowedBucket(t *testing.T) {
	w, ctx := newWorld(t, "etcd", false), t.Context()
	w.ends(w.follower("--check", "--user", "before:auth"), 0, "ok      this etcd")
	f := w.follower()
	f.AwaitOutput(ctx, "the bucket equals etcd")
	w.statusSays(0, "healthy")
	w.ok(w.etcd.Put(ctx, "/app/a", "precious"))
	before := w.caughtUp()
	f.Kill()
	w.statusSays(3, "has died")
	inGap := time.Now().Format(time.RFC3339Nano)
	w.overtake()
	f = w.follower()
	w.statusSays(3, "write any key")
	w.caughtUp()
	w.statusSays(0, fmt.Sprint("gap: between revisions ", before))

	at := fmt.Sprint("--at=", before)
	for line, says := range map[string]string{
		"history /app/a":                          "precious",
		"get /app/a " + at:                        "precious",
		fmt.Sprint("diff --since=", before+3):     "",
		"du":                                      "/app",
		"pin add old " + at:                       "old",
		"bucket verify":                           "follows a gap",
		"bucket log":                              "",
		"restore --into ./trial":                  "jump",
		"export etcd --out old.db " + at:          "--mark-compacted",
		"config set snapshot.restore_window=720h": "",
		"config show":                             "",
	} {
		w.ends(w.inBucket(line), 0, says)
	}
	w.ends(w.inBucket(fmt.Sprint("get /app/a --at ", before+1)), 1, "nearest moments")
	w.ends(w.inBucket("get /app/a --at "+inGap), 1, "nearest moments")
	w.ends(w.ctl("compare"), 0, "0 differences")

	w.ok(w.etcd.Delete(ctx, "/app/a"))
	other := newWorld(t, "etcd", false)
	w.ends(w.inBucket("undo /app/a --yes", other.etcdFlags("--endpoints")...), 1, "another cluster")
	w.ends(w.inBucket("undo /app/a --yes"), 2, "--endpoints")
	w.ends(w.inBucket("undo /app/a --yes", w.etcdFlags("--endpoints")...), 0, "because of a gap")
	if got, err := w.etcd.Get(ctx, "/app/a"); err != nil || got.Count != 1 || string(got.Kvs[0].Value) != "precious" {
		t.Errorf("after the undo: %v, %v", got, err)
	}

	w.ends(w.follower(other.etcdFlags("--follow-etcd")...), 78, "another cluster")
	w.ends(w.start("netsyctl", "encryption", "generate", "stray.key"), 0, "")
	w.ends(w.follower("--encryption-key", "stray.key"), 78, "not encrypted")
	w.ends(w.follower("--bucket", "./trial"), 78, "not empty")
	w.startNode()
	w.node.AwaitOutput(ctx, "follows an etcd")
	w.caughtUp()
	f.Stop()
	w.statusSays(3, "exited")
}

// restoreEtcd replaces all disks with a snapshot, which keeps the cluster id. MEMBER stands for each name.
func (w *world) restoreEtcd(file string, flags ...string) {
	w.stopEtcd()
	for _, m := range w.members {
		args := append([]string{"snapshot", "restore", strings.ReplaceAll(file, "MEMBER", m.args[1])}, flags...)
		for _, flag := range []string{"--name", "--initial-cluster", "--initial-advertise-peer-urls"} {
			args = append(args, flag, m.args[slices.Index(m.args, flag)+1])
		}
		w.must(os.RemoveAll(filepath.Join(w.dir, m.args[1]+".etcd")))
		w.ends(w.start("etcdutl", args...), 0, "")
	}
	w.startEtcd()
}

func (w *world) saveEtcd(file string) {
	w.ends(w.start("/usr/bin/env", "-u", "ETCDCTL_PASSWORD", tools.Path(w, "etcdctl"), "--endpoints", w.members[0].url, "snapshot", "save", file), 0, "")
}

// The restored etcd repeats the bucket's last revision, so only the full comparison can notice.
func TestComparisonFindsAnotherHistory(t *testing.T) {
	w, ctx := newWorld(t, "etcd", false), t.Context()
	for range 20 { // the keys that a reconnection samples
		w.write(w.etcd)
	}
	w.saveEtcd("old.db")
	history := func(value string) {
		w.ok(w.etcd.Put(ctx, "y", value))
		w.ok(w.etcd.Put(ctx, "z", "same"))
	}
	history("first")
	f := w.follower("--interval", "1h")
	f.AwaitOutput(ctx, "up to date")
	f.Stop()
	w.restoreEtcd("old.db")
	history("second")
	w.ends(w.cutover(), 1, "1 difference")
	w.follower()
	w.statusSays(3, "1 difference")
	w.ends(w.inBucket("undo y --yes", w.etcdFlags("--endpoints")...), 1, "has stopped")
}

// residentMiB returns the most memory that a process has used.
func (w *world) residentMiB(p *proc.Proc) (kB int) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	w.must(err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	w.ok(fmt.Sscan(rest, &kB))
	return kB >> 10
}

func (w *world) putLarge(times, size int) {
	for range times {
		w.until("a large write", func(ctx context.Context) error {
			_, err := w.etcd.Put(ctx, "large", strings.Repeat("x", size))
			return err
		})
	}
}

// Writes of 250 MB wait on the follower's disk. A response that it won't hold becomes a gap.
func TestMemoryDuringOutage(t *testing.T) {
	w := newWorld(t, "etcd", false)
	w.members[2].Kill() // which saves a third of the work
	f := w.follower("--interval", "1h")
	w.caughtUp()
	w.intercept(func(r *http.Request, _ bool) bool { return r.Method != "PUT" })
	w.putLarge(4000, 64<<10)
	during := w.residentMiB(f)
	w.intercept(nil)
	w.caughtUp()
	if after := w.residentMiB(f); during > 200 || after > 512 || strings.Contains(f.Out.String(), "follow_gap") {
		t.Errorf("%d MiB, and then %d:\n%s", during, after, f.Out)
	}
	f.Stop()
	w.putLarge(130, 1<<20)
	w.follower()
	w.statusSays(0, "too large")
}

// With fragments, etcd would need minutes to send this revision.
func TestLargeDeletion(t *testing.T) {
	w := newWorld(t, "etcd", false)
	f := w.follower("--interval", "1h")
	w.caughtUp()
	for i := range 800 {
		var puts []clientv3.Op
		for j := range 128 {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/many/%08d/%08d", i, j), ""))
		}
		w.ok(w.etcd.Txn(t.Context()).Then(puts...).Commit())
	}
	w.ok(w.etcd.Delete(t.Context(), "/many/", clientv3.WithPrefix()))
	w.caughtUp()
	if strings.Contains(f.Out.String(), "WARN") {
		t.Error(f.Out)
	}
}

// Neither old values, nor the records of ended leases, nor files accumulate.
func TestStorageLevelsOff(t *testing.T) {
	w, ctx := newWorld(t, "etcd", false), t.Context()
	w.follower()
	w.caughtUp()
	w.ends(w.inBucket("config set --yes snapshot.restore_window=0s snapshot.keep_daily=0 snapshot.keep=2 snapshot.threshold_records=1"), 0, "")
	st := w.store()
	for range 8 {
		for range 20 {
			l, err := w.etcd.Grant(ctx, 600)
			w.must(err)
			w.ok(w.etcd.Put(ctx, "leased", "", clientv3.WithLease(l.ID)))
			w.ok(w.etcd.Revoke(ctx, l.ID))
		}
		w.ok(w.etcd.Compact(ctx, w.caughtUp()))
	}
	w.until("the bucket shrinks to the state", func(ctx context.Context) error {
		w.advance()
		files, _ := filepath.Glob(filepath.Join(w.s3.Dir, "p", "*", "*.netsy"))
		for _, file := range files {
			_ = os.Chtimes(file, time.Time{}, time.Now().Add(-2*time.Hour)) // it may just have been freed
		}
		proc.Rest(ctx, time.Second)
		c, err := bucket.List(ctx, st)
		if err != nil || c.Chunks[0].Revision < 320 || c.Snapshots[0].Revision < 320 {
			return errors.Join(err, errors.New("the old files remain"))
		}
		h, err := objectlog.ReadHeader(ctx, st, objectlog.Newest(c.Snapshots).Key)
		if err == nil && h.RecordsCount > 100 {
			err = fmt.Errorf("the snapshot has %d records", h.RecordsCount)
		}
		return err
	})
}

// A follower is paused with a chunk on its way, and continues after another has begun anew.
func TestPausedFollower(t *testing.T) {
	w := newWorld(t, "etcd", false)
	truth := w.witness()
	old := w.follower()
	w.caughtUp()
	var paused atomic.Bool
	w.intercept(func(r *http.Request, _ bool) bool {
		isChunk := r.Method == "PUT" && strings.Contains(r.URL.Path, "chunks")
		if isChunk && !paused.Load() {
			old.Pause()
			paused.Store(true)
		}
		return !isChunk
	})
	for !paused.Load() {
		w.write(w.etcd)
	}
	w.write(w.etcd)
	truth.compact()
	w.intercept(nil)
	w.follower()
	for range 3 {
		w.caughtUp()
	}
	old.Signal(syscall.SIGCONT)
	old.AwaitOutput(t.Context(), "standing by")
	truth.check(w.caughtUp())
}

// twice is a transaction that etcd fails to refuse.
var twice = &pb.TxnRequest{Success: []*pb.RequestOp{
	{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("z")}}},
	{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("y"), RangeEnd: []byte{0}}}},
}}
