package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// storage holds the bucket and the settings of a Netsy cluster.
type storage struct {
	section map[string]any // the section "storage" of the cluster file
	env     []string
	server  int    // the S3 server's process id; 0: there is none
	bucket  string // the directory of the bucket

	durability, encryption map[string]any // those sections of the cluster file; nil: none
}

// url returns the value of --bucket.
func (s storage) url() string {
	if s.server == 0 {
		return s.bucket
	}
	return fmt.Sprintf("s3://%s?endpoint=%s", s.section["bucket_name"], s.section["endpoint"])
}

// newStorage makes the storage of the target whose directory is dir.
type newStorage = func(ctx context.Context, b *builds, dir string) (storage, error)

// inDirectory keeps the objects in the target's directory.
func inDirectory(_ context.Context, _ *builds, dir string) (storage, error) {
	objects := filepath.Join(dir, "objects")
	return storage{section: map[string]any{"provider": "file", "bucket_name": objects}, bucket: objects}, os.MkdirAll(objects, 0o755)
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

// withWindow gives a lone node a loss window of 5 s, and a commit interval.
func withWindow(in newStorage, commitInterval string) newStorage {
	return func(ctx context.Context, b *builds, dir string) (storage, error) {
		s, err := in(ctx, b, dir)
		s.durability = map[string]any{"window": "5s", "commit_interval": commitInterval}
		return s, err
	}
}

// withEnv gives the nodes more environment variables.
func withEnv(in newStorage, env ...string) newStorage {
	return func(ctx context.Context, b *builds, dir string) (storage, error) {
		s, err := in(ctx, b, dir)
		s.env = append(s.env, env...)
		return s, err
	}
}

const benchCluster = "bench"

// netsyNodes starts nodes of this checkout with electors inside, as a user would. They have the defaults, and profile etcd.
func netsyNodes(n int, in newStorage) starter {
	return func(ctx context.Context, b *builds, t *target) error {
		bin, err := b.netsy(ctx, "netsy-node")
		if err != nil {
			return err
		}
		return nodesOf(bin, n, in)(ctx, b, t)
	}
}

// nodesOf is netsyNodes for any netsy-node.
func nodesOf(bin string, n int, in newStorage) starter {
	return func(ctx context.Context, b *builds, t *target) error {
		bin, err := filepath.Abs(bin)
		if err != nil {
			return err
		}
		s, err := in(ctx, b, t.dir)
		if err != nil {
			return err
		}
		t.s3, t.bucket, t.leads = s.server, s.bucket, byStatus
		if err := errors.Join(s.writeClusterFile(t.dir), t.issueCertificates(ctx, b)); err != nil {
			return err
		}
		for range n {
			if err := t.addNode(ctx, b, bin, s.env); err != nil {
				return err
			}
		}
		return t.await(ctx, time.Minute, t.votersReady)
	}
}

// bucketNodes starts netsy-node --bucket with its defaults, and with TLS for clients. An empty bin means this checkout.
// The first node starts alone, so it is both the Primary and the leading elector.
func bucketNodes(bin string, n int, in newStorage) starter {
	return func(ctx context.Context, b *builds, t *target) error {
		bin, err := filepath.Abs(cmp.Or(bin, b.programs["netsy-node"]))
		if err != nil {
			return err
		}
		s, err := in(ctx, b, t.dir)
		if err != nil {
			return err
		}
		t.s3, t.bucket, t.leads = s.server, s.bucket, byStatus
		cert, key, err := t.selfSigned()
		if err != nil {
			return err
		}
		add := func(ctx context.Context) error {
			addrs, err := freeAddrs(1)
			if err != nil {
				return err
			}
			cmd := exec.Command(bin, "--bucket", s.url(), "--listen-client-urls", "https://"+addrs[0], "--cert-file", cert, "--key-file", key)
			if err := t.startNode(b, cmd, s.env, addrs[0]); err != nil {
				return err
			}
			return t.awaitReady(ctx, len(t.procs)-1)
		}
		t.join = func(ctx context.Context) error {
			if err := add(ctx); err != nil {
				return err
			}
			return t.await(ctx, startTimeout, t.newestVotes)
		}
		for range n {
			if err := add(ctx); err != nil {
				return err
			}
		}
		return t.await(ctx, time.Minute, t.votersReady)
	}
}

// addNode gives the next node a certificate, and starts it.
func (t *target) addNode(ctx context.Context, b *builds, bin string, env []string) error {
	name := nodeName(len(t.procs))
	if err := t.netsyctl(ctx, b, "cert", "node", "--dns", "localhost", "--ip", "127.0.0.1", name); err != nil {
		return err
	}
	env = append(slices.Clip(env), "NETSY_CONFIG=cluster.json",
		"NETSY_TLS_CA="+t.cert("ca.crt"), "NETSY_TLS_CERT="+t.cert(name+".crt"), "NETSY_TLS_KEY="+t.cert(name+".key"))
	return t.startNode(b, exec.Command(bin, "--with-elector"), env, "")
}

// startNode starts the next node on free ports. Clients use the listener's address, or the client port if that is empty.
func (t *target) startNode(b *builds, cmd *exec.Cmd, env []string, listener string) error {
	i := len(t.procs)
	addrs, err := freeAddrs(4)
	if err != nil {
		return err
	}
	cmd.Env = append(append(os.Environ(), env...),
		"NETSY_NODE_ID="+nodeName(i), "NETSY_DATA_DIR="+t.dataDir(i), "NETSY_LOG_LEVEL=warn", "NETSY_INITIAL_CLUSTER_STATE=new",
		"NETSY_BIND_CLIENT="+addrs[0], "NETSY_BIND_PEER="+addrs[1], "NETSY_BIND_ELECTION="+addrs[2], "NETSY_BIND_HEALTH="+addrs[3],
		"NETSY_ADVERTISE_CLIENT="+addrs[0], "NETSY_ADVERTISE_PEER="+addrs[1], "NETSY_ADVERTISE_ELECTION="+addrs[2])
	if b.logs != "" {
		cmd.Env = append(cmd.Env, "NETSY_LOG_LEVEL=info")
	}
	t.health = append(t.health, "http://"+addrs[3])
	if b.profiled && cmd.Path == b.programs["netsy-node"] { // another version may lack the flag
		cmd.Args = append(cmd.Args, "--enable-pprof")
		t.profiles = append(t.profiles, t.health[i]+"/debug/pprof")
	}
	return t.add(cmp.Or(listener, addrs[0]), cmd)
}

func (s storage) writeClusterFile(dir string) error {
	settings := map[string]any{"cluster_id": benchCluster, "storage": s.section, "etcd_api": "etcd"}
	if s.durability != nil {
		settings["durability"] = s.durability
	}
	if s.encryption != nil {
		settings["encryption"] = s.encryption
	}
	file, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "cluster.json"), file, 0o644)
}

