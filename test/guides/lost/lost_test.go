//go:build linux

package lost

import (
	"os"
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
	nodes int // defaults to 1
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
}

var (
	tableRow = regexp.MustCompile("(?m)^\\| ([^|]+) \\| `netsyctl ([^`]+)` \\|")
	word     = regexp.MustCompile(`"[^"]*"|\S+`)
)

func TestEachRow(t *testing.T) {
	page, err := os.ReadFile("../../../docs/recover/triage.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := tableRow.FindAllStringSubmatch(string(page), -1)
	if len(rows) != len(stories) {
		t.Errorf("the page has %d rows with a command, and there are %d stories", len(rows), len(stories))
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
	t    *testing.T
	next *cluster.Bucket
	good time.Time // a time before the damage
	seen int64     // the last revision that a client has seen
}

func newScene(t *testing.T, nodes int) *scene {
	s := &scene{t: t, next: cluster.Directory(t)}
	s.Cluster = cluster.Start(t, cluster.Nodes(nodes), cluster.Unverified())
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
		"s3://new-bucket/prod": s.next.URL(),
	}
	args := word.FindAllString(command, -1)
	for i, arg := range args {
		if value, ok := ours[arg]; ok {
			args[i] = value
		}
	}
	return s.Ctl(append(args, more...)...)
}

// beginAgain restarts the cluster on the newly filled bucket, as the page describes.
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
	s.Ctl("bucket", "verify")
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
