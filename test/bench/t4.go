package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const t4Name = "t4"

// t4 starts the pinned T4 as its operations guide describes, with its defaults: it acknowledges once
// the S3 server has a write, or of several nodes a quorum. Connections between nodes have TLS, too.
func t4(n int) starter { return t4Via(n, "") }

// t4Via is t4 with a proxy at the URL between the nodes and the S3 server. An empty URL means none.
func t4Via(n int, url string) starter {
	return func(ctx context.Context, b *builds, t *target) error {
		bin, err := b.tool("t4")
		if err != nil {
			return err
		}
		gw, err := b.s3(ctx)
		if err != nil {
			return err
		}
		if t.bucket, err = gw.bucket(filepath.Base(t.dir)); err != nil {
			return err
		}
		cert, key, err := t.selfSigned()
		if err != nil {
			return err
		}
		add := func() error {
			i := len(t.procs)
			addrs, err := freeAddrs(3)
			if err != nil {
				return err
			}
			cmd := exec.Command(bin, "run", "--data-dir", t.dataDir(i), "--node-id", nodeName(i), "--log-level", "warn",
				"--listen", addrs[0], "--metrics-addr", addrs[1], "--client-tls-cert", cert, "--client-tls-key", key,
				"--s3-endpoint", cmp.Or(url, gw.url), "--s3-bucket", filepath.Base(t.dir), "--s3-region", gatewayRegion)
			if n > 1 {
				cmd.Args = append(cmd.Args, "--peer-listen", addrs[2], "--advertise-peer", addrs[2],
					"--peer-tls-ca", cert, "--peer-tls-cert", cert, "--peer-tls-key", key)
			}
			cmd.Env = append(os.Environ(), "T4_S3_ACCESS_KEY_ID="+gatewayAccess, "T4_S3_SECRET_ACCESS_KEY="+gatewaySecret, noMetadata)
			t.health = append(t.health, "http://"+addrs[1])
			return t.add(addrs[0], cmd)
		}
		for range n { // in turn, because one of several that start together in an empty bucket may exit
			if err := add(); err != nil {
				return err
			}
			if err := t.await(ctx, time.Minute, t.followersReady); err != nil {
				return err
			}
		}
		t.join = func(ctx context.Context) error {
			if err := add(); err != nil {
				return err
			}
			return t.await(ctx, startTimeout, func(ctx context.Context) error {
				if err := t.followersReady(ctx); err != nil {
					return err
				}
				return t.newestReads(ctx)
			})
		}
		t.s3 = gw.proc.cmd.Process.Pid
		if n > 1 {
			t.leads = byRole
		}
		return nil
	}
}

// followersReady returns an error unless all nodes are ready and follow the leader.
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
