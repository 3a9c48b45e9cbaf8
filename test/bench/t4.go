package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// t4 starts the pinned T4 as its operations guide says, with its defaults: it acknowledges once
// the S3 server has a write, or of several nodes a quorum. Connections between nodes have TLS, too.
func t4(n int) func(context.Context, *builds, kind, string) (*target, error) {
	return func(ctx context.Context, b *builds, k kind, dir string) (*target, error) {
		bin, err := b.tool("t4")
		if err != nil {
			return nil, err
		}
		gw, err := b.s3(ctx)
		if err != nil {
			return nil, err
		}
		bucket, err := gw.bucket(filepath.Base(dir))
		if err != nil {
			return nil, err
		}
		info, err := selfSigned(dir)
		if err != nil {
			return nil, err
		}
		nodes := make([]*target, n)
		for i := range nodes {
			if nodes[i], err = t4Node(bin, gw, k, dir, i, n, info); err != nil {
				break
			}
		}
		t, err := together(k, nodes, err)
		if err != nil {
			return nil, err
		}
		t.s3, t.bucket = gw.proc.cmd.Process.Pid, bucket
		if n > 1 {
			t.leads = byRole
		}
		return t, t.await(ctx, time.Minute, t.followersReady)
	}
}

func t4Node(bin string, gw *gateway, k kind, dir string, i, n int, info transport.TLSInfo) (*target, error) {
	name := memberName(i)
	log, err := os.Create(filepath.Join(dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	addrs, err := freeAddrs(3)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(bin, "run", "--data-dir", filepath.Join(dir, name), "--node-id", name, "--log-level", "warn",
		"--listen", addrs[0], "--metrics-addr", addrs[1], "--client-tls-cert", info.CertFile, "--client-tls-key", info.KeyFile,
		"--s3-endpoint", gw.url, "--s3-bucket", filepath.Base(dir), "--s3-region", gatewayRegion)
	if n > 1 {
		cmd.Args = append(cmd.Args, "--peer-listen", addrs[2], "--advertise-peer", addrs[2],
			"--peer-tls-ca", info.CertFile, "--peer-tls-cert", info.CertFile, "--peer-tls-key", info.KeyFile)
	}
	cmd.Env = append(os.Environ(), "T4_S3_ACCESS_KEY_ID="+gatewayAccess, "T4_S3_SECRET_ACCESS_KEY="+gatewaySecret)
	cmd.Stdout, cmd.Stderr = log, log
	p, err := launch(cmd, interrupt{cmd})
	if err != nil {
		return nil, err
	}
	t := &target{name: k.name, base: k.base, procs: []*process{p}, health: []string{"http://" + addrs[1]}}
	t.access = access{Endpoints: []string{"https://" + addrs[0]}, CA: info.CertFile, Cert: info.CertFile, Key: info.KeyFile}
	return t, t.trust()
}

// followersReady reports that nodes aren't ready, or that the leader doesn't hear all others.
func (t *target) followersReady(ctx context.Context) error {
	pages, err := t.ready(ctx)
	if err != nil {
		return err
	}
	followers := 0
	for _, m := range pages {
		for name := range m {
			if strings.HasPrefix(name, "t4_follower_lag_revisions{") {
				followers++
			}
		}
	}
	if followers != len(pages)-1 {
		return fmt.Errorf("%d nodes follow", followers)
	}
	return nil
}

// byRole reads T4's metrics.
func byRole(ctx context.Context, t *target, member int) (bool, error) {
	m, err := scrape(ctx, t.health[member])
	return m[`t4_role{role="leader"}`] == 1, err
}
