package simulation

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/recovery"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/check"
)

// TestAcceptedLosses loses a quorum's disks in several ways. Afterwards, new revisions must exceed any that a client
// has seen, and every node must cancel a watch from a lost revision as compacted. Acknowledged writes are lost on
// purpose, so the usual history checks don't apply.
func TestAcceptedLosses(t *testing.T) {
	for name, story := range map[string]func(*loss){
		"a majority, and an old disk turns up": func(l *loss) {
			survivor := l.replica()
			survivor.crash() // so that it lacks the writes
			l.write()
			old := l.w.primary()
			l.crashAll()
			survivor.start()
			l.accept()
			l.watch(survivor) // before the jump
			l.checkContinues(survivor)
			l.startAll()
			l.checkContinues(l.w.nodes...)
			if files, _ := filepath.Glob(filepath.Join(old.dir, disklog.SetAsideDir, "*.netsy")); len(files) != 1 {
				l.t.Errorf("%s has set aside %q", old.name, files)
			}
		},
		"all disks, and again in the middle of the jump": func(l *loss) {
			l.write()
			l.wipeAll()
			l.accept()
			l.await("the jump begins", func() bool {
				end, err := l.w.logEnd()
				return err == nil && int64(end) > l.seen
			})
			l.wipeAll() // these disks have acknowledged nothing, so there is no second loss to accept
			l.watch(l.w.nodes...)
			l.checkContinues(l.w.nodes...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() {
				t.Skip("a jump stores millions of records on every node")
			}
			s := threeVoters()
			s.FlushAge = time.Hour
			dir, logs := diskDir(t), &tail{}
			inBubble(t, s.Seed, func(t *testing.T) {
				w := newWorld(s, dir, hclog.New(&hclog.LoggerOptions{Output: logs}))
				l := &loss{t: t, w: w, client: w.newClient(0)}
				defer l.end()
				l.startAll()
				story(l)
			})
			if t.Failed() {
				t.Logf("logs: %s", logs.keep(t, s.Seed))
			}
		})
	}
}

// loss is a world with one client, and an operator.
type loss struct {
	t       *testing.T
	w       *world
	client  *client
	seen    int64         // the revision of the last write before a loss
	watches []watchClient // watches that resume after seen
}

func (l *loss) end() {
	for _, found := range l.w.collect(0, nil).faults {
		l.t.Error(found)
	}
	l.w.bucket.close()
	l.w.net.calls.Wait()
}

func (l *loss) startAll() {
	for _, m := range l.w.machines() {
		m.start()
	}
}

func (l *loss) crashAll() {
	for _, m := range l.w.nodes {
		m.crash()
	}
}

func (l *loss) wipeAll() {
	l.crashAll()
	for _, m := range l.w.nodes {
		l.must(m.wipe())
	}
	l.startAll()
}

func (l *loss) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *loss) await(what string, done func() bool) {
	l.t.Helper()
	l.must(await(l.t.Context(), what, done))
}

// replica returns a voter that isn't the Primary.
func (l *loss) replica() *machine {
	l.must(l.w.awaitVoters(l.t.Context()))
	return l.w.nodes[(slices.Index(l.w.nodes, l.w.primary())+1)%len(l.w.nodes)]
}

// write commits writes that are on the disks but not yet in the bucket.
func (l *loss) write() {
	l.must(l.w.awaitVoters(l.t.Context()))
	for i := range 10 {
		l.seen = l.put(l.w.primary(), fmt.Sprintf("lost-%d-%d", l.seen, i))
	}
	if end, err := l.w.logEnd(); err != nil || int64(end) >= l.seen {
		l.t.Fatalf("the object log ends at %d, the writes at %d: %v", end, l.seen, err)
	}
}

func (l *loss) put(m *machine, key string) int64 {
	ctx, cancel := context.WithTimeout(l.t.Context(), recoverWithin)
	defer cancel()
	rev, err := l.client.until(ctx, m.name, keyPrefix+key)
	l.must(err)
	return rev
}

