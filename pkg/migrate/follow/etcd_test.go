package follow

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

const (
	modelClusterID = 7
	modelLease     = 9
	modelLeaseTTL  = 60
	// watchBatch is the number of revisions that etcd sends at once to a watch that is behind.
	watchBatch = 1000
)

// modelEtcd is an etcd that a test writes to, compacts and restores. It answers the requests that a
// follower may send, remembers its whole history as the truth, and counts what it has been made to do.
type modelEtcd struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedAuthServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer

	t   *testing.T
	dir string

	mu sync.Mutex
	modelState
}

// modelState is what modelEtcd.mu guards.
type modelState struct {
	history   []events // by revision; 0 and 1 have no events
	former    []events // the history before the first restore or corruption, or nil
	keys      keySet   // at the last revision
	compacted int64
	users     []string
	members   []*pb.Member
	written   chan struct{} // closed and replaced by each write

	size, quota  int64         // of the database, as Status reports them
	snapshotTime time.Duration // how long a download takes
	growth       int64         // of the database, in each second of a download

	costs costs
}

// costs is the work that followers have caused.
type costs struct {
	snapshots int
	decoded   int64 // revisions: for each batch that etcd sends, it decodes the whole backlog
}

type keySet map[string]*mvccpb.KeyValue

func (keys keySet) apply(revision events) {
	for _, e := range revision {
		if e.Type == mvccpb.Event_DELETE {
			delete(keys, string(e.Kv.Key))
		} else {
			keys[string(e.Kv.Key)] = e.Kv
		}
	}
}

func (keys keySet) String() (all string) {
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		kv := keys[key]
		all += fmt.Sprintf("%s=%s@%d/%d/%d/%d ", key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
	return all
}

func newModelEtcd(t *testing.T, dir string) *modelEtcd {
	return &modelEtcd{t: t, dir: dir, modelState: modelState{
		history: make([]events, 2),
		keys:    keySet{},
		members: []*pb.Member{{ID: 1, Name: "m1", PeerURLs: []string{"http://m1:2380"}}},
		written: make(chan struct{}),
		size:    1 << 20,
		quota:   2 << 30,
	}}
}

// change lets a test alter the state.
func (e *modelEtcd) change(do func(*modelState)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do(&e.modelState)
}

// state returns a shallow copy of the state.
func (e *modelEtcd) state() modelState {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.modelState
}

func (s modelState) revision() int64 { return int64(len(s.history) - 1) }

func (s modelState) keysAt(revision int64) keySet {
	keys := keySet{}
	for _, changes := range s.history[:revision+1] {
		keys.apply(changes)
	}
	return keys
}

// followedKeysAt is keysAt for the history that a bucket must keep, whatever has happened to etcd since.
func (s modelState) followedKeysAt(revision int64) keySet {
	if s.former != nil {
		s.history = s.former
	}
	return s.keysAt(revision)
}

// fork lets the caller rewrite the history.
func (s *modelState) fork() {
	if s.former == nil {
		s.former = s.history
	}
	s.history = slices.Clone(s.history)
}

func (s modelState) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: modelClusterID, MemberId: 1, Revision: s.revision()}
}

// putEvent returns the event of a put in the next revision.
func (s *modelState) putEvent(key, value string, lease int64) *mvccpb.Event {
	next := s.revision() + 1
	event := put(key, next, next, 1, lease)
	if was, exists := s.keys[key]; exists {
		event.Kv.CreateRevision = was.CreateRevision
		event.Kv.Version = was.Version + 1
	}
	event.Kv.Value = []byte(value)
	return event
}

func (s *modelState) commit(revision ...*mvccpb.Event) {
	s.history = append(s.history, revision)
	s.keys.apply(revision)
	close(s.written)
	s.written = make(chan struct{})
}

func (e *modelEtcd) put(key, value string) {
	e.change(func(s *modelState) { s.commit(s.putEvent(key, value, 0)) })
}

