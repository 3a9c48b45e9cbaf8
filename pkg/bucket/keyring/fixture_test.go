package keyring

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func fileKey(seed byte) *KeyFile { return newKeyFile("/key", [secretSize]byte{seed}) }

// fakeKMS is a master key that can be unavailable, and counts its calls.
type fakeKMS struct {
	*KeyFile
	down  atomic.Bool
	calls atomic.Int64
}

func (k *fakeKMS) Kind() Kind { return KindKMS }

func (k *fakeKMS) Wrap(ctx context.Context, secret []byte) (Wrapped, error) {
	if k.calls.Add(1); k.down.Load() {
		return Wrapped{}, errors.New("no answer")
	}
	return k.KeyFile.Wrap(ctx, secret)
}

func (k *fakeKMS) Unwrap(ctx context.Context, w Wrapped) ([]byte, error) {
	if k.calls.Add(1); k.down.Load() {
		return nil, errors.New("no answer")
	}
	return k.KeyFile.Unwrap(ctx, w)
}

// fixture is a bucket under fake time.
type fixture struct {
	*testing.T
	ctx   context.Context
	store *memstore.Store
	last  record.Revision // last revision in the log
}

func inFixture(t *testing.T, fn func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { fn(&fixture{T: t, ctx: t.Context(), store: memstore.New(time.Now)}) })
}

func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) fails(err, kind error, words string) {
	f.Helper()
	if err == nil || kind != nil && !errors.Is(err, kind) || !strings.Contains(err.Error(), words) {
		f.Fatalf("got %v, want %v with %q", err, kind, words)
	}
}

func (f *fixture) create(m Master) *Ring {
	f.Helper()
	r, err := Create(f.ctx, f.store, m)
	f.ok(err)
	return r
}

func (f *fixture) open(m Master) *Ring {
	f.Helper()
	r, err := Open(f.ctx, f.store, m)
	f.ok(err)
	return r
}

func (f *fixture) document() *Document {
	f.Helper()
	d, err := Read(f.ctx, f.store)
	f.ok(err)
	return d
}

func (f *fixture) status() *Status {
	f.Helper()
	s, err := ReadStatus(f.ctx, f.store, nil)
	f.ok(err)
	return s
}

func (f *fixture) put(key string, body []byte) {
	f.Helper()
	_, err := f.store.Put(f.ctx, key, body, objectstore.Always())
	f.ok(err)
}

func (f *fixture) remove(key string) { f.ok(f.store.Delete(f.ctx, key, objectstore.Always())) }

func (f *fixture) add(r *Ring, m Master, kind Kind) MasterKey {
	f.Helper()
	entry, _, err := r.AddMaster(f.ctx, m, kind)
	f.ok(err)
	return entry
}

func (f *fixture) rotate(r *Ring) datafile.KeyID {
	f.Helper()
	id, err := r.Stage(f.ctx)
	f.ok(err)
	f.ok(r.AwaitRotation(f.ctx, func(string) {}))
	return id
}

func (f *fixture) retire(r *Ring, id datafile.KeyID) error {
	return r.RetireData(f.ctx, id, func() (Use, error) { return FindUse(f.ctx, f.store, id, func(int) {}) })
}

// file returns a data file of one revision, with r's write key, or plain if r is nil.
func (f *fixture) file(r *Ring, rev record.Revision) []byte {
	f.Helper()
	var key *datafile.Key
	var err error
	if r != nil {
		key, err = r.WriteKey(f.ctx)
		f.ok(err)
	}
	rec := record.Record{Revision: rev, Epoch: 1, Key: []byte("k"), Value: make([]byte, 100), Created: true, CreateRevision: rev, Version: 1}
	b, err := datafile.EncryptChunk(key, datafile.Header{Epoch: 1}, []record.Record{rec})
	f.ok(err)
	return b
}

// write appends a chunk to the log, and returns its key.
func (f *fixture) write(r *Ring) string {
	f.Helper()
	f.last++
	f.put(objectlog.ChunkKey(f.last), f.file(r, f.last))
	return objectlog.ChunkKey(f.last)
}

// readLog decrypts all chunks with r.
func (f *fixture) readLog(r *Ring) error {
	chunks, err := bucket.Slots(f.ctx, f.store, 0)
	f.ok(err)
	return bucket.ReadChunks(f.ctx, encryption.With(f.store, r), chunks, func(c *objectlog.Slot) error { return c.Err })
}

// process is a simulated server that has joined the keyring.
type process struct {
	*Ring
	kill func() error // stops without calling Leave, and returns Run's result
}

func (p *process) stop(ctx context.Context) {
	_ = p.kill()
	p.Leave(ctx)
}

// start calls Join and Run. If the process is a node, start also registers it.
func (f *fixture) start(o Options) *process {
	f.Helper()
	if o.Store == nil {
		o.Store = f.store
	}
	r, err := Join(f.ctx, o)
	f.ok(err)
	if o.Role == presence.Node {
		f.register(o.Name, true)
	}
	ctx, cancel := context.WithCancel(f.ctx)
	done := make(chan struct{})
	var result error
	go func() { defer close(done); result = r.Run(ctx) }()
	p := &process{r, func() error { cancel(); <-done; return result }}
	f.Cleanup(func() { _ = p.kill() })
	return p
}

func (f *fixture) node(name string, m Master) *process {
	f.Helper()
	return f.start(Options{Master: m, Role: presence.Node, Name: name})
}

func (f *fixture) register(name string, hasKey bool) {
	f.Helper()
	reg := registry.New(f.store, "c")
	old, _ := reg.Node(f.ctx, name)
	f.ok(reg.RegisterNode(f.ctx, registry.Node{NodeID: name, Incarnation: "i", StartCount: old.StartCount + 1,
		ClientURLs: []string{name}, PeerURLs: []string{name}, HasKey: hasKey}))
}

// elect runs an elector that creates the cluster and holds the lock until stop is called. r is its keyring, or nil.
func (f *fixture) elect(r *Ring) (stop func()) {
	f.Helper()
	var keys encryption.Keyring
	if r != nil {
		keys = r
	}
	_, err := registry.ForServer(f.store, "c", keys).EnsureCluster(f.ctx, -1)
	f.ok(err)
	lock, err := leaderlock.New(leaderlock.Options{Store: f.store, Keys: keys, Key: bucket.ElectorLockKey, ClusterID: "c", LeaderID: "e",
		RenewEvery: 20 * time.Second, Timeout: time.Minute})
	f.ok(err)
	ctx, cancel := context.WithCancel(f.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = lock.Run(ctx, func(ctx context.Context) error { <-ctx.Done(); return nil })
	}()
	synctest.Wait()
	stop = func() { cancel(); <-done }
	f.Cleanup(stop)
	return stop
}

// awaitPolls waits until every process has read the keyring and acted on it.
func awaitPolls() {
	synctest.Sleep(3 * time.Minute)
}
