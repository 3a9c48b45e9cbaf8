//go:build linux

package accidents

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) { os.Exit(proc.Main(m)) }

// An accident happens to a cluster that holds data. A story may repair it only with scene.follow, and by starting nodes
// when a finding advises that.
type accident struct {
	name  string
	nodes int
	needs []cluster.Option
	story func(s *scene)
}

var inDirectory = []cluster.Option{cluster.InDirectory()}

var accidents = []accident{
	{"most disks are lost", 3, nil, func(s *scene) {
		primary := s.AwaitPrimary()
		s.KillAll()
		for _, n := range cluster.Except(s.Nodes(), primary) {
			s.Remove(n)
		}
		s.StartAll()
		s.follow("and 1 is fit")
	}},
	{"the bucket was emptied a moment ago", 2, nil, func(s *scene) {
		s.whilePaused(s.emptyBucket)
		s.follow("--from-nodes")
	}},
	{"a move was interrupted, seen from the old bucket", 1, nil, func(s *scene) {
		next := s.interruptMove()
		s.follow("retired")
		s.UseBucket(next)
		s.StartAll()
	}},
	{"a move was interrupted, seen from the new bucket", 1, nil, func(s *scene) {
		s.UseBucket(s.interruptMove())
		s.follow("prepared or interrupted")
		s.StartAll()
	}},
	{"one disk is lost", 3, nil, func(s *scene) {
		replica := cluster.Except(s.Nodes(), s.AwaitPrimary())[0]
		replica.Wipe()
		replica.Start()
	}},
	{"the bucket was rolled back", 1, inDirectory, func(s *scene) {
		s.StopAll()
		s.must(os.CopyFS(s.Path("old"), os.DirFS(s.Bucket.Dir)))
		s.StartAll()
		s.AwaitReady()
		s.write()
		s.StopAll()
		s.must(os.RemoveAll(s.Bucket.Dir))
		s.must(os.Rename(s.Path("old"), s.Bucket.Dir))
		s.StartAll()
		s.follow("old copy")
	}},
	// Far from the first accident, because both jump over millions of revisions, which takes processor time.
	{"the bucket and a machine are lost", 2, nil, func(s *scene) {
		s.KillAll()
		s.emptyBucket()
		s.Remove(s.Node("node-2"))
		s.StartAll()
		s.follow("only on node-2")
	}},
	{"the bucket is lost, and a disk is left", 1, inDirectory, func(s *scene) {
		s.KillAll()
		s.emptyBucket()
		s.follow("emptied", "--data-dir", s.first.DataDir)
		s.beginIn(s.Bucket.Dir + "-rescued")
	}},
	{"an empty node started first on an emptied bucket", 1, inDirectory, func(s *scene) {
		s.KillAll()
		s.emptyBucket()
		s.Node("node-2").Start().AwaitActive()
		s.refused(s.first)
		s.follow("a new cluster has begun", "--data-dir", s.first.DataDir)
		s.beginIn(s.Bucket.Dir + "-rescued")
	}},
	{"an old disk meets a restored bucket", 1, nil, func(s *scene) {
		s.StopAll()
		next := cluster.Directory(s.t)
		s.Ctl("restore", "--at", "now", "--into", next.Dir)
		s.UseBucket(next)
		s.follow("filled by a restore", "--data-dir", s.first.DataDir)
		s.StartAll()
	}},
	{"only the second bucket is left", 1, inDirectory, func(s *scene) {
		s.Ctl("backup", "--into", s.Path("copy"))
		s.KillAll()
		s.must(os.RemoveAll(s.Bucket.Dir))
		s.follow("holds a copy", "--bucket", s.Path("copy"))
		s.beginIn(s.Bucket.Dir + "-restored")
	}},
	{"a chunk is damaged", 1, nil, func(s *scene) {
		s.putObject(objectlog.ChunkKey(3), "junk")
		s.must(says(s.TryCtl("bucket", "verify").Stdout, "Run: netsyctl cluster recover --from-nodes"))
		s.follow("can't be restored", "--check") // the cluster's own check is minutes away
		s.must(says(s.Ctl("status"), "damage in its older history: "+objectlog.ChunkKey(3)))
		s.Node("node-2").Start()
	}},
	{"stray objects", 1, nil, func(s *scene) {
		s.StopAll()
		for _, key := range []string{"chunks/notes.txt", "snapshots/notes", "nodes/notes"} {
			s.putObject(key, "mine")
		}
		s.StartAll()
		s.follow("3 objects that Netsy didn't make")
		if kept, err := os.ReadFile(filepath.Join(s.cwd, "netsy-strays", "chunks%2Fnotes.txt")); string(kept) != "mine" {
			s.t.Errorf("the stray is not kept: %q, %v", kept, err)
		}
	}},
}

