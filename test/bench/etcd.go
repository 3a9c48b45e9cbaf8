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

// etcdMembers starts an etcd cluster with its defaults but for the quota, and with TLS also between its members.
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
		addrs, err := freeAddrs(2 * n)
		if err != nil {
			return err
		}
		var initial []string
		for i := range n {
			initial = append(initial, nodeName(i)+"=https://"+addrs[n+i])
		}
		for i := range n {
			client, peer := "https://"+addrs[i], "https://"+addrs[n+i]
			err := t.add(addrs[i], exec.Command(bin, "--name", nodeName(i), "--data-dir", t.dataDir(i), "--log-level", "warn",
				"--quota-backend-bytes", fmt.Sprint(etcdQuota), "--initial-cluster", strings.Join(initial, ","),
				"--listen-client-urls", client, "--advertise-client-urls", client, "--cert-file", cert, "--key-file", key,
				"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
				"--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", cert))
			if err != nil {
				return err
			}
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
