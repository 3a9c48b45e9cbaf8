package server

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// TestStandbyIsLikeAnEmptyNode takes a standby node through a random life of a followed bucket, and
// through one of the ways in which a cutover ends. A node with an empty disk then meets the same
// ending in a copy of that bucket. Clients and the service manager must see no difference.
func TestStandbyIsLikeAnEmptyNode(t *testing.T) {
	testutil.Heavy(t)
	for seed := range testutil.Effort[uint64](140) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inLAN(t, func(l *lan) {
				life := newLife(l, seed)
				for range 25 {
					life.step()
				}
				end := endings[seed%uint64(len(endings))]
				got, want := life.conclude(end)
				if got != want {
					l.Errorf("after %s,\nand when %s, the standby node:\n%s\nbut an empty node:\n%s",
						strings.Join(life.story, ", "), end.name, got, want)
				}
				if !strings.Contains(want, end.expected) {
					l.Errorf("when %s, an empty node:\n%s\nwant %q", end.name, want, end.expected)
				}
			})
		})
	}
}

// life is a followed bucket, the accidents that happen to it, and a node that stands by there.
type life struct {
	*followedBucket
	random  *rand.Rand
	counter int      // makes each value and each chunk unique
	earlier []moment // to which the bucket and etcd can return
	story   []string

	node    command
	network *fault.Store // the node's view of the bucket
	running *host        // nil while the node is stopped
}

type moment struct {
	objects *memstore.Store
	records []record.Record
}

func newLife(l *lan, seed uint64) *life {
	b := l.followed()
	f := &life{followedBucket: b, random: rand.New(rand.NewPCG(seed, 0)), network: fault.New(b.Store)}
	f.Add(record.Record{Key: []byte(record.LeasesKey)})
	f.upload()
	f.node = b.command("node", "n")
	f.node.store, f.node.existing = f.network, true
	f.running = l.start(f.node)
	f.remember()
	return f
}

func (f *life) step() {
	events := []struct {
		name   string
		weight int
		happen func()
	}{
		{"writes", 6, f.write},
		{"a merge", 2, f.merge},
		{"a gap", 1, f.gap},
		{"a repair", 1, f.repair},
		{"a rewritten chunk", 2, f.rewrite},
		{"a backup", 1, f.remember},
		{"a return to a backup", 1, f.rollBack},
		{"an aborted cutover", 1, f.abort},
		{"a start in another prefix", 1, f.goAstray},
		{"an outage", 1, func() { f.network.Inject(fault.Fail(objectstore.ErrUnavailable)) }},
		{"the end of outages", 3, f.network.Heal},
		{"a stop", 1, f.stopNode},
		{"a start", 5, f.startNode},
		{"a long wait", 1, func() { time.Sleep(5 * time.Minute) }},
	}
	var lots []int
	for i, e := range events {
		lots = append(lots, slices.Repeat([]int{i}, e.weight)...)
	}
	e := events[lots[f.random.IntN(len(lots))]]
	f.story = append(f.story, e.name)
	e.happen()
	time.Sleep(time.Duration(f.random.IntN(8000)) * time.Millisecond)
}

// addRevision changes a key, a lease or a user.
func (f *life) addRevision() {
	f.counter++
	n := 1 + f.random.IntN(3)
	name := fmt.Sprint("name-", n)
	user, err := proto.Marshal(&authpb.User{Name: []byte(name)})
	f.lan.must(err)
	choices := []record.Record{
		{Key: []byte(name), Value: fmt.Append(nil, f.counter)},
		{Key: record.LeaseKey(int64(n)), Value: []byte("3600")},
		{Key: []byte(record.AuthPrefix + "users/" + name), Value: user},
	}
	r := choices[f.random.IntN(len(choices))]
	exists := false
	for _, earlier := range f.Recs {
		if string(earlier.Key) == string(r.Key) {
			exists = !earlier.Deleted
		}
	}
	if exists && (r.Internal() || f.random.IntN(3) == 0) {
		r = record.Record{Key: r.Key, Deleted: true}
	}
	f.Add(r)
}

// upload is like Flush, but gives the chunk an id of its own, as the follower does.
func (f *life) upload() {
	f.counter++
	header := datafile.Header{LeaderID: bucket.FollowerID, Epoch: 1, ChunkID: datafile.ChunkID(fmt.Sprintf("%016d", f.counter))}
	body, err := datafile.EncodeChunk(header, f.Recs[f.Sent:])
	f.lan.must(err)
	f.Put(objectlog.ChunkKey(record.Revision(f.Sent+1)), body)
	f.Sent = len(f.Recs)
}

func (f *life) write() {
	for range 1 + f.random.IntN(3) {
		f.addRevision()
	}
	f.upload()
}

func (f *life) list(prefix string) []objectlog.File {
	page, err := objectlog.ListPage(f.lan.Context(), f.Store, prefix, 0, 0)
	f.lan.must(err)
	return page.Files
}

func (f *life) newestSnapshot() record.Revision {
	return objectlog.Newest(f.list(objectlog.SnapshotPrefix)).Revision
}