// atOnce limits the concurrent clusters. They mostly wait, so it exceeds go test's default parallelism.
const atOnce = 6

func TestStatusFixesEveryAccident(t *testing.T) {
	t.Parallel()
	var wg sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for _, a := range accidents {
		for trust, options := range map[string][]cluster.Option{
			"without a CA": nil,
			"with a CA":    {cluster.WithCA(), cluster.EtcdAPI(), cluster.NodeArgs("--with-elector")},
		} {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				t.Run(a.name+" "+trust, func(t *testing.T) {
					s := newScene(t, append(slices.Concat(options, a.needs), cluster.Nodes(a.nodes))...)
					a.story(s)
					s.isWhole()
				})
			})
		}
	}
	wg.Wait()
}

// The log and /readyz name the bucket in their commands, and the page doesn't. A node without a CA can be rescued
// through the empty bucket.
func TestAdviceOfANode(t *testing.T) {
	t.Parallel()
	s := newScene(t, cluster.InDirectory(), cluster.Nodes(1))
	s.KillAll()
	s.emptyBucket()
	command := "netsyctl cluster recover --bucket " + s.Bucket.Dir
	s.first.Start().AwaitOutput(command)
	s.first.AwaitHealth("/readyz", "names its bucket", func(h proc.Health) bool { return strings.HasSuffix(h.Reason, command) })
	s.awaitFinding("all members answer")
	s.Await("the page has the command", func(context.Context) error {
		return says(s.first.Page("/status"), "<code>netsyctl cluster recover --from-nodes --bucket BUCKET</code>")
	})
	s.Ctl("rescue", "--from-node", s.first.PeerAddr, "--into", s.Path("new"))
	s.beginIn(s.Path("new"))
	s.isWhole()
}

func TestStatusAsksForTheKey(t *testing.T) {
	t.Parallel()
	s := newScene(t, cluster.Nodes(1), cluster.Encrypted())
	s.CtlEnv["NETSY_ENCRYPTION_KEY"] = ""
	s.Await("status names the key", func(context.Context) error {
		return says(s.Ctl("status"), "not asked: nodes accept only callers that have the cluster's master key")
	})
}

// A renamed chunk may be the only copy of a write.
func TestRenamedChunkStays(t *testing.T) {
	t.Parallel()
	s := newScene(t, cluster.Nodes(1))
	s.StopAll()
	chunk, _, err := objectstore.ReadAll(t.Context(), s.Bucket.Open(), objectlog.ChunkKey(2), 1<<20)
	s.must(err)
	s.putObject("chunks/renamed", string(chunk))
	s.must(says(s.TryCtl("cluster", "recover", "--move-strays", s.cwd, "--yes").Stderr, "restore its original name"))
	s.must(says(s.TryCtl("status").Stdout, "chunks/renamed"))
}

func TestBucketCreatesNoObjects(t *testing.T) {
	t.Parallel()
	s := newScene(t, cluster.Nodes(1))
	s.first.SetBucketFault(cluster.NoCreates)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	client := s.Etcd()
	wg.Go(func() { _, _ = client.Put(t.Context(), "waits", "") }) // either outcome is right
	s.first.AwaitHealth("/readyz", "is unready", func(h proc.Health) bool { return !h.OK && strings.Contains(h.Reason, "takes no writes") })
	s.first.SetBucketFault(cluster.NoFault)
	s.isWhole()
}
