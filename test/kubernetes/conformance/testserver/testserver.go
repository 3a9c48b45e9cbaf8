// Package testserver stands in for k8s.io/apiserver/pkg/storage/etcd3/testserver while the
// upstream storage suites run: the same two functions, but RunEtcd starts the server under test.
//
// The suites are compiled with `go test -overlay`, which puts this file in the place of the
// upstream one; nothing else of them changes.
package testserver

import (
	"cmp"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// dialTimeout is how long a client waits for the server that just said it is ready.
const dialTimeout = 10 * time.Second

// T is the part of testing.TB that the suites pass since Kubernetes 1.38.
type T interface {
	zaptest.TestingT
	Cleanup(func())
	Error(...any)
	Fatal(...any)
	Helper()
	TempDir() string
}

// NewTestConfig returns a configuration that tests may change before RunEtcd. Only WatchProgressNotifyInterval and Dir
// are passed to the server under test.
func NewTestConfig(t T) *embed.Config {
	cfg := embed.NewConfig()
	cfg.Dir = t.TempDir()
	return cfg
}

// RunEtcd starts a server under test with an empty store and returns a client for it. Both end
// with the test. The client carries the recorders that the suites assert on.
//
// Kubernetes 1.37 passes a configuration or nil, and 1.38 passes functions that edit one.
func RunEtcd(t T, options ...any) *kubernetes.Client {
	t.Helper()
	cfg := NewTestConfig(t)
	for _, option := range options {
		switch o := option.(type) {
		case nil:
		case *embed.Config:
			cfg = cmp.Or(o, cfg)
		case func(*embed.Config):
			o(cfg)
		default:
			t.Fatal("RunEtcd wants a configuration or a function that edits one, got", o)
		}
	}
	ready := start(t, cfg)
	tlsConfig, err := ready.clientTLS()
	if err != nil {
		t.Fatal(err)
	}
	client, err := kubernetes.New(clientv3.Config{
		TLS:         tlsConfig,
		Endpoints:   ready.Endpoints,
		DialTimeout: dialTimeout,
		Logger:      zaptest.NewLogger(t, zaptest.Level(zapcore.ErrorLevel)).Named("client"),
	})
	if err != nil {
		t.Fatal("connect to the server under test:", ready.Endpoints, err)
	}
	t.Cleanup(func() { client.Close() })
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV, client.Kubernetes = storagetesting.NewKVRecorder(client.KV, lists), lists
	return client
}
