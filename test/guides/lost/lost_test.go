//go:build linux

package lost

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) { os.Exit(proc.Main(m)) }

const (
	config    = "/app/config"
	namespace = "/registry/namespaces/shop"
	configMap = "/registry/configmaps/shop/settings"
)

// data is in every cluster before its trouble begins.
var data = map[string]string{
	config:    "good",
	namespace: `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop","uid":"1"}}`,
	configMap: `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"shop","uid":"2"}}`,
}

// A story causes a row's trouble, calls run for the row's command, and checks the result.
type story struct {
	nodes int // 0 is one
	tell  func(s *scene, run func(more ...string) string)
}

// stories are keyed by the page's symptoms.
var stories = map[string]story{
	"Something has changed, and you don't know what": {tell: func(s *scene, run func(...string) string) {
		s.delete(config)
		s.says(run(), config)
	}},
	"You need one key's old value": {tell: func(s *scene, run func(...string) string) {
		s.put(config, "bad")
		s.says(run(), "good")
	}},
	"Something was deleted, and you don't know what": {tell: func(s *scene, run func(...string) string) {
		s.delete(config)
		s.says(run(), "netsyctl undo "+config)
	}},
	"Keys were deleted": {tell: func(s *scene, run func(...string) string) {
		s.delete(config)
		run("--yes")
		s.hasData()
	}},
	"Keys were overwritten": {tell: func(s *scene, run func(...string) string) {
		s.put(config, "bad")
		run("--yes")
		s.hasData()
	}},
	"A Kubernetes namespace was deleted": {tell: func(s *scene, run func(...string) string) {
		s.put(namespace, strings.Replace(data[namespace], `"uid"`, `"deletionTimestamp":"2026-03-01T12:00:00Z","uid"`, 1))
		s.delete(configMap)
		s.delete(namespace)
		run("--yes", "--watch-for", "1s")
		s.hasData()
	}},
	"One node's disk is gone, and you have started the node with an empty one": {nodes: 3, tell: func(s *scene, run func(...string) string) {
		node := s.Node("node-3")
		node.Kill()
		node.Wipe()
		node.Start()
		s.AwaitReady()
		s.says(run(), "3 of 3 answer")
		s.hasData()
	}},
	"Most disks are gone, and no node becomes Primary": {nodes: 3, tell: func(s *scene, run func(...string) string) {
		primary := s.AwaitPrimary()
		primary.Kill() // first, or it would go on without the others
		for _, node := range cluster.Up(s.Nodes()) {
			node.Kill()
		}
		for _, node := range s.Nodes() {
			if node != primary {
				node.Wipe()
			}
			node.Start().AwaitHealth("/healthz", "is up", func(h proc.Health) bool { return h.OK })
		}
		run("--yes")
		s.AwaitReady()
		s.hasData()
	}},
	"The bucket was emptied or rolled back, and all nodes run": {tell: func(s *scene, run func(...string) string) {
		s.StopAll() // processes that start notice at once, and others within 30 s
		s.must(os.RemoveAll(s.Bucket.Dir))
		s.must(os.Mkdir(s.Bucket.Dir, 0o700))
		s.Node("node-1").Start().AwaitHealth("/readyz", "has noticed", func(h proc.Health) bool { return strings.Contains(h.Reason, "the bucket was emptied") })
		run("--yes")
		for _, elector := range s.Electors() {
			elector.Start()
		}
		s.AwaitReady()
		s.hasData()
	}},
	"Objects in the bucket may be damaged or missing": {tell: func(s *scene, run func(...string) string) {
		s.says(run(), "sound: 0 errors")
		const chunk = "chunks/0000000000000000002.netsy"
		s.must(os.WriteFile(filepath.Join(s.Bucket.Dir, chunk), []byte("damaged"), 0o600))
		s.mayFail = true
		s.says(run(), "error: damaged: "+chunk)
	}},
	"All data must go back to an earlier time": {tell: func(s *scene, run func(...string) string) {
		s.put(config, "bad")
		run()
		s.beginAgain()
	}},
	"An upgrade went wrong, and you have a pin": {nodes: 3, tell: func(s *scene, run func(...string) string) {
		s.Ctl("pin", "add", "before-upgrade") // the data is not in the bucket yet
		s.put(config, "bad")
		run()
		s.beginAgain()
	}},
	"The bucket is gone, and one node still runs": {tell: func(s *scene, run func(...string) string) {
		s.must(os.RemoveAll(s.Bucket.Dir))
		run()
		s.beginAgain()
	}},
	"The bucket is gone, and one disk is left": {tell: func(s *scene, run func(...string) string) {
		s.KillAll()
		s.must(os.RemoveAll(s.Bucket.Dir))
		run()
		s.beginAgain()
	}},
	"The bucket and all disks are gone, and there is a second bucket": {tell: func(s *scene, run func(...string) string) {
		s.Ctl("backup", "--to", s.Path("copy"))
		s.put(config, "too late")
		s.KillAll()
		s.must(os.RemoveAll(s.Bucket.Dir))
		s.says(run(), "missing")
		s.beginAgain()
	}},
}

