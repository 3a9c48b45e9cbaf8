package keyring

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	kmsapi "k8s.io/kms/apis/v2"
)

// rotatedKMS is a healthy plugin whose key has gone from version 1 to 2.
type rotatedKMS struct {
	kmsapi.UnimplementedKeyManagementServiceServer
	failures atomic.Int64 // of the next calls of Decrypt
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

func TestKMSHiccupAfterRotation(t *testing.T) {
	f := &fixture{T: t}
	dir, err := os.MkdirTemp("", "kms") // t.TempDir can be too long for a socket
	f.ok(err)
	defer os.RemoveAll(dir)
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	f.ok(err)
	service, server := &rotatedKMS{}, grpc.NewServer()
	kmsapi.RegisterKeyManagementServiceServer(server, service)
	go server.Serve(l)
	defer server.Stop()
	master, err := ParseMaster("unix://" + l.Addr().String())
	f.ok(err)

	for failures := range int64(5) {
		service.failures.Store(failures)
		_, err := master.Unwrap(t.Context(), Wrapped{KeyID: "key/1", Data: []byte("secret")})
		if errors.Is(err, ErrWrongKey) || (err == nil) != (failures < 2) {
			t.Errorf("after %d failures: %v", failures, err)
		}
	}
	service.failures.Store(0)
	_, err = master.Unwrap(t.Context(), Wrapped{KeyID: "another/1", Data: []byte("secret")})
	f.fails(err, ErrWrongKey, "key/2")
}

func TestKMSIsAskedAgainBeforeItsKeyCountsAsWrong(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.create(&fakeKMS{KeyFile: fileKey(1)})
		kms := &fakeKMS{KeyFile: fileKey(2)}
		o := Options{Store: f.store, Master: kms, Role: RoleNode, Name: "a"}
		_, err := Join(f.ctx, o)
		f.fails(err, ErrWrongKey, "")
		o.Waiting = func(error) { kms.KeyFile = fileKey(1) }
		_, err = Join(f.ctx, o)
		f.ok(err)
	})
}