// write adds n revisions: updates, keys with a lease, and transactions with a deletion.
func (e *modelEtcd) write(n int) {
	e.change(func(s *modelState) {
		for range n {
			next := s.revision() + 1
			update := s.putEvent(fmt.Sprint("key-", next%3), fmt.Sprint(next), 0)
			switch _, hasLeased := s.keys["leased"]; {
			case next%2 == 0:
				s.commit(update)
			case hasLeased:
				s.commit(update, del("leased", next))
			default:
				s.commit(s.putEvent("leased", "", modelLease))
			}
		}
	})
}

// compact drops all history but the last revision's.
func (e *modelEtcd) compact() {
	e.change(func(s *modelState) { s.compacted = s.revision() - 1 })
}

// restore returns to an earlier revision, and keeps the cluster's id. It ends all watches.
func (e *modelEtcd) restore(revision int64) {
	e.change(func(s *modelState) {
		s.fork()
		s.history = s.history[:revision+1]
		s.keys = s.keysAt(revision)
		s.compacted = min(s.compacted, revision-1)
		close(s.written)
		s.written = make(chan struct{})
	})
}

// corrupt changes the value of a key's last version, without a revision.
func (e *modelEtcd) corrupt(key string) {
	e.change(func(s *modelState) {
		was := s.keys[key]
		event := put(key, was.CreateRevision, was.ModRevision, was.Version, was.Lease)
		event.Kv.Value = []byte("corrupt")
		s.fork()
		s.history[was.ModRevision] = events{event}
		s.keys[key] = event.Kv
	})
}

func (e *modelEtcd) Range(_ context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	s := e.state()
	at := cmp.Or(req.Revision, s.revision())
	resp := &pb.RangeResponse{Header: s.header()}
	switch {
	case at < s.compacted:
		return nil, rpctypes.ErrGRPCCompacted
	case at > s.revision():
		return nil, rpctypes.ErrGRPCFutureRev
	case req.CountOnly:
		return resp, nil
	}
	keys := s.keysAt(at)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if key != string(req.Key) && !bytes.Equal(req.RangeEnd, everyKey) {
			continue
		}
		resp.Count++
		if req.Limit == 0 || resp.Count <= req.Limit {
			resp.Kvs = append(resp.Kvs, keys[key])
		}
	}
	return resp, nil
}

// watchBatches sends the history from a revision on, and calls ready before each batch.
func (e *modelEtcd) watchBatches(stream pb.Watch_WatchServer, ready func() error) error {
	req, err := stream.Recv()
	if err != nil {
		return err
	}
	for next := req.GetCreateRequest().StartRevision; ; {
		if err := ready(); err != nil {
			return err
		}
		s := e.state()
		resp := &pb.WatchResponse{Header: s.header()}
		switch {
		case next > s.revision()+1:
			return rpctypes.ErrGRPCStopped
		case next > s.revision():
			select {
			case <-s.written:
				continue
			case <-stream.Context().Done():
				return nil
			}
		case next < s.compacted:
			resp.CompactRevision, resp.Canceled = s.compacted, true
			return stream.Send(resp)
		}
		backlog := s.history[next:]
		batch := backlog[:min(len(backlog), watchBatch)]
		e.change(func(s *modelState) { s.costs.decoded += int64(len(backlog)) })
		resp.Events = slices.Concat(batch...)
		if err := stream.Send(resp); err != nil {
			return err
		}
		next += int64(len(batch))
		if len(batch) < len(backlog) {
			time.Sleep(100 * time.Millisecond) // etcd's period for watches that are behind
		}
	}
}

func (e *modelEtcd) LeaseTimeToLive(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	return &pb.LeaseTimeToLiveResponse{GrantedTTL: modelLeaseTTL}, nil
}

func (s modelState) authRevision() uint64 { return uint64(1 + len(s.users)) }

func (e *modelEtcd) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{AuthRevision: e.state().authRevision()}, nil
}

