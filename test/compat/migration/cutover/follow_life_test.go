//go:build linux

package cutover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/findings"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// backup is a followed etcd with TLS, Auth, a master key and a small quota.
type backup struct {
	*world
	rng    *rand.Rand
	f      *proc.Proc
	health string
}

func newBackup(t *testing.T, seed int) *backup {
	b := &backup{world: newWorld(t, versions[(seed+1)%3], true), rng: rand.New(rand.NewPCG(uint64(seed), 0))}
	b.health = testutil.FreeAddr(t)
	b.stopEtcd()
	for _, m := range b.members {
		m.args = append(m.args, "--quota-backend-bytes", fmt.Sprint(8<<20))
	}
	b.restartEtcd()
	b.follow()
	b.caughtUp()
	return b
}

func (b *backup) follow() { b.f = b.follower("--bind-health", b.health) }

func (b *backup) restartEtcd() {
	b.stopEtcd()
	b.startEtcd()
	b.etcd = b.connect(b.etcd.Endpoints()...)
}

// withOtherDisks runs the members with their own flags, on the data directories dir/NAME/data.
func (b *backup) withOtherDisks(dir string, do func()) {
	for _, m := range b.members {
		m.args = append(m.args, "--data-dir", filepath.Join(dir, m.args[1], "data"))
	}
	b.restartEtcd()
	do()
	for _, m := range b.members {
		m.args = m.args[:len(m.args)-2]
	}
	b.restartEtcd()
	b.must(os.RemoveAll(dir))
}

