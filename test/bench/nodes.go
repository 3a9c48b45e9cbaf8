package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// storage is where a cluster of Netsy's binaries keeps its objects: the section of the cluster
// file, and what the environment has besides.
type storage struct {
	section map[string]any
	env     []string
	server  int    // the S3 server's process; 0: there is none
	bucket  string // its directory for the bucket

	durability map[string]any // that section of the cluster file; nil: none
}

// inDirectory keeps the objects in the target's directory.
func inDirectory(_ context.Context, _ *builds, dir string) (storage, error) {
	objects := filepath.Join(dir, "objects")
	return storage{section: map[string]any{"provider": "file", "bucket_name": objects}}, os.MkdirAll(objects, 0o755)
}

// onS3 keeps them in a bucket of the S3 server, named like the target's directory.
func onS3(ctx context.Context, b *builds, dir string) (storage, error) {
	gw, err := b.s3(ctx)
	if err != nil {
		return storage{}, err
	}
	return gw.storage(filepath.Base(dir), gw.url)
}

// storage makes a bucket, which nodes reach by the URL.
func (g *gateway) storage(name, url string) (storage, error) {
	dir, err := g.bucket(name)
	section := map[string]any{"provider": "s3", "bucket_name": name, "endpoint": url, "path_style": true}
	return storage{section: section, env: g.env(), server: g.proc.cmd.Process.Pid, bucket: dir}, err
}

const benchCluster = "bench"

// netsyNodes starts a cluster of Netsy's own binaries, as a user would: nodes with electors inside,
// with the defaults, but for Compact being served.
func netsyNodes(n int, in func(ctx context.Context, b *builds, dir string) (storage, error)) func(context.Context, *builds, kind, string) (*target, error) {
	return func(ctx context.Context, b *builds, k kind, dir string) (*target, error) {
		bin, err := b.netsy(ctx, k.source, "cmd/netsy-node")
		if err != nil {
			return nil, err
		}
		ctl, err := b.netsy(ctx, here, "cmd/netsyctl")
		if err != nil {
			return nil, err
		}
		s, err := in(ctx, b, dir)
		if err != nil {
			return nil, err
		}
		settings := map[string]any{"cluster_id": benchCluster, "storage": s.section, "etcd_api": "etcd"}
		settings["snapshot"] = map[string]any{"threshold_records": 1} // a compactor runs only to make one
		if s.durability != nil {
			settings["durability"] = s.durability
		}
		config, err := json.Marshal(settings)
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(dir, "cluster.json"), config, 0o644); err != nil {
			return nil, err
		}
		certs := [][]string{{"ca", "--cluster-id", benchCluster}, {"client", "bench"}}
		for i := range n {
			certs = append(certs, []string{"node", "--dns", "localhost", "--ip", "127.0.0.1", nodeName(i)})
		}
		for _, args := range certs {
			cmd := exec.CommandContext(ctx, ctl, append([]string{"cert"}, args...)...)
			cmd.Dir = dir
			if out, err := cmd.CombinedOutput(); err != nil {
				return nil, fmt.Errorf("netsyctl cert %v: %w\n%s", args, err, out)
			}
		}
		nodes, addrs := make([]*target, n), make([][]string, n)
		for i := range nodes {
			if addrs[i], err = freeAddrs(5); err != nil {
				break
			}
			if nodes[i], err = b.node(k, bin, dir, i, addrs[i], s.env); err != nil {
				break
			}
		}
		t, err := together(k, nodes, err)
		if err != nil {
			return nil, err
		}
		t.s3, t.bucket = s.server, s.bucket
		t.again = func(i int) (*target, error) { return b.node(k, bin, dir, i, addrs[i], s.env) }
		if n > 1 {
			t.leads = byStatus
		}
		return t, t.await(ctx, time.Minute, t.votersReady)
	}
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }

// node starts a node; it takes part once it has found the others.
func (b *builds) node(k kind, bin, dir string, i int, addrs, env []string) (*target, error) {
	name, cert := nodeName(i), func(n string) string { return filepath.Join(dir, "certs", n) }
	log, err := os.Create(filepath.Join(dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(bin, "--with-elector")
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.Env = append(append(os.Environ(), env...),
		"NETSY_CONFIG=cluster.json", "NETSY_NODE_ID="+name, "NETSY_DATA_DIR="+filepath.Join(dir, name),
		"NETSY_TLS_CA="+cert("ca.crt"), "NETSY_TLS_CERT="+cert(name+".crt"), "NETSY_TLS_KEY="+cert(name+".key"),
		"NETSY_BIND_CLIENT="+addrs[0], "NETSY_BIND_PEER="+addrs[1], "NETSY_BIND_ELECTION="+addrs[2], "NETSY_BIND_HEALTH="+addrs[3],
		"NETSY_ADVERTISE_CLIENT="+addrs[0], "NETSY_ADVERTISE_PEER="+addrs[1], "NETSY_ADVERTISE_ELECTION="+addrs[2], "NETSY_LOG_LEVEL=warn",
		profilesEnv+"="+addrs[4])
	p, err := launch(cmd, interrupt{cmd})
	if err != nil {
		return nil, err
	}
	t := &target{name: k.name, base: k.base, procs: []*process{p}, health: []string{"http://" + addrs[3]}}
	t.access = access{Endpoints: []string{"https://" + addrs[0]}, CA: cert("ca.crt"), Cert: cert("client-bench.crt"), Key: cert("client-bench.key")}
	if b.profiled {
		t.profiles = []string{"http://" + addrs[4] + "/debug/pprof"}
	}
	return t, t.trust()
}

// await waits until all members are ready, which their processes don't say by themselves.
func (t *target) await(ctx context.Context, patience time.Duration, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		if gone := t.ended(); gone != nil {
			return gone
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s isn't ready: %w", t.name, err)
		case <-time.After(50 * time.Millisecond): // nodes can only be asked
		}
	}
}

// votersReady reports that nodes aren't ready, or that not all of several acknowledge writes.
func (t *target) votersReady(ctx context.Context) error {
	pages, err := t.ready(ctx)
	if err != nil || len(pages) == 1 {
		return err
	}
	for _, m := range pages {
		if int(m["netsy_primary_voters"]) == len(pages) {
			return nil
		}
	}
	return errors.New("not all nodes vote")
}

// ready returns all members' metrics if all are ready.
func (t *target) ready(ctx context.Context) ([]map[string]float64, error) {
	var g errgroup.Group
	pages := make([]map[string]float64, len(t.health))
	for i, h := range t.health {
		g.Go(func() (err error) {
			if _, err := fetchPage(ctx, h+"/readyz"); err != nil {
				return err
			}
			pages[i], err = scrape(ctx, h)
			return err
		})
	}
	return pages, g.Wait()
}

// fetchPage reads a page, which has to be there.
func fetchPage(ctx context.Context, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, resp.Status, b)
	}
	return string(b), err
}

// scrape reads a node's metrics: values by name and labels.
func scrape(ctx context.Context, health string) (map[string]float64, error) {
	page, err := fetchPage(ctx, health+"/metrics")
	if err != nil {
		return nil, err
	}
	m := map[string]float64{}
	for line := range strings.Lines(page) {
		at := strings.LastIndexByte(line, ' ')
		if strings.HasPrefix(line, "#") || at < 0 {
			continue
		}
		var v float64
		if _, err := fmt.Sscan(line[at+1:], &v); err == nil {
			m[line[:at]] = v
		}
	}
	return m, nil
}
