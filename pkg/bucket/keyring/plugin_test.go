package keyring

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	kmsapi "k8s.io/kms/apis/v2"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// rotatedKMS is a healthy plugin whose key has gone from version 1 to 2.
type rotatedKMS struct {
	kmsapi.UnimplementedKeyManagementServiceServer
	failures atomic.Int64 // number of Decrypt calls that will fail
}

func (*rotatedKMS) Status(context.Context, *kmsapi.StatusRequest) (*kmsapi.StatusResponse, error) {
	return &kmsapi.StatusResponse{Version: "v2", Healthz: "ok", KeyId: "key/2"}, nil
}

func (*rotatedKMS) Encrypt(_ context.Context, r *kmsapi.EncryptRequest) (*kmsapi.EncryptResponse, error) {
	return &kmsapi.EncryptResponse{Ciphertext: r.Plaintext, KeyId: "key/2"}, nil
}

func (k *rotatedKMS) Decrypt(_ context.Context, r *kmsapi.DecryptRequest) (*kmsapi.DecryptResponse, error) {
	if k.failures.Add(-1) >= 0 || filepath.Dir(r.KeyId) != "key" {
		return nil, errors.New("the request failed") // with the code Unknown
	}
	return &kmsapi.DecryptResponse{Plaintext: r.Ciphertext}, nil
}

// plugin serves a plugin until the test ends, and returns it as a master key.
func (f *fixture) plugin(service kmsapi.KeyManagementServiceServer) Master {
	dir, err := os.MkdirTemp("", "kms") // t.TempDir can be too long for a socket
	f.ok(err)
	f.Cleanup(func() { os.RemoveAll(dir) })
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	f.ok(err)
	server := grpc.NewServer()
	kmsapi.RegisterKeyManagementServiceServer(server, service)
	go server.Serve(l)
	f.Cleanup(server.Stop)
	master, err := ParseMaster("unix://" + l.Addr().String())
	f.ok(err)
	return master
}

// pinnedKMS is a plugin that knows one version of its key, like Azure's.
type pinnedKMS struct {
	kmsapi.UnimplementedKeyManagementServiceServer
	keyID string
}

func (k *pinnedKMS) Status(context.Context, *kmsapi.StatusRequest) (*kmsapi.StatusResponse, error) {
	return &kmsapi.StatusResponse{Version: "v2", Healthz: "ok", KeyId: k.keyID}, nil
}

func (k *pinnedKMS) Encrypt(_ context.Context, r *kmsapi.EncryptRequest) (*kmsapi.EncryptResponse, error) {
	return &kmsapi.EncryptResponse{Ciphertext: r.Plaintext, KeyId: k.keyID}, nil
}

func (k *pinnedKMS) Decrypt(_ context.Context, r *kmsapi.DecryptRequest) (*kmsapi.DecryptResponse, error) {
	if r.KeyId != k.keyID {
		return nil, errors.New("another key")
	}
	return &kmsapi.DecryptResponse{Plaintext: r.Ciphertext}, nil
}

func TestKMSPinnedToOneVersion(t *testing.T) {
	testutil.RealTime(t)
	f := &fixture{T: t, ctx: t.Context(), store: memstore.New(time.Now)}
	old, next := f.plugin(&pinnedKMS{keyID: "key/1"}), f.plugin(&pinnedKMS{keyID: "key/2"})
	f.write(f.create(old))
	_, err := Open(f.ctx, f.store, next)
	f.fails(err, ErrWrongKey, "set the old version again")

	f.add(f.open(old), next, KindKMS)
	f.ok(f.readLog(f.open(old)))
	changed := f.plugin(&pinnedKMS{keyID: "key/2"}) // a node's own plugin, at another socket
	f.ok(f.readLog(f.open(changed)))
}

func TestKMSHiccupAfterRotation(t *testing.T) {
	testutil.RealTime(t)
	f, service := &fixture{T: t}, &rotatedKMS{}
	master := f.plugin(service)
	for failures := range int64(5) {
		service.failures.Store(failures)
		_, err := master.Unwrap(t.Context(), Wrapped{KeyID: "key/1", Data: []byte("secret")})
		if errors.Is(err, ErrWrongKey) || (err == nil) != (failures < 2) {
			t.Errorf("after %d failures: %v", failures, err)
		}
	}
	service.failures.Store(0)
	_, err := master.Unwrap(t.Context(), Wrapped{KeyID: "another/1", Data: []byte("secret")})
	f.fails(err, ErrWrongKey, "key/2")
}

func TestKMSIsAskedAgainBeforeItsKeyCountsAsWrong(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.create(&fakeKMS{KeyFile: fileKey(1)})
		kms := &fakeKMS{KeyFile: fileKey(2)}
		o := Options{Store: f.store, Master: kms, Role: presence.Node, Name: "a"}
		_, err := Join(f.ctx, o)
		f.fails(err, ErrWrongKey, "")
		o.Waiting = func(error) { kms.KeyFile = fileKey(1) }
		_, err = Join(f.ctx, o)
		f.ok(err)
	})
}