// metric returns the lines of one of the follower's metrics.
func (b *backup) metric(name string) (lines string) {
	b.until("the follower has metrics", func(context.Context) error {
		resp, err := http.Get("http://" + b.health + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		page, err := io.ReadAll(resp.Body)
		lines = strings.Join(regexp.MustCompile(`(?m)^`+name+`.*`).FindAllString(string(page), -1), "\n")
		return err
	})
	return lines
}

func (b *backup) decode(p *proc.Proc, v any) {
	b.Helper()
	out := p.Out.String()
	if err := json.NewDecoder(strings.NewReader(out[max(strings.Index(out, "{"), 0):])).Decode(v); err != nil {
		b.Fatalf("%v:\n%s", err, out)
	}
}

// awaitGreen waits for the delay that the guide states, a whole pass and a report, and then until
// status has no complaint but gaps. Its only help is the write that changed users need.
func (b *backup) awaitGreen() {
	const lastPass = "netsy_compactor_last_success_timestamp_seconds"
	for range 3 { // the metric may first have to appear
		before := b.metric(lastPass)
		b.until("a pass", func(context.Context) error {
			if b.metric(lastPass) == before {
				return errors.New(before)
			}
			return nil
		})
	}
	passed := time.Now()
	b.until("status is green", func(ctx context.Context) error {
		proc.Rest(ctx, 500*time.Millisecond)
		p := b.inBucket("status -o json")
		p.Exit(patience)
		var s findings.FollowedReport
		b.decode(p, &s)
		if s.Follower.OldUsers {
			b.advance()
			passed = time.Now()
		}
		isComplaint := func(f findings.Finding) bool { return !strings.Contains(f.What, "has a gap") }
		if slices.ContainsFunc(s.Findings, isComplaint) || s.Follower.Synced.Before(passed) {
			return errors.New(p.Out.String())
		}
		return nil
	})
}

// contents describes the keys, users and members of the etcd that runs.
func (b *backup) contents() string {
	ctx := b.Context()
	keys, err := b.etcd.Get(ctx, "", clientv3.WithPrefix())
	b.must(err)
	users, err := b.etcd.UserList(ctx)
	b.must(err)
	auth, err := b.etcd.AuthStatus(ctx)
	b.must(err)
	list, err := b.etcd.MemberList(ctx)
	b.must(err)
	members := map[string][]string{}
	for _, m := range list.Members {
		members[m.Name] = m.PeerURLs
	}
	return fmt.Sprint(users.Users, auth.Enabled, members, keys.Kvs)
}

// checkRestore exports, and runs the printed commands. Meanwhile the follower meets a foreign etcd.
func (b *backup) checkRestore() {
	want, dir := b.contents(), b.TempDir()
	p := b.inBucket("export etcd -o json --etcd-data-dir data", "--out", filepath.Join(dir, "etcd.db"))
	b.ends(p, 0, "")
	var export struct {
		Restore struct {
			Commands []struct{ Member, Command string }
		}
	}
	b.decode(p, &export)
	for _, c := range export.Restore.Commands {
		home := filepath.Join(dir, c.Member)
		b.must(os.Mkdir(home, 0o700))
		path := filepath.Dir(tools.Path(b, "etcdutl")) + ":/usr/bin:/bin"
		b.ends(b.start("/bin/sh", "-c", `PATH=$1; cd "$2"; `+c.Command, "sh", path, home), 0, "")
	}
	b.withOtherDisks(dir, func() {
		testutil.Equal(b, "the restored etcd", b.contents(), want)
		b.advance()
	})
}

func (b *backup) objects(prefix string) (keys []string) {
	b.must(objectstore.ListAll(b.Context(), b.store(), prefix, "", func(o objectstore.Info) error {
		keys = append(keys, o.Key)
		return nil
	}))
	return keys
}

// newChunk has three chunks written, and returns the key of one.
func (b *backup) newChunk(i int) string {
	for range 3 {
		b.caughtUp()
	}
	all := b.objects("chunks/")
	return all[len(all)-3+i]
}

func (b *backup) lose(keys ...string) {
	for _, key := range keys {
		b.must(b.store().Delete(b.Context(), key, objectstore.Always()))
	}
}

func (b *backup) damage(keys ...string) {
	for _, key := range keys {
		body, _, err := objectstore.ReadAll(b.Context(), b.store(), key, 1<<30)
		b.must(err)
		b.ok(b.store().Put(b.Context(), key, body[:1+b.rng.IntN(len(body)-3)], objectstore.Always()))
	}
}

func (b *backup) addUser() { b.ok(b.etcd.UserAdd(b.Context(), fmt.Sprint("user-", b.rng.Int()), "x")) }

func (b *backup) outgrowQuota() {
	for range 12 {
		b.putLarge(4, 200<<10)
		b.ok(b.etcd.Delete(b.Context(), "large"))
		b.ok(b.etcd.Compact(b.Context(), b.caughtUp()-1, clientv3.WithCompactPhysical()))
	}
}

func (b *backup) moveMember() {
	list, err := b.etcd.MemberList(b.Context())
	b.must(err)
	moved, url := list.Members[b.rng.IntN(3)], "http://"+testutil.FreeAddr(b)
	b.ok(b.etcd.MemberUpdate(b.Context(), moved.ID, []string{url}))
	for _, m := range b.members {
		for i := range m.args {
			m.args[i] = strings.ReplaceAll(m.args[i], moved.PeerURLs[0], url)
		}
	}
	b.advance()
	b.restartEtcd()
}

func (b *backup) renewCA() {
	b.must(os.RemoveAll(filepath.Join(b.dir, "certs")))
	for _, line := range []string{"cert ca --cluster-id x", "cert node --ip 127.0.0.1 server", "cert client me"} {
		b.ends(b.start("netsyctl", strings.Fields(line)...), 0, "")
	}
	b.restartEtcd()
}

func (b *backup) dieWithFastClock() {
	b.f.Kill()
	r, err := etcdfollower.ReadReport(b.Context(), b.store())
	b.must(err)
	r.By = "another-machine"
	b.must(etcdfollower.WriteReport(b.Context(), b.store(), r.WrittenAt(time.Now().Add(2*time.Hour))))
	b.statusSays(3, "has died")
	b.follow()
}

// loseBoth loses a chunk while etcd is down, so that no repair is possible.
func (b *backup) loseBoth() {
	chunk := b.newChunk(1)
	b.stopEtcd()
	b.lose(chunk)
	b.statusSays(3, "missing or can't be read")
	testutil.Equal(b, "the metric", b.metric("netsy_follower_damaged"), "netsy_follower_damaged 1")
	b.restartEtcd()
}

// TestRestoreAfterRepair is the short form of TestLifeOfABackup.
func TestRestoreAfterRepair(t *testing.T) {
	b := newBackup(t, 0)
	b.lose(b.newChunk(1))
	b.awaitGreen()
	b.outgrowQuota()
	b.addUser()
	b.awaitGreen()
	b.checkRestore()
}

// An operator puts back a good version while the repair waits for etcd.
func TestRepairSparesWhatWasPutBack(t *testing.T) {
	b := newBackup(t, 0)
	chunk := b.newChunk(1)
	good, _, err := objectstore.ReadAll(t.Context(), b.store(), chunk, 1<<30)
	b.must(err)
	b.stopEtcd()
	b.damage(chunk)
	b.until("the check and the repair have both read the chunk", func(context.Context) error {
		if n := strings.Count(b.f.Out.String(), "bucket_damaged"); n < 2 {
			return fmt.Errorf("it was reported %d times", n)
		}
		return nil
	})
	b.ok(b.store().Put(t.Context(), chunk, good, objectstore.Always()))
	b.restartEtcd()
	b.caughtUp()
	b.ok(b.store().Stat(t.Context(), chunk))
	b.statusSays(0, "healthy")
	b.ends(b.inBucket("bucket verify"), 0, "")
}

// TestLifeOfABackup restores etcd after each accident. They come in random order, and the follower
// may be killed or stopped while it deals with one.
func TestLifeOfABackup(t *testing.T) {
	b := newBackup(t, *firstSeed)
	accidents := map[string]func(){
		"a lost chunk":           b.loseBoth,
		"a lost last chunk":      func() { b.lose(b.newChunk(2)) },
		"a damaged chunk":        func() { b.damage(b.newChunk(0)) },
		"a damaged last chunk":   func() { b.damage(b.newChunk(2)) },
		"lost snapshots":         func() { b.lose(b.objects("snapshots/")...) },
		"damaged snapshots":      func() { b.damage(b.objects("snapshots/")...) },
		"a damaged cluster.json": func() { b.damage("cluster.json") },
		"a lost cluster.json, and a restart": func() {
			b.f.Kill()
			b.lose("cluster.json")
			b.statusSays(3, "has lost its cluster.json")
			b.follow()
		},
		"everything expires": func() {
			b.lose(b.objects("")...)
			b.awaitGreen() // only this process still has the keyring
		},
		"an empty etcd": func() {
			b.withOtherDisks(b.TempDir(), func() { b.statusSays(3, "can't copy") })
		},
		"more history than etcd's quota": b.outgrowQuota,
		"a new user":                     b.addUser,
		"a moved member":                 b.moveMember,
		"a new CA": func() {
			b.renewCA()
			b.caughtUp() // without a restart
		},
		"a fast clock": b.dieWithFastClock,
	}
	names := slices.Sorted(maps.Keys(accidents))
	for _, i := range b.rng.Perm(len(names)) {
		t.Log(names[i])
		b.write(b.etcd)
		b.caughtUp()
		accidents[names[i]]()
		proc.Rest(t.Context(), time.Duration(b.rng.IntN(1500))*time.Millisecond)
		switch b.rng.IntN(4) {
		case 0:
			b.f.Kill()
			b.follow()
		case 1:
			b.f.Stop()
			b.follow()
		}
		b.awaitGreen()
		b.checkRestore()
	}
	b.ends(b.inBucket("bucket verify"), 0, "")
	leftovers, err := filepath.Glob(filepath.Join(b.dir, "netsy-[ds]*"))
	b.must(err)
	testutil.Equal(t, "the number of temporary files", len(leftovers), 0)
}

// etcd compacts while the bucket refuses the first copy, and again during an outage. Neither leaves a gap.
func TestWatchIsReadDuringOutages(t *testing.T) {
	w := newWorld(t, "etcd", false)
	truth := w.witness()
	uploading, begin := context.WithCancel(t.Context())
	compacted, end := context.WithCancel(t.Context())
	defer end()
	w.intercept(func(r *http.Request, _ bool) bool {
		if r.Method == "PUT" && strings.Contains(r.URL.Path, "snapshots") {
			begin()
			<-compacted.Done()
		}
		return true
	})
	f := w.follower()
	<-uploading.Done()
	proc.Rest(t.Context(), time.Second) // etcd serves a new watch from its history, ten times a second
	w.write(w.etcd)
	truth.compact()
	end()
	w.caughtUp()

	w.intercept(func(*http.Request, bool) bool { return false })
	f.AwaitOutput(t.Context(), "falls behind")
	w.write(w.etcd)
	truth.compact()
	w.intercept(nil)
	truth.check(w.caughtUp())
	w.statusSays(0, "healthy")
}

func TestLongBacklogBecomesAGap(t *testing.T) {
	w := newWorld(t, "etcd", false)
	f := w.follower()
	w.caughtUp()
	f.Stop()
	var writers errgroup.Group
	writers.SetLimit(200)
	for range 20_001 {
		writers.Go(func() error { return w.put(t.Context(), w.etcd) })
	}
	w.must(writers.Wait())
	w.follower()
	w.statusSays(0, "would have stalled etcd")
}

// A restored etcd has been seen behind the bucket. Later it passes the samples, and the follower is new.
func TestEtcdThatWasBehindMustEqualTheBucket(t *testing.T) {
	w, other := newWorld(t, "etcd", false), newWorld(t, "etcd", false)
	for range 20 {
		w.write(w.etcd)
	}
	w.saveEtcd("old.db")
	history := func(value string) {
		w.ok(w.etcd.Put(t.Context(), "y", value))
		w.ok(w.etcd.Put(t.Context(), "z", "same"))
	}
	history("first")
	f := w.follower("--interval", "1h")
	f.AwaitOutput(t.Context(), "up to date")
	w.restoreEtcd("old.db")
	w.statusSays(3, "is back at revision")
	f.Stop()
	history("second")
	w.follower("--interval", "1h", "--follow-etcd", other.members[0].url+","+w.members[0].url)
	w.statusSays(3, "1 difference")
}

func TestFollowersWrongSettings(t *testing.T) {
	w := newWorld(t, "etcd", true)
	address := strings.TrimPrefix(w.members[0].url, "https://")
	w.ends(w.follower("--check", "--follow-etcd", address), 0, "ok      this etcd")
	w.ends(w.follower("--check", "--dir", "missing"), 1, "FAILED  temporary files")
	w.ends(w.follower("--follow-etcd", ""), 78, "it is empty")
	compactor := []string{"NETSY_FOLLOW_ETCD=", tools.Path(t, "netsy-compactor"), "--bucket", t.TempDir(), "--validate"}
	w.ends(w.start("/usr/bin/env", compactor...), 0, "are valid")
	w.ends(w.follower("--follow-etcd", "https://root:"+password+"@"+address), 78, "must not contain")
	w.ends(w.inBucket("compare --endpoints http://"+address), 2, "write https://")
}

// The follower compares their revisions, because it must not pause a member for its hash. Only compare does that.
func TestMembersThatDifferAreReported(t *testing.T) {
	w := newWorld(t, "etcd", false)
	w.ok(w.connect(w.members[0].url).Get(t.Context(), "applied"))
	w.saveEtcd("m2.db")
	w.write(w.connect(w.members[0].url))
	w.saveEtcd("m0.db")
	w.saveEtcd("m1.db")
	w.restoreEtcd("MEMBER.db")
	w.follower().AwaitOutput(t.Context(), "the bucket is up to date")
	w.statusSays(0, "members differ")
	p := w.ctl("compare")
	w.ends(p, 1, "members differ")
	w.ends(p, 1, "each pauses its clients' requests")
}
