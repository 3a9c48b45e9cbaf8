package main

import (
	"context"
	"crypto/x509"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.uber.org/zap"
)

const etcdName = "etcd"

// etcdQuota is etcd's recommended maximum. Some loads exceed the default of 2 GiB.
const etcdQuota = 8 << 30

// etcdMembers starts an etcd cluster with its defaults but for the quota and kubeadm's progress interval, and with
// TLS also between its members.
func etcdMembers(n int) starter {
	return func(ctx context.Context, b *builds, t *target) error {
		bin, err := b.tool("etcd@3.7")
		if err != nil {
			return err
		}
		cert, key, err := t.selfSigned()
		if err != nil {
			return err
		}
		addrs, err := freeAddrs(2 * (n + 1)) // also for a member that joins
		if err != nil {
			return err
		}
		peer := func(i int) string { return "https://" + addrs[2*i+1] }
		add := func(state string, members []int) error {
			i := len(t.procs)
			client := "https://" + addrs[2*i]
			initial := mapped(members, func(i int) string { return nodeName(i) + "=" + peer(i) })
			return t.add(addrs[2*i], exec.Command(bin, "--name", nodeName(i), "--data-dir", t.dataDir(i), "--log-level", "warn",
				"--quota-backend-bytes", fmt.Sprint(etcdQuota), "--watch-progress-notify-interval", "5s",
				"--initial-cluster", strings.Join(initial, ","), "--initial-cluster-state", state,
				"--listen-client-urls", client, "--advertise-client-urls", client, "--cert-file", cert, "--key-file", key,
				"--listen-peer-urls", peer(i), "--initial-advertise-peer-urls", peer(i),
				"--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", cert))
		}
		for range n {
			if err := add("new", shuffled(n, 0)); err != nil {
				return err
			}
		}
		t.join = func(ctx context.Context) error {
			return t.joinEtcd(ctx, peer(n), func() error { return add("existing", append(t.members(), n)) })
		}
		t.leads = byStatus
		return t.await(ctx, time.Minute, func(ctx context.Context) error { _, err := t.leader(ctx); return err })
	}
}

// selfSigned makes one certificate for a target's members and its clients, and returns its files.
func (t *target) selfSigned() (cert, key string, err error) {
	info, err := transport.SelfCert(zap.NewNop(), filepath.Join(t.dir, "certs"), []string{"127.0.0.1:0"}, 1, x509.ExtKeyUsageClientAuth)
	if err != nil {
		return "", "", err
	}
	t.tls, err = clientTLS(info.CertFile, info.CertFile, info.KeyFile)
	return info.CertFile, info.KeyFile, err
}