func (e *modelEtcd) UserList(context.Context, *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	return &pb.AuthUserListResponse{Users: e.state().users}, nil
}

func (e *modelEtcd) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Members: e.state().members}, nil
}

func (e *modelEtcd) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	s := e.state()
	return &pb.StatusResponse{
		Header: s.header(), Version: "3.6.0", RaftIndex: 1 << 40,
		DbSize: s.size, DbSizeInUse: s.size, DbSizeQuota: s.quota,
	}, nil
}

func (e *modelEtcd) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	e.change(func(s *modelState) { s.costs.snapshots++ })
	s := e.state()
	file, err := s.database(e.dir)
	if err != nil {
		e.t.Errorf("writing etcd's database: %v", err)
		return err
	}
	pieces := 1 + int(s.snapshotTime/time.Second)
	for piece := range slices.Chunk(file, 1+len(file)/pieces) {
		if err := stream.Send(&pb.SnapshotResponse{Blob: piece}); err != nil {
			return err
		}
		if err := wait.For(stream.Context(), min(s.snapshotTime, time.Second)); err != nil {
			return err
		}
		e.change(func(s *modelState) { s.size += s.growth })
	}
	return nil
}

// database returns what etcdctl snapshot save would write.
func (s modelState) database(dir string) ([]byte, error) {
	home, err := os.MkdirTemp(dir, "")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(home)
	path := filepath.Join(home, "db")
	contents, err := s.buckets()
	if err != nil {
		return nil, err
	}
	// bbolt syncs the file that it creates, which would take most of a test's time.
	empty, err := emptyDatabase()
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(path, empty, 0o600); err != nil {
		return nil, err
	}
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoGrowSync: true})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	if err := db.Update(func(tx *bolt.Tx) error { return fillDatabase(tx, contents) }); err != nil {
		return nil, err
	}
	file, err := os.ReadFile(path)
	sum := sha256.Sum256(file)
	return append(file, sum[:]...), err
}

var emptyDatabase = sync.OnceValues(func() ([]byte, error) {
	home, err := os.MkdirTemp("", "")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(home)
	path := filepath.Join(home, "db")
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	return os.ReadFile(path)
})

func fillDatabase(tx *bolt.Tx, contents map[string]map[string][]byte) error {
	for name, values := range contents {
		b, err := tx.CreateBucket([]byte(name))
		if err != nil {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if err := b.Put([]byte(key), values[key]); err != nil {
				return err
			}
		}
	}
	return nil
}

// buckets returns the contents of the database, in etcd's schema.
func (s modelState) buckets() (_ map[string]map[string][]byte, err error) {
	number := func(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
	place := func(revision, sub int) []byte {
		return slices.Concat(number(int64(revision)), []byte("_"), number(int64(sub)))
	}
	entries, meta, users := map[string][]byte{}, map[string][]byte{}, map[string][]byte{}
	for revision, changes := range s.history {
		for sub, event := range changes {
			key, kv := string(place(revision, sub)), event.Kv
			if event.Type == mvccpb.Event_DELETE {
				key, kv = key+"t", &mvccpb.KeyValue{Key: kv.Key}
			}
			if entries[key], err = proto.Marshal(kv); err != nil {
				return nil, err
			}
		}
	}
	if s.compacted > 0 {
		meta["scheduledCompactRev"] = place(int(s.compacted), 0)
	}
	for _, name := range s.users {
		if users[name], err = proto.Marshal(&authpb.User{Name: []byte(name)}); err != nil {
			return nil, err
		}
	}
	id, ttl := byte(protowire.EncodeTag(1, protowire.VarintType)), byte(protowire.EncodeTag(2, protowire.VarintType))
	return map[string]map[string][]byte{
		"key":       entries,
		"meta":      meta,
		"lease":     {string(number(modelLease)): {id, modelLease, ttl, modelLeaseTTL}},
		"auth":      {"authRevision": number(int64(s.authRevision()))},
		"authUsers": users,
	}, nil
}