func (l *loss) accept() {
	time.Sleep(5 * time.Second) // let newly started nodes register
	l.must(l.w.acceptLoss(l.t.Context()))
}

// acceptLoss is netsyctl cluster recover --accept-data-loss. After a conflict it starts again, as the command advises.
func (w *world) acceptLoss(ctx context.Context) error {
	reg := registry.New(fault.New(w.bucket.mem, fault.After(w.bucket.watchCluster)), clusterID)
	f, err := recovery.Inspect(ctx, w.bucket.view(), clusterID, func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error) {
		for _, m := range w.nodes {
			if running := m.node.Load(); m.name == n.NodeID && running != nil {
				return running.PeerServer().GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
			}
		}
		return nil, errors.New("it is off")
	})
	if err == nil {
		_, err = recovery.Recover(ctx, reg, f)
	}
	if errors.Is(err, recovery.ErrChanged) {
		return w.acceptLoss(ctx)
	}
	return err
}

// faultsOfLoss replaces the usual checks after an accepted loss. Each acknowledged put must be in
// the log, or else in the range that the loss reports, with no other write at its revision.
func (r result) faultsOfLoss() (faults []string) {
	written := map[record.Revision][]record.Record{}
	for _, chunk := range r.evidence.Chunks {
		for _, rec := range chunk.Records {
			if key := string(rec.Key); strings.HasPrefix(key, keyPrefix) || key == largeKey {
				written[rec.Revision] = append(written[rec.Revision], rec)
			}
		}
	}
	for _, o := range r.evidence.Ops {
		rev := record.Revision(o.Rev)
		same := func(rec record.Record) bool { return string(rec.Key) == o.Key && string(rec.Value) == o.Value }
		switch {
		case o.Kind != check.Put, o.Outcome != check.Done, slices.ContainsFunc(written[rev], same):
		case len(written[rev]) > 0:
			faults = append(faults, fmt.Sprintf("revision %d was acknowledged for %s, and now writes %s",
				rev, o.Key, written[rev][0].Key))
		case rev <= r.loss.After || rev > r.loss.Until:
			faults = append(faults, fmt.Sprintf("revision %d is lost, outside the reported %+v", rev, r.loss))
		}
	}
	return faults[:min(len(faults), 10)]
}

// watch resumes a watch after the last lost write on each node, as soon as the node takes it.
func (l *loss) watch(nodes ...*machine) {
	create := &pb.WatchCreateRequest{Key: []byte(keyPrefix), RangeEnd: []byte(keyEnd), StartRevision: l.seen + 1}
	for _, m := range nodes {
		l.await(m.name+" takes a watch", func() bool {
			stream, err := conn{l.client.party, m.name}.watch(l.t.Context())
			if err == nil {
				err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
			}
			if err == nil {
				_, err = stream.Recv()
			}
			if err == nil {
				l.watches = append(l.watches, stream)
			}
			return err == nil
		})
	}
}

func (l *loss) checkContinues(nodes ...*machine) {
	for _, m := range nodes {
		if rev := l.put(m, "new-"+m.name); rev <= l.seen {
			l.t.Errorf("%s gave revision %d, and a lost write had %d", m.name, rev, l.seen)
		}
		lost := l.client.do(l.t.Context(), check.Op{Node: m.name, Kind: check.Read, Key: keyPrefix + "lost", End: keyPrefix + "losu"})
		if lost.Err != nil || len(lost.Saw) > 0 {
			l.t.Errorf("%s has lost keys: %v", m.name, lost)
		}
	}
	for _, stream := range l.watches {
		if resp, err := stream.Recv(); err != nil || resp.CompactRevision <= l.seen {
			l.t.Errorf("a watch that had seen revision %d got %v, %v", l.seen, resp, err)
		}
	}
	l.watches = nil
}