// merge writes a snapshot, and frees the chunks that two snapshots cover.
func (f *life) merge() {
	previous := f.newestSnapshot()
	f.write()
	f.Snapshot(previous, f.end())
	for _, chunk := range f.list(objectlog.ChunkPrefix) {
		if chunk.Revision <= previous {
			f.Remove(chunk.Key)
		}
	}
}

// takeSnapshotOfEtcd continues the history after the given revision from a snapshot.
func (f *life) takeSnapshotOfEtcd(after record.Revision) {
	end := f.end()
	f.counter++
	gap := registry.Gap{After: after, Before: end, Ended: time.UnixMilli(int64(f.counter))}
	f.change(func(c *registry.Cutover) { c.Followed.AddGap(gap) })
	time.Sleep(time.Duration(f.random.IntN(8000)) * time.Millisecond)
	f.Snapshot(end-1, end)
	f.Sent = len(f.Recs)
}

func (f *life) gap() {
	after := f.end()
	f.addRevision()
	f.addRevision()
	f.takeSnapshotOfEtcd(after)
}

// repair replaces the last revision by a snapshot of etcd, which has other records of leases and users.
func (f *life) repair() {
	f.write()
	f.continueFrom(f.Recs[:len(f.Recs)-1])
	f.addRevision()
	f.takeSnapshotOfEtcd(f.end())
}

// rewrite stores a chunk, and loses it once a running node has had time to load it. The follower then
// sends the same revisions again, with other records.
func (f *life) rewrite() {
	f.write()
	time.Sleep(6 * time.Second)
	last, end := objectlog.Newest(f.list(objectlog.ChunkPrefix)), f.end()
	f.Remove(last.Key)
	f.continueFrom(f.Recs[:last.Revision-1])
	for f.end() < end {
		f.addRevision()
	}
	f.upload()
}

// continueFrom makes the given records, which must be in the bucket, the whole true history.
func (f *life) continueFrom(records []record.Record) {
	next := buckettest.New(f.lan)
	next.Seal(1)
	for _, r := range records[1:] {
		next.Add(record.Record{Key: r.Key, Value: r.Value, Deleted: r.Deleted})
	}
	next.Store, next.Sent = f.Store, len(records)
	f.Fixture = next
}

func (f *life) remember() {
	f.earlier = append(f.earlier, moment{f.Store.Clone(), slices.Clone(f.Recs)})
}

func (f *life) rollBack() {
	then := f.earlier[f.random.IntN(len(f.earlier))]
	for key := range f.objects(f.Store) {
		f.Remove(key)
	}
	for key, body := range f.objects(then.objects) {
		f.Put(key, body)
	}
	f.continueFrom(then.records)
	for range f.random.IntN(4) {
		f.write()
	}
}

// objects returns everything but the reports and tests of processes.
func (f *life) objects(st objectstore.Store) map[string][]byte {
	ctx, all := f.lan.Context(), map[string][]byte{}
	f.lan.must(objectstore.ListAll(ctx, st, "", "", func(o objectstore.Info) (err error) {
		if !strings.HasPrefix(o.Key, "probe/") {
			all[o.Key], _, err = objectstore.ReadAll(ctx, st, o.Key, 1<<20)
		}
		return err
	}))
	return all
}

func (f *life) beginAttempt() {
	f.counter++
	f.change(func(c *registry.Cutover) { c.State, c.Fence = registry.CutoverPending, uint64(f.counter) })
	time.Sleep(time.Duration(f.random.IntN(3000)) * time.Millisecond)
}

func (f *life) abort() {
	f.beginAttempt()
	f.change(func(c *registry.Cutover) { *c = c.Aborted() })
}

func (f *life) startNode() {
	if f.running == nil {
		f.running = f.lan.start(f.node)
	}
}

func (f *life) stopNode() {
	if f.running == nil {
		return
	}
	f.running.stop()
	if err := f.running.err; err != nil {
		f.lan.Errorf("after %s, the standby node ends with: %v", strings.Join(f.story, ", "), err)
	}
	f.running = nil
}

func (f *life) goAstray() {
	f.stopNode()
	standby, empty := f.node, f.node
	standby.store = memstore.New(time.Now)
	empty.store, empty.dir = standby.store, fastDir(f.lan.T)
	got, want := f.lan.start(standby).failure(), f.lan.start(empty).failure()
	if got == nil || exitStatus(got) != exitStatus(want) {
		f.lan.Errorf("in an empty prefix, the standby node ends with %v, and an empty node with %v", got, want)
	}
}

// exitStatus is the status with which netsy-node would exit.
func exitStatus(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.As(err, new(*Misconfigured)):
		return 78
	case errors.Is(err, node.ErrDiskNeeded):
		return 75
	}
	return 1
}

// ending is what happens from the hand-over on. Its function returns what was seen of the node.
type ending struct {
	name     string
	role     string // the node's
	isLate   bool   // the node is stopped until the function starts it
	expected string // a part of the result
	run      func(s *stage) string
}

