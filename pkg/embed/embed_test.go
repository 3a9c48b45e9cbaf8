package embed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// patience returns a context whose timeout only a stuck test reaches.
func patience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func run(t *testing.T, c Config) (*Member, *clientv3.Client) {
	t.Helper()
	c.Log = t.Output()
	m, err := Start(patience(t), c)
	must(t, err)
	t.Cleanup(func() { must(t, m.Close()) })
	return m, connect(t, m.ClientConfig())
}

func connect(t *testing.T, c clientv3.Config) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(c)
	must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

func put(t *testing.T, client *clientv3.Client, key string) {
	t.Helper()
	_, err := client.Put(patience(t), key, "value")
	must(t, err)
}

func expectKeys(t *testing.T, client *clientv3.Client, want int64) {
	t.Helper()
	got, err := client.Get(patience(t), "", clientv3.WithPrefix())
	must(t, err)
	if got.Count != want {
		t.Fatalf("got %v, want %d keys", got.Kvs, want)
	}
}

// Two members in one process are one cluster. After both have been closed at once, a third one needs only the bucket.
func TestCloseLeavesNothingBehind(t *testing.T) {
	testutil.RealTime(t)
	t.Parallel()
	bucket, environment := t.TempDir(), os.Environ()
	a, viaA := run(t, Config{Bucket: bucket, DataDir: t.TempDir(), Name: "a"})
	b, viaB := run(t, Config{Bucket: bucket, DataDir: t.TempDir(), Name: "b"})
	events := viaA.Watch(patience(t), "one", clientv3.WithRev(1))
	put(t, viaB, "one")
	if got := <-events; len(got.Events) != 1 {
		t.Fatalf("the other member's watch got %+v", got)
	}
	put(t, viaA, "two")
	var closing errgroup.Group
	closing.Go(a.Close)
	closing.Go(b.Close)
	must(t, closing.Wait())
	<-a.Done()

	_, viaC := run(t, Config{Bucket: bucket, DataDir: t.TempDir(), Name: "c"})
	expectKeys(t, viaC, 2)
	if !slices.Equal(os.Environ(), environment) {
		t.Error("the environment has changed")
	}
}

// If the bucket is unavailable, a member can't upload the writes in its loss window. Close reports this, and the next
// start uploads them.
func TestCloseWithoutBucket(t *testing.T) {
	testutil.RealTime(t)
	t.Parallel()
	store, c := fault.New(memstore.New(time.Now)), Config{Bucket: t.TempDir(), DataDir: t.TempDir(), Log: t.Output()}
	begin := func(stopTimeout time.Duration) (*Member, *clientv3.Client) {
		o, err := c.serverOptions()
		must(t, err)
		o.Store, o.Settings.Cluster.Durability.Window = store, 10*time.Minute
		m, err := start(patience(t), o, nil, stopTimeout)
		must(t, err)
		t.Cleanup(func() { m.Close() })
		return m, connect(t, m.ClientConfig())
	}
	m, client := begin(time.Second)
	for ctx := patience(t); ; time.Sleep(20 * time.Millisecond) {
		term, err := m.server.Node.Active(ctx)
		must(t, errors.Join(err, ctx.Err()))
		if mode, _, _ := term.Status(); mode != registry.ModeObjectStorage { // cluster.json shows the new mode slightly before it takes effect
			break
		}
	}
	put(t, client, "key")
	store.Inject(fault.Fail(objectstore.ErrUnavailable))
	if err := m.Close(); !errors.Is(err, ErrDiskNeeded) || !strings.Contains(err.Error(), c.DataDir) {
		t.Fatalf("got %v, want ErrDiskNeeded and the directory", err)
	}
	store.Heal()
	m, client = begin(0)
	expectKeys(t, client, 1)
	must(t, m.Close())
}

func TestEncryptionAndUsers(t *testing.T) {
	testutil.RealTime(t)
	t.Parallel()
	ctx, key := patience(t), filepath.Join(t.TempDir(), "key")
	_, err := keyring.GenerateKeyFile(key)
	must(t, err)
	c := Config{Bucket: t.TempDir(), DataDir: t.TempDir(), Flags: map[string]string{"encryption-key": key}}
	m, client := run(t, c)
	_, err = client.UserAdd(ctx, "root", "secret")
	must(t, err)
	_, err = client.UserGrantRole(ctx, "root", "root")
	must(t, err)
	_, err = client.AuthEnable(ctx)
	must(t, err)
	if _, err := client.Put(ctx, "key", "value"); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("without a password: %v", err)
	}
	asRoot := m.ClientConfig()
	asRoot.Username, asRoot.Password = "root", "secret"
	put(t, connect(t, asRoot), "key")

	if _, err := Start(ctx, Config{Bucket: c.Bucket, DataDir: t.TempDir(), Name: "keyless"}); !errors.As(err, new(*keyring.WrongKeyError)) {
		t.Errorf("without the master key: %v", err)
	}
}