func (t *target) cert(file string) string { return filepath.Join(t.dir, "certs", file) }

// netsyctl runs a command in the target's directory.
func (t *target) netsyctl(ctx context.Context, b *builds, args ...string) error {
	ctl, err := b.netsy(ctx, "netsyctl")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, ctl, args...)
	cmd.Dir = t.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("netsyctl %v: %w\n%s", args, err, out)
	}
	return nil
}

// issueCertificates makes the CA, and the certificates of the clients.
func (t *target) issueCertificates(ctx context.Context, b *builds) (err error) {
	for _, args := range [][]string{{"cert", "ca", "--cluster-id", benchCluster}, {"cert", "client", "bench"}, {"cert", "admin", "bench"}} {
		if err := t.netsyctl(ctx, b, args...); err != nil {
			return err
		}
	}
	if t.tls, err = clientTLS(t.cert("ca.crt"), t.cert("client-bench.crt"), t.cert("client-bench.key")); err != nil {
		return err
	}
	t.admin, err = clientTLS(t.cert("ca.crt"), t.cert("admin-bench.crt"), t.cert("admin-bench.key"))
	return err
}

// votersReady returns an error unless all nodes are ready and, if there are several, are voters.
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
	pages := make([]map[string]float64, len(t.members()))
	for i, member := range t.members() {
		h := t.health[member]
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

// fetchPage reads a page, and fails unless its status is 200.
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