// stage is a bucket that has just been handed over, and a node.
type stage struct {
	*followedBucket
	network *fault.Store
	node    func() *host // starts the node, unless it is running
}

const served = "owner=owner@2"

var endings = []ending{
	{name: "the node elects itself", role: "node", expected: served, run: func(s *stage) string {
		return s.contentsAndExit(s.node())
	}},
	{name: "the node starts after the hand-over", role: "node", isLate: true, expected: served, run: func(s *stage) string {
		return s.contentsAndExit(s.node())
	}},
	{name: "the bucket fails before the cluster begins", role: "node", expected: served, run: func(s *stage) string {
		s.network.Inject(fault.If(fault.Puts("leader/"), fault.Fail(objectstore.ErrUnavailable)))
		h := s.node()
		time.Sleep(time.Minute)
		s.network.Heal()
		return s.contentsAndExit(h)
	}},
	{name: "the elector is late", role: "bare-node", expected: served, run: func(s *stage) string {
		h := s.node()
		time.Sleep(time.Minute)
		defer s.lan.start(s.command("elector", "e")).stop()
		return s.contentsAndExit(h)
	}},
	{name: "the node joins a running cluster", role: "bare-node", isLate: true, expected: served, run: func(s *stage) string {
		first := s.lan.start(s.command("node", "first"))
		defer first.stop()
		s.contents(first)
		return s.contentsAndExit(s.node())
	}},
	{name: "the node is stopped before any elector runs", role: "bare-node", expected: "exit status 0", run: func(s *stage) string {
		h := s.node()
		time.Sleep(time.Minute)
		return exitOf(h)
	}},
	{name: "the hand-over is revoked", role: "node", isLate: true, expected: "exit status 78", run: func(s *stage) string {
		s.change(func(c *registry.Cutover) { *c = c.Aborted() })
		return exitOf(s.node())
	}},
}

// conclude returns the results of the standby node, and of a node with an empty disk.
func (f *life) conclude(e ending) (standby, empty string) {
	f.network.Heal()
	if e.role != f.node.role || e.isLate {
		wasRunning := f.running != nil
		f.stopNode()
		f.node.role = e.role
		if wasRunning && !e.isLate {
			f.startNode()
		}
	}
	f.beginAttempt()
	if f.random.IntN(3) == 0 { // the cutover takes the follower's place, and so repairs the log's end
		f.story = append(f.story, "a rewritten chunk during the attempt")
		f.rewrite()
	}
	origin, compaction := f.end()+1, f.newestSnapshot()
	f.change(func(c *registry.Cutover) {
		c.State, c.Origin = registry.CutoverDone, origin
		c.Followed.Handover = registry.Handover{Epoch: 100, Compaction: compaction}
	})
	f.Seal(2)

	twin := &followedBucket{buckettest.New(f.lan), f.lan}
	for key, body := range f.objects(f.Store) {
		twin.Put(key, body)
	}
	standby = e.run(&stage{f.followedBucket, f.network, func() *host {
		f.startNode()
		return f.running
	}})
	network, fresh := fault.New(twin.Store), f.node
	fresh.store, fresh.dir = network, fastDir(f.lan.T)
	return standby, e.run(&stage{twin, network, func() *host { return f.lan.start(fresh) }})
}

func exitOf(h *host) string {
	h.stop()
	return fmt.Sprint("exit status ", exitStatus(h.err))
}

func (s *stage) contentsAndExit(h *host) string { return s.contents(h) + "\n" + exitOf(h) }

// contents describes a node's keys, leases and users, as a client reads them once the node is ready.
func (s *stage) contents(h *host) string {
	l := s.lan
	deadline := time.Now().Add(time.Minute)
	for l.at(h.name) != h || !h.node.Readiness().OK() {
		if h.failure() != nil || time.Now().After(deadline) {
			return fmt.Sprint("never ready: ", h.failure())
		}
		time.Sleep(time.Second)
	}
	port, server := bufconn.Listen(16<<10), grpc.NewServer(etcdapi.GRPCOptions()...)
	h.node.API().Register(server)
	go server.Serve(port)
	defer server.Stop()
	conn, err := grpc.NewClient("passthrough:///", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return port.DialContext(ctx) }))
	l.must(err)
	defer conn.Close()

	var lines []string
	keys, err := pb.NewKVClient(conn).Range(l.Context(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	l.must(err)
	for _, kv := range keys.Kvs {
		lines = append(lines, fmt.Sprintf("%s=%s, version %d, revisions %d to %d", kv.Key, kv.Value, kv.Version, kv.CreateRevision, kv.ModRevision))
	}
	leases, err := pb.NewLeaseClient(conn).LeaseLeases(l.Context(), &pb.LeaseLeasesRequest{})
	l.must(err)
	for _, lease := range leases.Leases {
		lines = append(lines, fmt.Sprint("lease ", lease.ID))
	}
	users, err := pb.NewAuthClient(conn).UserList(l.Context(), &pb.AuthUserListRequest{})
	l.must(err)
	for _, user := range users.Users {
		lines = append(lines, "user "+user)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