// A start that fails names the field to change, and leaves a running member alone.
func TestMistakes(t *testing.T) {
	testutil.RealTime(t)
	t.Parallel()
	first := Config{Bucket: t.TempDir(), DataDir: t.TempDir(), Name: "first"}
	_, client := run(t, first)
	taken, err := net.Listen("tcp", anyLocalPort)
	must(t, err)
	defer taken.Close()
	for says, mistake := range map[string]func(*Config){
		"Config.DataDir are required": func(c *Config) { c.DataDir = "" },
		"Config.Bucket: must be":      func(c *Config) { c.Bucket = "s4://bucket" },
		"Config.Name: ":               func(c *Config) { c.Name = "no/name" },
		"another Config.Name":         func(c *Config) { c.Name = first.Name },
		first.DataDir:                 func(c *Config) { c.DataDir = first.DataDir },
		"Config.PeerAddress: must be": func(c *Config) { c.PeerAddress = "2381" },
		"is already in use":           func(c *Config) { c.PeerAddress = taken.Addr().String() },
		"encryption-key":              func(c *Config) { c.Flags = map[string]string{"encrypton-key": "file"} },
		`no setting "enable-pprof"`:   func(c *Config) { c.Flags = map[string]string{"enable-pprof": "true"} },
		`no setting "sleep-after"`:    func(c *Config) { c.Flags = map[string]string{"sleep-after": "1m"} },
		"Config.Durability: must be":  func(c *Config) { c.Durability = "disk" },
		"Config.HistoryRetention: ":   func(c *Config) { c.HistoryRetention = 60 },
		"Config.Logger are both set":  func(c *Config) { c.Log, c.Logger = os.Stderr, slog.Default() },
		"is empty":                    func(c *Config) { c.Flags = map[string]string{"encryption-key": ""} },
		"a field of its own":          func(c *Config) { c.Flags = map[string]string{"node-id": "other"} },
	} {
		c := Config{Bucket: first.Bucket, DataDir: t.TempDir(), Name: "second"}
		mistake(&c)
		m, err := Start(patience(t), c)
		if err == nil {
			must(t, m.Close())
		}
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
	put(t, client, "key")
}

func TestStartGivesUp(t *testing.T) {
	testutil.RealTime(t)
	t.Parallel()
	o, err := Config{Bucket: t.TempDir(), DataDir: t.TempDir()}.serverOptions()
	must(t, err)
	o.Store = fault.New(memstore.New(time.Now), fault.Fail(objectstore.ErrUnavailable))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := start(ctx, o, nil, 0); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the context's error", err)
	}
	if err := o.Sockets.Peer.Close(); !errors.Is(err, net.ErrClosed) {
		t.Error("the peer port was still open")
	}
}

func TestPortsOnlyOnRequest(t *testing.T) {
	for want, flags := range map[string]map[string]string{
		"[   127.0.0.1:7000 127.0.0.1:7000] 0": nil,
		"[ :7001 :7002 127.0.0.1:7000 127.0.0.1:7001] 1": {
			"bind-election": ":7001", "bind-health": ":7002", "listen-client-urls": "http://127.0.0.1:7003",
		},
	} {
		o, err := Config{Bucket: t.TempDir(), DataDir: t.TempDir(), PeerAddress: "127.0.0.1:7000", Flags: flags}.serverOptions()
		must(t, err)
		p := o.Settings
		got := fmt.Sprint([]string{p.BindClient, p.BindElection, p.BindHealth, p.AdvertiseClient, p.AdvertiseElection}, len(p.Listeners.Endpoints()))
		if got != want {
			t.Errorf("%v: got %s, want %s", flags, got, want)
		}
	}
}

// A member in an empty remote bucket says why it doesn't start.
func TestStartWaitsForInit(t *testing.T) {
	testutil.RealTime(t)
	t.Parallel()
	ctx, giveUp := context.WithCancel(patience(t))
	defer giveUp()
	c := Config{Bucket: "s3://demo/prod", DataDir: t.TempDir(), PeerAddress: anyLocalPort, Log: onText{"cluster_awaited", giveUp}}
	o, err := c.serverOptions()
	must(t, err)
	o.Store = memstore.New(time.Now)
	if _, err := start(ctx, o, nil, 0); err == nil || !strings.Contains(err.Error(), "netsyctl init --encryption-key master.key --bucket s3://demo/prod") {
		t.Errorf("got %v, want an error with the command", err)
	}
}

// onText is a log that calls a function when a line has a text.
type onText struct {
	text string
	call func()
}

func (w onText) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.call()
	}
	return len(line), nil
}

func TestInitOfARemoteBucketNeedsAKey(t *testing.T) {
	st := memstore.New(time.Now)
	remote := config.Storage{Provider: config.ProviderS3}
	if err := initStore(t.Context(), st, nil, newbucket.SecrecyOf(remote, "", false)); err == nil || !strings.Contains(err.Error(), "call InitUnencrypted") {
		t.Errorf("got %v, want a refusal that names InitUnencrypted", err)
	}
	must(t, initStore(t.Context(), st, nil, newbucket.SecrecyOf(remote, "", true)))
}

func TestInitWithABadKeyCreatesNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "bucket")
	if err := Init(t.Context(), dir, "no-such-scheme:key"); err == nil {
		t.Error("Init accepted a malformed key")
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("got %v for the bucket's directory, want that it doesn't exist", err)
	}
}

func TestInit(t *testing.T) {
	testutil.RealTime(t)
	t.Parallel()
	c := Config{Bucket: t.TempDir(), DataDir: t.TempDir()}
	must(t, Init(t.Context(), c.Bucket, ""))
	_, client := run(t, c)
	put(t, client, "one")
	if err := Init(t.Context(), c.Bucket, ""); err == nil || !strings.Contains(err.Error(), "already holds a cluster") {
		t.Errorf("a second Init: got %v, want a refusal", err)
	}
	expectKeys(t, client, 1)
}