var (
	tableRow = regexp.MustCompile("(?m)^\\| ([^|]+) \\| `netsyctl ([^`]+)` \\|")
	word     = regexp.MustCompile(`"[^"]*"|\S+`)
)

func TestEachRow(t *testing.T) {
	page, err := os.ReadFile("../../../docs/guides/something-is-lost.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := tableRow.FindAllStringSubmatch(string(page), -1)
	if all := strings.Count(string(page), "\n| ") - strings.Count(string(page), "\n| symptom |"); len(rows) != all || all != len(stories) {
		t.Errorf("the page has %d rows, %d of them with a command, and there are %d stories", all, len(rows), len(stories))
	}
	for _, row := range rows {
		t.Run(row[1], func(t *testing.T) {
			t.Parallel()
			story, ok := stories[row[1]]
			if !ok {
				t.Fatal("no story has this symptom")
			}
			s := newScene(t, max(story.nodes, 1))
			story.tell(s, func(more ...string) string { return s.run(row[2], more) })
		})
	}
}

// scene is a cluster that holds data, and a new bucket for it.
type scene struct {
	*cluster.Cluster
	t       *testing.T
	next    *cluster.Bucket
	good    time.Time // when all was well
	seen    int64     // the last revision that a client has seen
	mayFail bool      // the command's exit status is not 0
}

func newScene(t *testing.T, nodes int) *scene {
	s := &scene{t: t, next: cluster.Directory(t)}
	s.Cluster = cluster.Start(t, cluster.WithCA(), cluster.Nodes(nodes), cluster.Electors(1), cluster.EtcdAPI(), cluster.Unverified())
	for key, value := range data {
		s.put(key, value)
	}
	s.good = time.Now()
	return s
}

// run runs a command of the page, with this cluster's names in place of the page's examples.
func (s *scene) run(command string, more []string) string {
	s.t.Helper()
	ours := map[string]string{
		`"10m ago"`:            s.good.Format(time.RFC3339Nano),
		"new.jsonc":            s.ConfigFileWith(s.next.Storage()),
		"node-1:2381":          s.Node("node-1").PeerAddr,
		"/var/lib/netsy":       s.Node("node-1").DataDir,
		"gs://prod-copy/netsy": s.Path("copy"),
	}
	args := word.FindAllString(command, -1)
	for i, arg := range args {
		if value, ok := ours[arg]; ok {
			args[i] = value
		}
	}
	if s.mayFail {
		return s.TryCtl(append(args, more...)...).Stdout
	}
	return s.Ctl(append(args, more...)...)
}

// beginAgain does what the page says after a command that has filled the new bucket.
func (s *scene) beginAgain() {
	s.t.Helper()
	s.KillAll()
	s.UseBucket(s.next)
	for _, node := range s.Nodes() {
		s.must(os.RemoveAll(node.DataDir))
	}
	s.StartAll()
	s.AwaitReady()
	s.hasData()
	if r := <-s.Etcd().Watch(s.t.Context(), config, clientv3.WithRev(s.seen+1)); r.CompactRevision <= s.seen {
		s.t.Errorf("a watch that has seen revision %d is not told to list again: %+v", s.seen, r)
	}
	s.Ctl("verify")
}

func (s *scene) put(key, value string) {
	s.t.Helper()
	r, err := s.Etcd().Put(s.t.Context(), key, value)
	s.must(err)
	s.seen = r.Header.Revision
}

func (s *scene) delete(key string) {
	s.t.Helper()
	_, err := s.Etcd().Delete(s.t.Context(), key)
	s.must(err)
}

func (s *scene) hasData() {
	s.t.Helper()
	for key, want := range data {
		r, err := s.Etcd().Get(s.t.Context(), key)
		s.must(err)
		if len(r.Kvs) != 1 || string(r.Kvs[0].Value) != want {
			s.t.Errorf("%s is %v, want %q", key, r.Kvs, want)
		}
	}
}

func (s *scene) says(out, want string) {
	s.t.Helper()
	if !strings.Contains(out, want) {
		s.t.Errorf("want %q in\n%s", want, out)
	}
}

func (s *scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
